"""What the stand-in for systemctl in lan.py needs for copse.service, its drop-ins, and the copy that `copse service` makes of it.

    server_unit.py show UNIT          prints its commands as systemctl would. show_unit.sh prints the state of a unit
    server_unit.py daemon-reload UNIT notes which drop-ins show_unit.sh lists from now on
    server_unit.py run UNIT PID-FILE  becomes the service
    server_unit.py start UNIT         runs a unit of Type=oneshot to its end

It knows only the syntax that our units and tests use. A program runs this on a machine of the test, many times, so it imports little."""
import os
import sys

STATE = "/var/lib/units/"


def read(path):
    try:
        with open(path, encoding="utf-8", errors="replace") as f:
            return f.read()
    except FileNotFoundError:
        return None


def files_of(unit):
    """The unit's own file, and then its drop-ins. Empty if there is no such unit."""
    paths = [path for top in ("/etc", "/run") if os.path.exists(path := "%s/systemd/system/%s.service" % (top, unit))]
    drop_ins = "/etc/systemd/system/%s.service.d/" % unit
    if paths and os.path.isdir(drop_ins):
        paths += [drop_ins + name for name in sorted(os.listdir(drop_ins))]
    return paths


def reload(unit):
    with open(STATE + unit + ".drop-ins", "w", encoding="utf-8") as f:
        f.write(" ".join('"%s"' % path if " " in path else path for path in files_of(unit)[1:]))


def settings_of(unit):
    """The values of each setting. An empty one removes those before it."""
    settings = {}
    text = "\n".join(read(path).partition("[Service]\n")[2] for path in files_of(unit))
    for line in text.replace("\\\n", " ").splitlines():
        name, has_value, value = line.partition("=")
        if has_value and not line.startswith("#"):
            settings[name] = settings.get(name, []) + [value.replace("%N", unit)] if value else []
    return settings


def words_of(command):
    before, _, script = command.lstrip("-+").partition("'")
    return before.split() + ([script.removesuffix("'")] if script else [])


def environment_of(settings):
    lines = list(settings.get("Environment", []))
    for path in settings.get("EnvironmentFile", []):
        text = read(path.lstrip("-"))
        if text is None and not path.startswith("-"):
            sys.exit("there is no " + path)
        lines += (text or "").splitlines()
    pairs = [line.strip().split("=", 1) for line in lines if "=" in line and not line.lstrip().startswith("#")]
    return {**os.environ, **{name: value.strip("\"'") for name, value in pairs}}


def run(unit, pid_file=None):
    settings = settings_of(unit)
    environment = environment_of(settings)
    if any("\n%s:" % user not in "\n" + read("/etc/passwd") for user in settings.get("User", [])[-1:] if not user.isdigit()):
        sys.exit(217)  # as systemd does for an unknown user
    os.chdir("/")
    for name in settings.get("StateDirectory", []):
        os.makedirs("/var/lib/" + name, exist_ok=True)
    for command in settings.get("ExecStartPre", []):
        words = words_of(command)
        if os.spawnve(os.P_WAIT, words[0], words, environment) != 0 and not command.startswith("-"):
            sys.exit(1)
    if pid_file:  # as with systemd, `systemctl start` returns only after those commands
        with open(pid_file, "w", encoding="ascii") as f:
            f.write("%d\n" % os.getpid())
    for target in settings.get("StandardOutput", []):
        os.dup2(os.open(target.removeprefix("file:"), os.O_WRONLY | os.O_CREAT, 0o600), 1)
    words = [word.replace("$$", "$") for word in words_of(settings["ExecStart"][0])]
    if "~CAP_NET_BIND_SERVICE" in settings.get("CapabilityBoundingSet", []):
        os.execvpe("setpriv", ["setpriv", "--bounding-set", "-net_bind_service", *words], environment)
    os.execve(words[0], words, environment)


def start(unit):
    os.dup2(os.open(STATE + unit + ".messages", os.O_WRONLY | os.O_CREAT | os.O_APPEND), 2)
    for paths in settings_of(unit).get("BindPaths", []):
        # Like systemd, begin with the mounts of the machine, and not with those of the caller.
        holder = read("%s/%s/holder" % (os.environ["LAN"], os.uname().nodename)).strip()
        script = 'mount --rbind %s && exec "$@"' % paths.replace(":", " ")
        os.execvp("nsenter", ["nsenter", "-t", holder, "-m", "unshare", "-m", "sh", "-c", script, "-",
                              sys.executable, "-S", "-I", __file__, "run", unit])
    run(unit)


def show_commands(unit):
    for command in settings_of(unit).get("ExecStart", []):
        words = words_of(command)
        print("ExecStart={ path=%s ; argv[]=%s ; ignore_errors=no ; start_time=[n/a] }" % (words[0], " ".join(words)))


if __name__ == "__main__":
    verb, name, *rest = sys.argv[1:]
    {"show": show_commands, "run": run, "start": start, "daemon-reload": reload}[verb](name, *rest)
