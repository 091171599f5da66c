#!/usr/bin/env python3
# suites: address
"""A command that changes users, roles or members decides on their current state, even if it asks a member that lags."""
import sys

from lib.background import Background
from lib.cluster import Cluster
from lib.harness import run, wait_for
from lib.member import free_url
from lib.relay import Relay
from system.consensus.helpers.separable import Separable


def after_a_missed_change(near, far, change, command):
    """Runs the CHANGE at NEAR, and then the COMMAND at FAR, which hears of the change only once the command has asked for the latest
    state. {} in the command stands for the newest member. Returns the command's exit status and output."""
    far.insist("/caught-up", "yes")
    far.proxy.passes.clear()
    try:
        near.ctl(*change.split())
        added = [m["id"] for m in near.read("/v2/members")["members"] if not m["name"]]
        with Relay(("127.0.0.1", far.port)) as link, Background(far.ctl_words("--endpoints", link.url, *command.format(*added).split())) as client:
            wait_for(lambda: link.count("quorum=true") or link.count("PUT") or client.poll() is not None, "the command sends no request")
            far.proxy.passes.set()
            return client.ended(), client.text()
    finally:
        far.proxy.passes.set()


def test_a_revoked_permission_is_granted_again(near, far):
    near.ctl("user", "add", "web", "--generate", "--read", "/app")
    assert after_a_missed_change(near, far, "user revoke web --read /app", "user grant web --read /app")[0] == 0
    assert "/app" in far.ctl("role", "get", "web").stdout


def test_a_revoked_path_is_not_left_out_of_a_grant(near, far):
    near.ctl("role", "add", "shop")
    near.ctl("role", "grant", "--read", "--path", "/a", "shop")
    assert after_a_missed_change(near, far, "role revoke --read --path /a shop", "role grant --read --path /a --path /b shop")[0] == 0
    assert "/a\n" in far.ctl("role", "get", "shop").stdout


def test_a_chosen_password_is_not_replaced(near, far):
    status, text = after_a_missed_change(near, far, "user add app:one", "user add app:two")
    assert status == 1 and "with another password" in text


def test_a_new_user_keeps_its_password(near, far):
    status, text = after_a_missed_change(near, far, "user add ci --generate", "user add ci --generate")
    assert status == 1 and "already exists" in text


def test_a_removed_role_is_added_again(near, far):
    near.ctl("role", "add", "ops")
    assert after_a_missed_change(near, far, "role remove ops", "role add ops") == (0, "Role ops created\n")


def test_a_new_member_is_found(near, far):
    status, text = after_a_missed_change(near, far, "member add new " + free_url(), "member remove {}")
    assert status == 0, text


def test_only_a_quorum_read_needs_the_other_members(_, far):
    far.proxy.passes.clear()
    try:
        for path in "/v2/auth/users", "/v2/auth/roles", "/v2/members":
            for query in "", "?quorum=false", "?quorum=maybe", "?%zz":
                assert far.ask("GET", path + query).status == 200
        for kind in "user", "role":
            far.ctl(kind, "list")
        assert far.try_ask("GET", "/v2/auth/users?quorum=True", timeout=0.3).status != 200
        assert far.try_ask("POST", "/v2/auth/users/new?check=true", {"user": "new", "password": "one"}, timeout=0.3).status != 404
    finally:
        far.proxy.passes.set()


def main():
    """The member that lags starts last and has a long election timeout, so it neither leads nor gives up its leader."""
    with Cluster(3, member=Separable) as cluster:
        *others, far = cluster.all
        far.flags += ["--election-timeout", "50000"]
        cluster.start(*others)
        cluster.start(far)
        return run(args=[others[0], far])


if __name__ == "__main__":
    sys.exit(main())
