"""worker.py NAME: joins a leader election, and processes the jobs in /shop/jobs/ while it's the leader."""

import base64
import itertools
import sys
import time

import etcd3gw
from etcd3gw.exceptions import Etcd3Exception, WatchTimedOut

NAME = sys.argv[1]
LEADER = b"/shop/leader"


def keep_lease(etcd, lease):
    """Renews and returns the lease, or grants a new one if there is none yet or it has expired."""
    if lease and etcd3gw.Lease(lease.id, etcd).refresh() > 0:
        return lease
    return etcd.lease(ttl=10)


def campaign(etcd, lease):
    """Returns whether this worker is the leader. `create` only writes if the key doesn't exist."""
    if not etcd.get(LEADER):
        etcd.create(LEADER, NAME, lease)
    return any(int(key["lease"]) == lease.id for _, key in etcd.get(LEADER, metadata=True))


def encode(data):
    return base64.b64encode(data).decode()


def do_jobs(etcd, lease):
    for order, job in etcd.get_prefix("/shop/jobs/"):
        result = order + b", packed by " + NAME.encode()
        done = job["key"].replace(b"/jobs/", b"/done/")
        compare = [
            {"key": encode(LEADER), "target": "LEASE", "result": "EQUAL", "lease": lease.id},
            {"key": encode(job["key"]), "target": "MOD", "result": "EQUAL", "mod_revision": job["mod_revision"]},
        ]
        success = [
            {"request_put": {"key": encode(done), "value": encode(result)}},
            {"request_delete_range": {"key": encode(job["key"])}},
        ]
        etcd.transaction({"compare": compare, "success": success})


def wait_for_change(etcd, revision):
    try:
        etcd.watch_once("/shop/", range_end="/shop0", start_revision=revision + 1, timeout=1)
    except WatchTimedOut:
        pass  # Nothing changed, but it's time to renew the lease.


def main():
    lease = None
    was_leader = None
    for port in itertools.cycle([2379, 22379, 32379]):
        etcd = etcd3gw.client("127.0.0.1", port, timeout=2, api_path="/v3/")
        try:
            while True:
                lease = keep_lease(etcd, lease)
                revision = int(etcd.status()["header"]["revision"])
                is_leader = campaign(etcd, lease)
                if is_leader != was_leader:
                    print(NAME, "is the leader" if is_leader else "is on standby", flush=True)
                was_leader = is_leader
                if is_leader:
                    do_jobs(etcd, lease)
                wait_for_change(etcd, revision)
        except (Etcd3Exception, OSError, KeyError) as error:  # KeyError: a lease renewal got an error response
            print(f"port {port}: {type(error).__name__}", file=sys.stderr)
            time.sleep(0.2)


main()
