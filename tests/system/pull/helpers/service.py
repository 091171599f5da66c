"""A machine with a service. The service is the file `loaded`, which the reload copies."""
from lib.harness import wait_for
from system.pull.helpers.machine import REPORT, Machine, content

# The service is healthy unless it has loaded "bad", or the file `sick` exists.
HEALTH = "echo >>probes; echo probed; ! test -e sick && ! grep -qs bad loaded"
SERVICE = "--reload", "cp dest loaded && cat dest >>reloads", "--health", HEALTH
SHORT = "--bake", "0"
LONG = "--bake", "1h"
LIVE = "--live", "pool=/pool", "--render", "tr -d ' \n\"{}'; echo"
WENT_BACK = "health command exited with status 1; went back"
REFUSED = WENT_BACK + ", and refuses"


class Service(Machine):
    def loads(self):
        return (content(self.home / "reloads") or b"").decode()

    def probes(self):
        return len(content(self.home / "probes") or b"")

    def becomes(self, state, error="", **fields):
        def is_there():
            report = self.report()
            return report.get("state") == state and error in report["error"] and fields.items() <= report.items() and report
        return wait_for(is_there, "no report %s %r %r" % (state, error, fields))

    def settle(self, value, *options):
        """A single pull makes VALUE the way back."""
        index = self.store(value)
        self.pull(*SERVICE, *SHORT, *REPORT, *options)
        return index
