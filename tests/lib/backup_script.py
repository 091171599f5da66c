"""The script that the unit copse-backup runs."""
import os
import pathlib


def install_backup_script(directory):
    """Writes the script into DIRECTORY, and returns its path. It runs the `copse` in that directory."""
    text = pathlib.Path(os.environ["TOP_SRCDIR"], "contrib/systemd/copse-backup.in").read_text(encoding="utf-8")
    script = pathlib.Path(directory, "copse-backup")
    script.write_text(text.replace("@bindir@", str(directory)), encoding="utf-8")
    script.chmod(0o755)
    return script
