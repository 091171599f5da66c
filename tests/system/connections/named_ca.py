#!/usr/bin/env python3
# suites: slow
"""A named CA file replaces the system's CAs. That depends on the version of libcurl, so every build runs these two rows of trust.py."""
import sys

from lib.harness import run
from system.connections.helpers.trust_rig import certificates, check, client_sync, member_joins, the_system_store_is_replaced


def test_a_client_trusts_only_the_named_ca():
    the_system_store_is_replaced()
    check(client_sync, "--ca-file ours/ca.pem", {"valid", "revoked"})


def test_a_member_trusts_only_the_named_ca():
    the_system_store_is_replaced()
    check(member_joins, "--peer-trusted-ca-file ours/ca.pem", {"valid", "revoked"})


if __name__ == "__main__":
    with certificates():
        sys.exit(run())
