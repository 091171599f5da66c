"""Writes files, and commits them to git."""
import subprocess


def write(home, files):
    """A dict is a directory."""
    home.mkdir(exist_ok=True)
    for name, value in files.items():
        if isinstance(value, dict):
            write(home / name, value)
        else:
            (home / name).write_bytes(value if isinstance(value, bytes) else value.encode())


def git(home, *words, date=""):
    """DATE is that of a new commit."""
    settings = "user.name=Ann", "user.email=ann@example.com", "protocol.file.allow=always"
    variables = {"PATH": "/usr/bin:/bin:/usr/local/bin", "HOME": str(home), **({"GIT_COMMITTER_DATE": date} if date else {})}
    return subprocess.run(["git", *(word for pair in settings for word in ("-c", pair)), *words], cwd=home, check=True, text=True,
                          capture_output=True, env=variables).stdout.strip()


def commit(home, files, subject="first"):
    write(home, files)
    git(home, "init", "-q")
    git(home, "add", "-A")
    git(home, "commit", "-q", "-m", subject)
    return git(home, "rev-parse", "--short", "HEAD")
