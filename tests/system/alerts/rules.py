#!/usr/bin/env python3
# suites: release
"""Each alert, with timelines in which it fires and in which it does not. values.py checks the metrics that the rules use."""
import collections
import json
import re
import subprocess
import sys

from lib.harness import needs, run
from system.alerts.helpers.rule_file import RULES

# `series` has a value for each minute from 0, in promtool's notation: "1x3" is four times 1, and "0+5x2" is 0 5 10.
# The alert fires exactly once in each minute of `fires`, and not in those of `silent`.
Row = collections.namedtuple("Row", "alert series fires silent", defaults=((), ()))

BACKUP = 'node_systemd_timer_last_trigger_seconds{name="copse-backup.timer"}'
PROBLEM = 'copse_problems{kind="%s",instance="%s",job="copse"}'
UNIT = 'node_systemd_unit_state{name="%s.service",state="%s"}'


def syncs(slow):
    """A thousand syncs a minute take about 0.1 s, except for SLOW of them, which take about 0.5 s."""
    counts = {"0.064": 0, "0.128": 1000 - slow, "0.256": 1000 - slow, "0.512": 1000, "+Inf": 1000}
    return {'etcd_disk_wal_fsync_duration_seconds_bucket{le="%s"}' % le: "0+%dx20" % n for le, n in counts.items()}


ROWS = [
    Row("CopseDown", {'up{job="copse"}': "1 0x3 1"}, fires=[2], silent=[1, 5]),
    Row("CopseDown", {'up{job="etcd"}': "0x5"}, fires=[2]),
    Row("CopseDown", {'up{job="store"}': "1x4 0x15", 'copse_build_info{job="store"}': "1x4 stale", 'up{job="node"}': "0x20"},
        fires=[20], silent=[4]),
    Row("CopseNoLeader", {"etcd_server_has_leader": "1 0 0 1"}, fires=[2], silent=[1, 3]),
    Row("CopseUnhealthy", {"copse_healthy": "1 0 0 1", "etcd_server_has_leader": "1x3", "copse_disk_full": "0x3"}, fires=[2], silent=[1, 3]),
    Row("CopseUnhealthy", {'copse_healthy{instance="a"}': "0x9", 'copse_healthy{instance="b"}': "0x9", 'copse_healthy{instance="c"}': "0x9",
                           'etcd_server_has_leader{instance="b"}': "0x9", 'copse_disk_full{instance="c"}': "1x9"}, fires=[5]),
    *(Row("CopseProblem", {PROBLEM % (kind, "a"): "0 1x5 0", PROBLEM % (kind, "b"): "0 2x5 0", 'up{job="node"}': "0x7"}, fires=[6], silent=[5, 7])
      for kind in ("disk", "lag", "unreachable", "certificate_refused", "of_a_later_version")),
    Row("CopseProblem", {PROBLEM % (kind, "a"): "1x9" for kind in ("certificate", "disk_hangs", "even_members", "log_gone", "memory", "no_leader",
                                                                   "other_data", "slow_disk", "starting", "versions")}, silent=[9]),
    *(Row("CopseProblem", {PROBLEM % (kind, "a"): "1x9", other + '{instance="b",job="copse"}': values}, fires=[5], silent=[6])
      for kind, other, values in (("disk", "copse_disk_full", "0x5 1"), ("unreachable", "up", "1x5 0"), ("unreachable", "etcd_server_has_leader", "1x5 0"))),
    Row("CopseChangeUnfinished", {PROBLEM % ("versions", "a"): "1x1440 0x5", PROBLEM % ("versions", "b"): "1x1440 0x5",
                                  PROBLEM % ("even_members", "a"): "0x2 1x1442", PROBLEM % ("disk", "a"): "1x1445"},
        fires=[1440, 1443], silent=[1439, 1442]),
    Row("CopseCertificateExpires", {'copse_tls_renewal_due{file="ca.pem"}': "0 1x10 0", 'copse_tls_renewal_due{file="cert.pem"}': "0x12"},
        fires=[11], silent=[10, 12]),
    Row("CopseLeaderChanges", {"etcd_server_leader_changes_seen_total": "9x19 11x9 13x20"}, fires=[30], silent=[29, 40]),
    Row("CopseLeaderChanges", {"etcd_server_leader_changes_seen_total": "9x19 12x20"}, silent=range(18, 40)),
    Row("CopseLeaderChanges", {"etcd_server_leader_changes_seen_total": "9x19 1x4 5x9"}, fires=[25], silent=[20, 24]),  # a restart
    Row("CopseDiskFull", {"copse_disk_full": "0 1 0"}, fires=[1], silent=[0, 2]),
    Row("CopseMemoryNearlyFull", {"copse_data_bytes": "80x9 81x9", "copse_data_limit_bytes": "100x19", "copse_memory_limit_bytes": "200x19"},
        fires=[15], silent=[9, 14]),
    Row("CopseMemoryFull", {"copse_memory_refused_writes_total": "7x4 8x15"}, fires=[5, 8], silent=[4, 10]),
    Row("CopseSlowDisk", syncs(slow=11), fires=[11], silent=[10]),
    Row("CopseSlowDisk", syncs(slow=9), silent=[20]),
    Row("CopseWritesFail", {"etcd_server_proposals_failed_total": "0+1x12 12x9"}, fires=[11], silent=[10, 18]),
    Row("CopseWritesFail", {"etcd_server_proposals_failed_total": "0 500x20"}, silent=[1, 11]),
    Row("CopseWritesWait", {"etcd_server_proposals_pending": "1000x9 1001x9"}, fires=[15], silent=[9, 14]),
    Row("CopseManyConnections", {"copse_http_connections": "80x9 81x9", "copse_http_connections_limit": "100x19"}, fires=[15], silent=[9, 14]),
    Row("CopseWatchesRefused", {"copse_http_watches_refused_total": "7x4 8x15"}, fires=[5, 8], silent=[4, 10]),
    Row("CopseSlowWatchers", {"copse_http_watches_overflowed_total": "7x4 8x20"}, fires=[5, 18], silent=[4, 20]),
    Row("CopseSnapshotsFail", {"copse_snapshot_failures_total": "7x4 8x70"}, fires=[5, 63], silent=[4, 65]),
    Row("CopseOldReader", {"copse_store_oldest_pin_seconds": "600 601 0"}, fires=[1], silent=[0, 2]),
    Row("CopseFewDescriptors", {'copse_build_info{job="etcd"}': "1x19", 'process_open_fds{job="etcd"}': "80x9 81x9",
                                'process_max_fds{job="etcd"}': "100x19",
                                'process_open_fds{job="node"}': "99x19", 'process_max_fds{job="node"}': "100x19"}, fires=[15], silent=[9, 14]),
    Row("CopseQueueSlow", {'copse_queue_age_seconds{queue="/q",instance="%s"}' % name: "600x9 601x9 0" for name in "ab"},
        fires=[15], silent=[9, 14, 20]),
    Row("CopseMachineNotCurrent", {'copse_rollout_machine_current{machine="web1"}': "1 0x13 1x5"}, fires=[11], silent=[10, 15]),
    Row("CopseMachineNotCurrent", {'copse_rollout_machine_current{machine="web1"}': "0x20 stale"}, fires=[20], silent=[21]),
    Row("CopseRolloutStale", {"copse_rollout_timestamp_seconds": "0+60x20 1200x20"}, fires=[26], silent=[25]),
    Row("CopseRolloutMissing", {"copse_rollout_timestamp_seconds": "0+60x20 stale _x179 12060+60x10",
                                'copse_rollout_timestamp_seconds{reports="/other"}': "0x210"}, fires=[26, 200], silent=[25, 201]),
    Row("CopseRolloutMissing", {'up{job="copse"}': "1x30"}, silent=[30]),
    Row("CopseNoMachines", {'copse_rollout_machines{state="current"}': "0x20", 'copse_rollout_machines{state="behind"}': "1x20",
                            'copse_rollout_machines{state="current",reports="/stauts"}': "0x20",
                            'copse_rollout_machines{state="behind",reports="/stauts"}': "0x20"}, fires=[10], silent=[9]),
    Row("CopseNoMachines", {'up{job="copse"}': "1x30"}, silent=[30]),
    *(Row("CopseTimerFailed", {UNIT % (unit, "failed"): "0 1x5 0"}, fires=[6], silent=[5, 7]) for unit in ("copse-backup", "copse-metrics")),
    Row("CopseTimerFailed", {UNIT % ("copse-backup", "inactive"): "1x9", UNIT % ("nginx", "failed"): "1x9"}, silent=[9]),
    # The timer runs in minute 1. Then it is stopped for a while, loses its time, or is disabled.
    Row("CopseBackupStale", {BACKUP: "0 60x188 11400"}, fires=[187], silent=[186, 190]),
    Row("CopseBackupStale", {BACKUP: "0 60 0x190"}, fires=[187]),
    Row("CopseBackupStale", {BACKUP: "0 60 stale"}, fires=[187]),
    Row("CopseBackupStale", {BACKUP: "0x190", BACKUP.replace("copse-backup", "fstrim"): "60x190"}, silent=[190]),
]


def test_each_alert_has_a_row_that_fires_and_one_that_does_not():
    alerts = set(re.findall(r"- alert: (\w+)", RULES.read_text(encoding="utf-8")))
    for listed in {row.alert for row in ROWS if row.fires}, {row.alert for row in ROWS if row.silent}:
        assert alerts == listed, sorted(alerts ^ listed)


def test_the_alerts_follow_their_timelines():
    needs("promtool")
    tests = [{"interval": "1m", "input_series": [{"series": name, "values": values} for name, values in row.series.items()],
              "promql_expr_test": [{"expr": 'count(ALERTS{alertstate="firing",alertname="%s"}) or vector(0)' % row.alert,
                                    "eval_time": "%dm" % minute, "exp_samples": [{"value": int(minute in row.fires)}]}
                                   for minute in (*row.fires, *row.silent)]} for row in ROWS]
    subprocess.run(["promtool", "test", "rules", "/dev/stdin"], input=json.dumps({"rule_files": [str(RULES)], "tests": tests}),
                   text=True, check=True)


if __name__ == "__main__":
    sys.exit(run())
