"""Compares a disturbed run of a job with the undisturbed one. These verdicts fail the sweep:

    crash    it dies of a signal, or hangs
    untrue   its status is 0, but its output or state is not that of the undisturbed run
    stuck    once the trouble is over, the same command does not give the right result
    harm     it fails, and leaves something that is neither the old nor the new state

These are only counted:

    warned   it succeeds with another result, and prints the warning that the job expects for that
    vague    it fails without naming the cause
    fine     it gives the right result, or fails and names the cause
"""
import itertools
import re
import signal

from system.durable.helpers.sweep_bench import Trouble

FAULTS = "crash", "untrue", "stuck", "harm"


class Judge:
    def __init__(self, bench):
        self.bench, self.job = bench, bench.job
        bench.reset()
        self.old_state = self.job.state()
        self.right = bench.run(Trouble())
        assert (self.right.status != 0) == self.job.fails, self.right
        verdict, reason = self.try_with(Trouble())
        assert verdict == "fine", "two undisturbed runs differ: " + reason

    def difference(self, run):
        right = self.right
        items = [f"{name} is {run.state.get(name)!r}, not {right.state.get(name)!r}" for name in sorted(run.state | right.state)
                 if run.state.get(name) != right.state.get(name)]
        lines = [f"it prints {line!r:.100}, not {wanted!r:.100}"
                 for line, wanted in itertools.zip_longest(run.output.split("\n"), right.output.split("\n")) if line != wanted]
        return "; ".join([f"status {run.status}", *(items[:2] or lines[:1]), f"it says {run.errors[-300:]!r}"])

    def is_whole(self, state):
        old, new = self.old_state, self.right.state
        if self.job.in_steps:
            return all(state.get(name) in (old.get(name), new.get(name)) for name in state | old)
        return state in (old, new)

    def has_recovered(self, run, repeat):
        """A command other than pull may refuse to do again what it has done."""
        right = self.right
        was_done = run.state == right.state != self.old_state and self.job.verb != "pull"
        is_same = repeat.status == right.status and (repeat.output == right.output or self.job.verb != "serve")
        return repeat.state == right.state and (is_same or was_done)

    def try_with(self, trouble):
        """Returns the verdict and its reason."""
        bench, job, right = self.bench, self.job, self.right
        bench.reset()
        footprint = bench.footprint()
        run = bench.run(trouble)
        assert not run.errors.startswith(("strace:", "prlimit:"))
        is_right = (run.status, run.output, run.state) == (right.status, right.output, right.state)
        names_cause = bool(re.search(trouble.cause + "|output could not be written", run.errors, re.I))
        trouble.has_effect = not is_right or (run.status != 0 and names_cause)
        reason = self.difference(run)

        if run.status is None or run.status < 0:
            return "crash", f"{'it hangs' if run.status is None else signal.strsignal(-run.status)}; {reason}"
        if run.status == 0 and not is_right:
            return "warned" if job.warning and re.search(job.warning, run.errors) else "untrue", reason
        if run.output.endswith("damaged\n") and "EIO" not in trouble.text:
            return "untrue", "it calls sound data damaged"
        # If no file has changed, a repeat would be the undisturbed run.
        if bench.footprint() != footprint and (run.status != 0 or job.verb in ("serve", "pull")):
            repeat = bench.run(Trouble())
            if not self.has_recovered(run, repeat):
                return "stuck", "the repeat has " + self.difference(repeat)
        if not self.is_whole(run.state) and "cannot go back" not in run.errors:  # the manual allows pull that
            return "harm", reason
        return "fine" if is_right or names_cause else "vague", reason
