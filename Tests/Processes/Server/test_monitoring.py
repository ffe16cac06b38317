"""test_monitoring.py: compares our metrics with etcd's, and has Prometheus evaluate our alerts and dashboard."""

import contextlib
import json
import os
import re
import subprocess
import time
import urllib.parse
import urllib.request

import pytest

from harness.api import METHODS, pb
from harness.checkers.comparison import Side
from harness.checkers.differences import ABSENT_METRICS
from harness.clients.flags import metric
from harness.faults.network import MBIT, Network
from harness.members import Cluster, wait_for
from harness.servers import CHECKOUT, KILLED_WITH_SCRIPT, Server, at_end, free_ports, scope, work_directory
from harness.workloads.expensive import put_all

DEPLOY = os.path.join(CHECKOUT, "Tutorials", "deploy")


def scrape(port):
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=60) as reply:
        return reply.read().decode()


def promtool_warnings(text):
    """Returns promtool's warnings, such as a counter without the `_total` suffix."""
    done = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True)
    return set((done.stdout + done.stderr).splitlines())


@pytest.mark.etcd
@pytest.mark.programs
def test_promtool_finds_nothing_that_it_does_not_find_in_the_metrics_of_etcd(cluster):
    theirs = promtool_warnings(scrape(Server("real").start().port))
    ours = promtool_warnings(scrape(cluster.members[0].port))
    assert theirs, "promtool finds nothing in the metrics of etcd either, so this test may not work"
    assert ours <= theirs


def parse_samples(text):
    """The value of each line, by name and labels."""
    lines = [line.rpartition(" ") for line in text.splitlines() if not line.startswith("#")]
    return {name: float(value) for name, _, value in lines}


#: Metrics that must have the same values as etcd's after the same requests.
COUNTED = [
    "etcd_disk_backend_snapshot_duration_seconds_count",
    "etcd_mvcc_hash_duration_seconds_count",
    "etcd_mvcc_hash_rev_duration_seconds_count",
    "etcd_server_apply_duration_seconds_count",
    "etcd_server_healthcheck",
    "etcd_debugging_mvcc_pending_events_total",
    "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count",
    "etcd_server_learner_promote_successes",
]
REQUESTS = [
    *(("Put", pb.PutRequest(key=b"a", value=b"%d" % number)) for number in range(5)),
    ("LeaseGrant", pb.LeaseGrantRequest(TTL=100, ID=7)),
    ("Txn", pb.TxnRequest(success=[pb.RequestOp(request_put=pb.PutRequest(key=b"b"))])),
    # Some requests fail on purpose: this lease doesn't exist, and two of the compactions are out of range.
    ("Put", pb.PutRequest(key=b"a", lease=99)),
    ("Compact", pb.CompactionRequest(revision=99)),
    ("DeleteRange", pb.DeleteRangeRequest(key=b"a")),
    ("Compact", pb.CompactionRequest(revision=4, physical=True)),
    ("Compact", pb.CompactionRequest(revision=3)),
    ("HashKV", pb.HashKVRequest()),
    ("Hash", pb.HashRequest()),
]


def page_after_requests(kind):
    """Sends REQUESTS, a snapshot request and health checks to a new server, and returns its metrics page."""
    server = Server(kind).start()
    assert parse_samples(scrape(server.port))["etcd_debugging_mvcc_db_compaction_last"] == 0
    with contextlib.closing(Side(server)) as side:
        for name, request in REQUESTS:
            side.ask(name, request)
        assert len(list(side.channel.unary_stream(METHODS["Snapshot"].path)(b""))) > 1
    for path in ("livez", "readyz", "readyz"):
        urllib.request.urlopen(f"http://127.0.0.1:{server.port}/{path}", timeout=60).close()
    return scrape(server.port)


def test_a_member_that_waits_for_its_first_election_is_live_but_not_ready():
    member = Cluster(["ours"] * 3).members[0]
    [port] = free_ports(1)
    member.flags = [f"--listen-metrics-urls=http://127.0.0.1:{port}"]
    member.spawn()

    def probe(path):
        command = ["curl", "--silent", "--max-time", "30", f"http://127.0.0.1:{port}/{path}"]
        return subprocess.run(command, capture_output=True, text=True).stdout

    assert wait_for(lambda: probe("livez"), "an answer from /livez") == "ok\n"
    assert "linearizable_read failed" in probe("readyz")


@pytest.fixture(scope="module")
def pages():
    with scope(version="3.5"):
        return page_after_requests("ours"), page_after_requests("real")


@pytest.mark.etcd
def test_we_lack_only_the_metrics_of_etcd_that_are_listed_as_differences(pages):
    ours, theirs = ({line.split()[2] for line in text.splitlines() if line.startswith("# TYPE")} for text in pages)
    missing = {name for name in theirs - ours if not name.startswith(tuple(ABSENT_METRICS))}
    assert not missing, f"etcd also has {sorted(missing)}"
    unused = [prefix for prefix in ABSENT_METRICS if not any(name.startswith(prefix) for name in theirs - ours)]
    assert not unused, f"differences.py lists metrics that are not missing: {unused}"


@pytest.mark.etcd
def test_the_same_requests_are_counted_as_in_etcd(pages):
    ours, theirs = map(parse_samples, pages)
    for prefix in COUNTED:
        # The check `non_learner` is new in 3.5.19.
        our_samples, their_samples = (
            {name: value for name, value in side.items() if name.startswith(prefix) and "non_learner" not in name}
            for side in (ours, theirs)
        )
        assert our_samples and our_samples == their_samples, f"{prefix}: ours {our_samples}, etcd {their_samples}"
    assert abs(ours["etcd_debugging_mvcc_db_compaction_last"] - time.time()) < 60
    for name in (
        "etcd_disk_wal_write_duration_seconds_sum",
        "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_sum",
        'etcd_server_apply_duration_seconds_sum{op="Put",success="true",version="v3"}',
    ):
        assert 0 < ours[name] < 1000, f"{name} is {ours[name]}"


class SlowToJoin(Cluster):
    """Throttles the links to a new member before it starts."""

    def introduce(self, member, members, state):
        self.network.limit(MBIT, members, [member])
        super().introduce(member, members, state)


def pages_after_snapshot(kind):
    """Returns the leader's and the receiver's metrics after a failed snapshot transfer, a successful one and a
    partition. Member IDs are replaced by roles."""
    network = Network()
    cluster = SlowToJoin([kind], ["--snapshot-count=20", "--experimental-snapshot-catchup-entries=5"], network).start()
    leader = cluster.members[0]

    # Write 5 MB, so the snapshot stays in flight on the throttled link long enough to interrupt it.
    put_all(leader, lambda number: (b"%d" % number, bytes(50_000)), 100, batch=1)
    wait_for(lambda: metric(leader, "etcd_snap_fsync_duration_seconds_count"), "the leader to save a snapshot")
    learner = cluster.add(kind, learner=True)
    wait_for(lambda: network.link(leader, learner).bytes > 50_000, "the transfer to start")
    assert metric(leader, "etcd_network_snapshot_send_inflights_total") == 1

    # Interrupt the first transfer, then let the retry succeed.
    network.close_links([leader], [learner])
    wait_for(lambda: metric(leader, "etcd_network_snapshot_send_failures"), "the transfer to fail")
    network.heal()
    wait_for(lambda: learner.ask("Status").header.revision > 100, "the learner to catch up")
    wait_for(lambda: metric(leader, "etcd_network_snapshot_send_success"), "the leader to count the transfer")
    assert metric(leader, "etcd_network_peer_sent_bytes_total") > 4_000_000
    assert metric(learner, "etcd_network_peer_received_bytes_total") > 4_000_000

    # Finally, partition the two members.
    wait_for(
        lambda: all(metric(member, "etcd_network_active_peers") for member in cluster.members), "the streams to open"
    )
    network.close_links([leader], [learner])
    wait_for(
        lambda: all(metric(member, "etcd_network_disconnected_peers_total") for member in cluster.members),
        "both to lose contact",
    )
    leader_id, learner_id = (f"{cluster.identity(member):x}" for member in cluster.members)
    return [
        scrape(member.port).replace(leader_id, "leader").replace(learner_id, "learner") for member in cluster.members
    ]


@pytest.mark.releases
def test_snapshot_transfers_and_lost_peers_have_the_same_metrics_as_in_etcd():
    for texts in zip(pages_after_snapshot("ours"), pages_after_snapshot("newest")):
        ours, theirs = (set(re.findall(r"(?m)^# TYPE (.*)", text)) for text in texts)
        assert ours and theirs, "found no metric types"
        # Round-trip times only appear after the first probe, which we don't wait for.
        assert not {
            name for name in theirs - ours if not name.startswith((*ABSENT_METRICS, "etcd_network_peer_round_trip"))
        }

        # The snapshot and disconnection metrics must also have the same labels.
        ours, theirs = (
            {name for name in parse_samples(text) if re.match("etcd_network_(snapshot|disconnected)", name)}
            for text in texts
        )
        assert ours and ours == theirs
        assert all(parse_samples(texts[0])[name] == 0 for name in ours if "inflights" in name)


def test_the_transfer_of_the_database_to_a_learner_and_its_promotion_are_counted():
    cluster = Cluster(["ours"], flags=["--snapshot-count=20", "--experimental-snapshot-catchup-entries=5"]).start()
    leader = cluster.members[0]
    for number in range(100):
        leader.ask("Put", pb.PutRequest(key=b"%d" % number, value=bytes(100_000)), timeout=60)
    learner = cluster.add("ours", learner=True)
    cluster.promote(learner)
    sent = parse_samples(scrape(leader.port))
    received = parse_samples(scrape(learner.port))
    assert sent["etcd_server_learner_promote_successes"] == 1
    for side, name in (
        (sent, "etcd_disk_backend_snapshot_duration_seconds"),
        (received, "etcd_snap_db_save_total_duration_seconds"),
        (sent, "etcd_snap_fsync_duration_seconds"),
    ):
        count = side[f"{name}_count"]
        total = side[f"{name}_sum"]
        assert count >= 1 and 0 < total < 60, f"{name}: {count} times, {total} s"


@pytest.mark.programs
def test_the_alerts_fire_in_the_situations_of_alerts_test_yml():
    for command in (["check", "rules", "alerts.yml"], ["test", "rules", "alerts-test.yml"]):
        done = subprocess.run(["promtool", *command], cwd=DEPLOY, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.programs
def test_each_query_of_the_dashboard_has_data_and_no_alert_fires_for_a_healthy_cluster(cluster):
    (port,) = free_ports(1)
    config_path = os.path.join(work_directory(), "prometheus.yml")
    targets = [f"127.0.0.1:{member.port}" for member in cluster.members]
    with open(config_path, "w") as file:
        json.dump(
            {
                "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
                "rule_files": [f"{DEPLOY}/alerts.yml"],
                "scrape_configs": [{"job_name": "etcd", "static_configs": [{"targets": targets}]}],
            },
            file,
        )
    with open(os.path.join(work_directory(), "prometheus.log"), "w") as log:
        prometheus = subprocess.Popen(
            KILLED_WITH_SCRIPT
            + [
                "prometheus",
                f"--config.file={config_path}",
                f"--web.listen-address=127.0.0.1:{port}",
                f"--storage.tsdb.path={work_directory()}/prometheus",
            ],
            stdout=log,
            stderr=log,
        )
    at_end(prometheus.wait)
    at_end(prometheus.kill)

    def call_api(path, **words):
        """Returns the data from Prometheus's HTTP API, or None if the call fails, as it does during startup."""
        try:
            with urllib.request.urlopen(
                f"http://127.0.0.1:{port}/api/v1/{path}?{urllib.parse.urlencode(words)}", timeout=60
            ) as reply:
                return json.load(reply)["data"]
        except OSError:
            return None

    def query(expression):
        return (call_api("query", query=expression) or {}).get("result", [])

    wait_for(lambda: len(query("up == 1")) == 3, "three members in Prometheus")
    with open(f"{DEPLOY}/dashboard.json") as file:
        panels = json.load(file)["panels"]
    expressions = {target["expr"] for panel in panels for target in panel["targets"]}
    assert expressions
    for expression in expressions:
        # Substitute the variables that Grafana would.
        expression = expression.replace("$cluster", "etcd").replace("$__rate_interval", "30s")
        wait_for(lambda: query(expression), f"data for {expression}")

    def evaluated_groups():
        groups = (call_api("rules") or {}).get("groups", [])
        return all(rule["health"] != "unknown" for group in groups for rule in group["rules"]) and groups

    groups = wait_for(evaluated_groups, "the first evaluation of every rule")
    problems = [
        rule for group in groups for rule in group["rules"] if rule["health"] != "ok" or rule["state"] == "firing"
    ]
    assert not problems
