#!/usr/bin/env python3
# suites: quick release-address
"""Lists of roles and permissions, with the odd item in each position."""
import itertools
import sys

from lib import quick_passwords
from lib.harness import run
from lib.member import Member
from lib.positions import with_odd_one, with_odd_pair

NAMES = ("n%d" % number for number in itertools.count())
KINDS = "read", "write"


def put(m, kind, name, **fields):
    return m.ask("PUT", "/v2/auth/%ss/%s" % (kind, name), {kind: name, **fields})


def new_user(m, roles):
    """A list keeps its order until it is changed. So does that of new_role."""
    name = next(NAMES)
    assert put(m, "user", name, password="pw", roles=roles).json["roles"] == roles
    return name


def new_role(m, kind, patterns):
    name = next(NAMES)
    assert put(m, "role", name, permissions={"kv": {kind: patterns}}).json["permissions"]["kv"][kind] == patterns
    return name


def roles_of(m, user):
    return [role["role"] for role in m.read("/v2/auth/users/" + user)["roles"]]


def patterns_of(m, role, kind):
    return m.read("/v2/auth/roles/" + role)["permissions"]["kv"][kind]


def refusal(m, status, kind, name, **fields):
    def state():
        return m.index(), m.read("/v2/auth/%ss/%s" % (kind, name))
    before = state()
    response = put(m, kind, name, **fields)
    assert response.status == status and state() == before, fields
    return response.json["message"]


def may(m, user, kind, key):
    status = m.ask("GET" if kind == "read" else "PUT", "/v2/keys" + key, user=user + ":pw").status
    assert status in (200, 201, 401, 404)
    return status != 401


def test_one_role_that_is_held_refuses_the_grant(m):
    for held in with_odd_one("odd", "a", "b"):
        user = new_user(m, held)
        for roles in with_odd_one("odd", "c", "d"):
            assert "odd" in refusal(m, 409, "user", user, grant=roles)
    for roles in with_odd_pair("twice", "twice", "c"):
        assert "twice" in refusal(m, 409, "user", user, grant=roles)


def test_one_role_that_is_not_held_refuses_the_revocation(m):
    user = new_user(m, ["a", "b", "c"])
    for roles in with_odd_one("odd", "a", "b"):
        assert "odd" in refusal(m, 409, "user", user, revoke=roles)
    for roles in with_odd_one("a", "first", "second"):
        assert "first" in refusal(m, 409, "user", user, revoke=roles)


def test_only_the_named_role_is_revoked(m):
    for held in with_odd_one("odd", "a", "b") + with_odd_pair("odd", "odd", "a"):
        user = new_user(m, held)
        assert put(m, "user", user, revoke=["odd"]).status == 200
        assert roles_of(m, user) == sorted(set(held) - {"odd"})


def test_one_permission_that_is_held_refuses_the_grant(m):
    for kind, held in itertools.product(KINDS, with_odd_one("/odd", "/a", "/b")):
        role = new_role(m, kind, held)
        for patterns in with_odd_one("/odd", "/c", "/d"):
            assert "/odd" in refusal(m, 409, "role", role, grant={"kv": {kind: patterns}})


def test_permissions_are_revoked_beside_one_that_is_not_held(m):
    for kind, held, patterns in itertools.product(KINDS, with_odd_one("/stays", "/a", "/b"), with_odd_one("/odd", "/a", "/b")):
        role = new_role(m, kind, held)
        assert put(m, "role", role, revoke={"kv": {kind: patterns}}).status == 200
        assert patterns_of(m, role, kind) == ["/stays"]


def test_one_bad_item_refuses_the_list(m):
    user, role = new_user(m, ["a"]), new_role(m, "read", ["/a"])
    for items in with_odd_one(7, "c", None) + with_odd_one("x" * 4097, "c", "d"):
        refusal(m, 400, "user", user, grant=items)
        for kind in KINDS:
            refusal(m, 400, "role", role, grant={"kv": {kind: items}})


def test_each_permission_of_a_role_counts(m):
    for kind, patterns in itertools.product(KINDS, with_odd_one("/odd/*", "", "/a/*")):
        user = new_user(m, [new_role(m, kind, patterns)])
        assert [other for other in KINDS if may(m, user, other, "/odd/k")] == [kind] and not may(m, user, kind, "/b/k")


def test_each_role_of_a_user_counts(m):
    for roles in with_odd_pair("odd", "missing", "a"):
        user = new_user(m, roles)
        assert all(may(m, user, kind, "/odd/k") and not may(m, user, kind, "/b/k") for kind in KINDS)
        assert sorted(m.ask("GET", "/ui/rights", user=user + ":pw").json["read"]) == ["/a/*", "/odd/*"]
    for roles in with_odd_one("root", "a", "b"):
        assert m.ask("GET", "/v2/auth/roles/a", user=new_user(m, roles) + ":pw").status == 200


def test_a_missing_role_is_named(m):
    for roles in with_odd_one("missing", "a", "b"):
        user = new_user(m, ["c"])
        said = m.ctl("user", "grant", *("--roles=" + role for role in roles), user).stderr
        assert said.count("Warning") == 1 and "there is no role missing," in said
        assert put(m, "user", user, revoke=roles).json["roles"] == ["c"]
        user = new_user(m, roles)
        assert "missing" in m.ask("GET", "/v2/auth/users/" + user).json["message"]
        assert [role["role"] for one in m.read("/v2/auth/users")["users"] if one["user"] == user for role in one["roles"]] == ["a", "b"]


def test_a_grant_finds_the_own_role_and_skips_what_it_holds(m):
    for position, directories in enumerate(with_odd_one("/held", "/x", "/y")):
        name = new_role(m, "read", with_odd_one("/held/*", "/held", "/other")[position])
        assert put(m, "user", name, password="pw", roles=with_odd_one(name, "a", "b")[position]).status == 200
        m.ctl("user", "grant", *("--read=" + directory for directory in directories), name)
        assert patterns_of(m, name, "read") == ["/held", "/held/*", "/other", "/x", "/x/*", "/y", "/y/*"]


if __name__ == "__main__":
    quick_passwords.use()
    with Member() as member:
        member.enable_accounts(**{name: (["/%s/*" % name],) * 2 for name in ("a", "b", "c", "d", "odd")})
        failed = run(args=[member])
    sys.exit(failed)
