"""Mirrors and settings."""
import dataclasses
import datetime
import enum
import pathlib
from typing import Dict, List, Literal, Optional, Union

import pytest

import copse
from helpers import BYTES, until


class Color(enum.Enum):
    RED = "red"


@dataclasses.dataclass
class Database:
    port: int = 5432


@dataclasses.dataclass
class Settings:
    debug: bool
    db: Database
    hosts: List[str]
    weights: Dict[int, float]
    color: Color
    home: pathlib.Path
    proxy: Optional[str]
    pause: datetime.timedelta
    level: Literal["low", "high"] = "low"


def test_a_mirror_shows_whole_states(db):
    seen = []
    mirror = db.mirror("/app/m", seen.append)
    for i in range(30):
        value = copse.Raw(BYTES + bytes([i])) if i % 10 == 9 else i
        db.transaction().set("/app/m/a", value).set("/app/m/d/b", value).commit()
    until(lambda: mirror.value == {"a": value, "d/b": value})
    assert all(state.get("a") == state.get("d/b") for state in seen)
    db.set("/app/m2", 1)
    db.delete("/app/m/d", recursive=True)
    db.set("/app/m/large", "x" * 300000)
    until(lambda: mirror.value == {"a": value, "large": "x" * 300000})
    db.set("/app/m/large", "", ttl=1)
    until(lambda: mirror.value == {"a": value})
    db.delete("/app", recursive=True)
    until(lambda: mirror.value == {})


def test_sync_shows_each_write_and_never_goes_back(db):
    seen = []
    mirror = db.mirror("/m", seen.append)
    for number in range(30):
        db.set("/m/n", number)
        assert mirror.sync() == mirror.value == {"n": number}
    assert seen == [{}, *({"n": number} for number in range(30))]


def test_a_callback_that_fails_is_logged_and_stops_nothing(db, caplog):
    mirror = db.mirror("/m", lambda value: value and 1 / 0)
    for number in 1, 2:
        db.set("/m/n", number)
        until(lambda: mirror.value == {"n": number})
    assert "ZeroDivisionError" in caplog.text


def test_settings_follow_their_annotations(db, caplog):
    with pytest.raises(ValueError, match="/s/debug is missing"):
        db.settings("/s", Settings)
    with db.transaction() as txn:
        for name, value in {"debug": "off", "weights/1": 0.5, "color": "red", "home": "/x", "pause": "5m"}.items():
            txn.set("/s/" + name, value)
        for number in range(11):
            txn.set(f"/s/hosts/{number}", number)
    settings = db.settings("/s", Settings)
    first = Settings(False, Database(), [str(number) for number in range(11)], {1: 0.5}, Color.RED, pathlib.Path("/x"), None,
                     datetime.timedelta(minutes=5))
    assert settings.value == first

    db.transaction().set("/s/db/port", "secret").set("/s/debug", True).commit()
    with pytest.raises(ValueError, match="/s/db/port is not a valid int"):
        settings.sync()
    assert settings.value == first and settings.error
    assert caplog.text.count("not a valid int") == 1 and "secret" not in caplog.text
    db.set("/s/db/port", 1)
    until(lambda: settings.value.debug is True and settings.error is None)

    with db.transaction() as txn:
        txn.delete("/s/hosts", recursive=True).set("/s/hosts", ["a", "1"]).set("/s/proxy", copse.Raw(b"1.10")).set("/s/pause", 1.5)
    now = settings.sync()
    assert (now.hosts, now.proxy, now.pause.total_seconds()) == (["a", "1"], "1.10", 1.5)


def test_a_type_that_would_need_a_guess_is_refused(db):
    db.set("/s/a", 1)
    for kind in dict, *(dataclasses.make_dataclass("S", [("a", kind)]) for kind in (Union[int, str], set)):
        with pytest.raises(TypeError):
            db.settings("/s", kind)


@pytest.mark.parametrize("deleted", ["/app/s", "/app"])
def test_deleted_settings_stay(db, caplog, deleted):
    db.set("/app/s/port", 1)
    settings = db.settings("/app/s", Database)
    db.delete(deleted, recursive=True)
    until(lambda: settings.error)
    with pytest.raises(copse.KeyNotFound):
        settings.sync()
    assert settings.value.port == 1 and caplog.text.count("was deleted") == 1
    db.set("/app/s/port", 2)
    until(lambda: (settings.value.port, settings.error) == (2, None))
    db.delete("/app/s/port")  # one key returns to its default, even the last
    until(lambda: settings.value.port == 5432)
    assert settings.sync().port == 5432


def test_an_unknown_key_is_logged_once(db, caplog):
    db.set("/s/prot", 1)
    settings = db.settings("/s", Database)
    for name in "port", "host/name":
        db.set("/s/" + name, 2)
        assert settings.sync().port == 2
    assert [message.split()[0] for message in caplog.messages if "no such setting" in message] == ["/s/prot", "/s/host"]
