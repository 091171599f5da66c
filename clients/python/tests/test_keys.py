"""Values, transactions, logins, rate limits and the fixture."""
import datetime
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

import copse
import copse.testing
from helpers import BYTES, until

# A port on which nobody listens stands for a real cluster.
UNUSED = socket.socket()
UNUSED.bind(("127.0.0.1", 0))
AT_IMPORT = copse.connect(f"127.0.0.1:{UNUSED.getsockname()[1]}", retry_for=0)


def test_what_is_written_comes_back_equal(db):
    queue = db.queue("/q")
    for value in BYTES, "", "\ufffd\0", "ann", "123", 123, "true", True, '"a"', "NaN", " 1\n", None, 1.5, {"a": [1, "ä", None]}:
        db.set("/ä ?&%#+", value)
        queue.put(value)
        job = queue.take()
        job.finish()
        with db.register("/r/a", value), db.elect("/leader", value):
            for found in db.get("/ä ?&%#+", "missing"), job.value, db.tree("/r")["a"], db.get("/leader", "missing"):
                assert (found, type(found)) == (value, type(value))
    for value in b"a", (1, 2), {1: 2}, float("nan"), object():
        with pytest.raises(TypeError):
            db.set("/k", value)
    assert db.entry("/k") is None


def test_a_value_can_be_read_as_text(db):
    db.transaction().set("/a/typed", copse.Raw(b"1.10")).set("/a/set", "1.10").put("/q", copse.Raw(b"1.10")).commit()
    assert db.tree("/a") == {"set": "1.10", "typed": 1.1}
    assert db.tree("/a", text=True) == db.mirror("/a", text=True).value == {"set": "1.10", "typed": "1.10"}
    assert db.get("/a/typed", text=True) == db.entry("/a/set").text == db.queue("/q").take().text == "1.10"
    assert db.get("/none", 7, text=True) == 7


def test_keys_and_directories(db):
    db.set("a/b", "ann", ttl=datetime.timedelta(hours=1))
    assert db.update("/a/b", str.upper) == "ANN" and 3000 < db.entry("/a/b").ttl <= 3600
    assert db.tree("/") == {"a/b": "ANN"}
    for call in lambda: db.get("/a"), lambda: db.tree("/a/b"), lambda: db.delete("/a"):
        with pytest.raises(copse.Refused):
            call()
    assert (db.get("/none"), db.tree("/none"), db.delete("/none"), db.delete("/a", recursive=True)) == (None, {}, False, True)
    assert (db.incr("/n"), db.incr("/n", -5)) == (1, -4)
    for key in "/a/", "/a/../n", "/", "", "/a//b":
        with pytest.raises(ValueError):
            db.delete(key, recursive=True)
    with pytest.raises(ValueError):
        db.tree("")


def test_durations(db):
    for duration, ttl in ("1h30m", 5400), ("2d", 172800), ("1.5h", 5400), ("9000", 9000), (8999.5, 9000):
        assert ttl - 200 < db.transaction().set("/k", 1, ttl=duration).commit()[0]["node"]["ttl"] <= ttl
    for duration in "", "5 minutes", "m", "5m3", "-5m", 0, -1, float("inf"), float("nan"):
        with pytest.raises(ValueError):
            db.set("/k", 1, ttl=duration)


def test_compare_and_swap(db):
    pairs = (None, ""), (None, "x"), ("", BYTES), ("x", "y"), (BYTES, 0)
    assert [db.compare_and_swap("/k", *pair) for pair in pairs] == [True, False, True, False, True]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: db.update("/k", lambda old: old + 1), range(20)))
        list(pool.map(lambda n: db.set("/busy", n), range(20)))
    with pytest.raises(copse.ConditionFailed), db.transaction() as txn:
        txn.require("/k", value=1).set("/k", 2)
    assert db.get("/k") == 20


def test_a_transaction_commits_once(db):
    with db.transaction() as txn:
        txn.incr("/n").commit()
    for call in txn.commit, lambda: txn.incr("/m"):
        with pytest.raises(copse.Error, match="committed already"):
            call()
    with pytest.raises(ZeroDivisionError), db.transaction() as txn:
        txn.incr("/n").set("/m", 1 / 0)
    with db.transaction():
        pass
    assert db.tree("/") == {"n": 1}


def test_wrong_options_are_refused_at_once(tmp_path, monkeypatch):
    (tmp_path / "ca.pem").write_text("nonsense")
    with pytest.raises(OSError):
        copse.connect(ca_file=str(tmp_path / "ca.pem"))
    for options in *({"endpoints": each} for each in ("http://bob:secret@a", [], "ftp://a", "a:port")), {"fence": "/lock"}:
        with pytest.raises(ValueError) as caught:
            copse.connect(**options)
        assert "secret" not in str(caught.value)
    monkeypatch.delenv("COPSE_ENDPOINTS", raising=False)
    monkeypatch.setenv("COPSE_DISCOVERY_SRV", "example.org")
    with pytest.raises(ValueError, match="COPSE_ENDPOINTS"):
        copse.connect()


def test_a_login_and_a_new_password(db, tmp_path, monkeypatch):
    def run(*words, **options):
        return subprocess.run(["copse", "--timeout=3m", "--total-timeout=3m", *words], check=True, capture_output=True,
                              text=True, encoding="utf-8", **options).stdout.strip()

    root = "root:" + run("user", "add", "--generate", "root")
    run("user", "add", "--write", "/svc", "svc", input="pä ss")
    run("auth", "enable")
    (tmp_path / "password").write_text("pä ss\n", "utf-8")
    monkeypatch.setenv("COPSE_USERNAME", "svc")
    monkeypatch.setenv("COPSE_PASSWORD_FILE", str(tmp_path / "password"))
    with copse.connect() as user:
        mirror = user.mirror("/svc")
        run("-u", root, "user", "passwd", "svc", input="new")
        (tmp_path / "password").write_text("new")
        user.set("/svc/a", 1)
        until(lambda: mirror.value == {"a": 1})
        assert user.elect("/svc/leader", "me").is_leader
        user.every("/svc/daily", "1d", print)
        until(lambda: user.get("/svc/daily") == "done")
        for call in lambda: user.set("/x", 1), lambda: user.register("/x", ""), lambda: user.queue("/x").work(print):
            with pytest.raises(copse.PermissionDenied):
                call()


def test_a_rate_limit_is_shared_and_can_be_raised(db):
    allowed = [7]
    limit = db.rate_limit("/limit", lambda: allowed[0], per="1h")
    with ThreadPoolExecutor(4) as pool:
        answers = list(pool.map(lambda _: limit.allow(), range(20)))
        assert sum(map(bool, answers)) == 7 and all(answer or 3000 < answer.retry_after <= 3600 for answer in answers)
        assert not limit.allow(wait=0.1)
        waiting = pool.submit(limit.allow, wait=None)
        allowed[0] = 11
        assert waiting.result()


def test_each_name_of_a_rate_limit_has_its_own_count(db):
    limit = db.rate_limit("/limit", 1, per="1h")
    names = ["ann/x", "ann", "ann%2Fx", "", ".", "..", "_a", "all", None, 17, "\ud800", "ä" * 9000, "ä" * 9001, "a" * 200, "a" * 201]
    assert [name for name in names if not limit.allow(name)] == []
    assert [name for name in names if limit.allow(name)] == []
    assert len(db.tree("/limit")) == len(names) and not any("/" in name for name in db.tree("/limit"))
    with pytest.raises(TypeError):
        limit.allow(object())


@pytest.fixture(scope="module")
def kept():
    """What a module keeps from one test to the next."""
    mirrors = []
    yield mirrors
    mirrors[0].close()


@pytest.mark.parametrize("number", [1, 2])
def test_the_fixture_diverts_a_client_that_was_made_at_import(db, kept, number):
    kept[:] = kept or [AT_IMPORT.mirror("/m")]
    assert kept[0].value == {}
    AT_IMPORT.set("/m/a", number)
    until(lambda: kept[0].value == db.tree("/m") == {"a": number})


def test_a_server_for_tests_ignores_the_variables(monkeypatch):
    monkeypatch.setenv("COPSE_DATA_DIR", "/dev/null/real")
    monkeypatch.setenv("COPSE_FENCE", "/lock@1")
    with copse.testing.server() as db:
        assert db.incr("/n") == 1
    with pytest.raises(copse.Unavailable, match="has not started"), copse.testing.server("false"):
        pass
