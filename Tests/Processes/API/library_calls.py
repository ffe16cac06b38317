"""library_calls.py: exercises a server through a client library, for test_client_libraries.py.

The results are printed as JSON. To run it by hand:

PYTHONPATH=.venv/clients/etcd3 python3 Tests/Processes/API/library_calls.py etcd3 PORT
"""

import asyncio
import io
import json
import sys


def use_etcd3(port):
    """Exercises the synchronous library. Yields each step's name, followed by its results."""
    import etcd3

    client, other = (etcd3.client(port=port, timeout=60) for _ in range(2))

    # Keys and transactions.
    yield "put", client.put("a", "1").header.revision, client.put("a", "2", prev_kv=True).prev_kv.value
    value, metadata = client.get("a")
    yield "get", value, metadata.key, metadata.version, metadata.mod_revision, client.get("nothing")
    for number in range(5):
        client.put(f"p/{number}", str(number % 3))
    yield (
        "get a prefix",
        [(value, metadata.key) for value, metadata in client.get_prefix("p/", sort_order="descend", sort_target="key")],
    )
    yield "put if it does not exist", client.put_if_not_exists("a", "3"), client.put_if_not_exists("b", "1")
    yield "replace", client.replace("a", "1", "3"), client.replace("a", "2", "3")
    succeeded, responses = client.transaction(
        compare=[client.transactions.value("a") == "3", client.transactions.version("a") > 1],
        success=[client.transactions.put("c", "1"), client.transactions.get("a")],
        failure=[client.transactions.delete("a")],
    )
    yield "transaction", succeeded, responses[1][0][0]

    # Watches, leases and locks.
    events, cancel = client.watch_prefix("w/")
    client.put("w/1", "x")
    client.delete("w/1")
    yield "watch", [(type(event).__name__, event.key, event.mod_revision) for event in (next(events), next(events))]
    cancel()
    lease = client.lease(100, lease_id=7)
    client.put("l", "1", lease=lease)
    yield "lease", lease.granted_ttl, list(lease.keys), lease.refresh()[0].TTL
    lease.revoke()
    yield "revoke", client.get("l")[0]
    with client.lock("jobs", ttl=200) as lock:
        second = other.lock("jobs", ttl=200)
        yield "lock", lock.is_acquired(), second.acquire(timeout=1), second.is_acquired()
    yield "unlock", second.acquire(timeout=60), second.release()

    # Deletion and compaction. Watching from a compacted revision must fail.
    yield "delete", client.delete("a"), client.delete("a"), client.delete_prefix("p/").deleted
    client.compact(10, physical=True)
    try:
        next(client.watch_prefix("w/", start_revision=2)[0])
    except etcd3.exceptions.RevisionCompactedError as error:
        yield "compact", error.compacted_revision

    # Cluster maintenance.
    member = next(client.members)
    yield "members", member.name, list(member.peer_urls), member.id, client.status().leader.id
    yield (
        "alarms",
        [(alarm.alarm_type, alarm.member_id) for alarm in client.create_alarm()],
        len(list(client.disarm_alarm())),
    )
    file = io.BytesIO()
    client.snapshot(file)
    client.defragment()
    # A snapshot is whole database pages plus a SHA-256 digest, so the remainder is the digest's length.
    yield "snapshot", len(file.getvalue()) % 512, client.hash() != 0


async def use_aetcd(port):
    """Like `use_etcd3`, for the asyncio library."""
    import aetcd

    async with aetcd.Client(port=port, timeout=60) as client:
        yield (
            "put",
            (await client.put(b"a", b"1")).header.revision,
            (await client.put(b"a", b"2", prev_kv=True)).prev_kv.value,
        )
        entry = await client.get(b"a")
        yield "get", entry.value, entry.version, entry.mod_revision, await client.get(b"nothing")
        for number in range(5):
            await client.put(b"p/%d" % number, b"%d" % (number % 3))
        yield "get a prefix", [(pair.key, pair.value) for pair in await client.get_prefix(b"p/", sort_order="descend")]
        yield "replace", await client.replace(b"a", b"1", b"3"), await client.replace(b"a", b"2", b"3")
        succeeded, responses = await client.transaction(
            compare=[client.transactions.value(b"a") == b"3"], success=[client.transactions.get(b"a")], failure=[]
        )
        yield "transaction", succeeded, responses[0][0][0]

        # Watches, leases and locks.
        watch = await client.watch_prefix(b"w/")
        await client.put(b"w/1", b"x")
        await client.delete(b"w/1")
        events = []
        async for event in watch:
            events.append((event.kind, event.kv.key, event.kv.mod_revision))
            if len(events) == 2:
                break
        await watch.cancel()
        yield "watch", events
        lease = await client.lease(100, lease_id=7)
        await client.put(b"l", b"1", lease=lease)
        yield "lease", await lease.granted_ttl(), list(await lease.keys()), (await lease.refresh()).TTL
        await lease.revoke()
        yield "revoke", await client.get(b"l")
        lock = client.lock(b"jobs", ttl=200)
        second = client.lock(b"jobs", ttl=200)
        yield "lock", await lock.acquire(), await lock.is_acquired(), await second.acquire(timeout=1)
        waiting = asyncio.create_task(second.acquire(timeout=60))
        yield "unlock", await lock.release(), await waiting, await second.release()

        # Deletion, compaction and maintenance.
        yield "delete", (await client.delete_prefix(b"p/")).deleted
        await client.compact(10, physical=True)
        error = await client.watch_once(b"a", timeout=60, start_revision=2)  # The library returns this error.
        yield "compact", type(error).__name__, error.compacted_revision
        file = io.BytesIO()
        await client.snapshot(file)
        yield "snapshot", len(file.getvalue()) % 512
        yield "leader", (await client.status()).leader.id


async def collect(replies):
    return [result async for result in replies]


if __name__ == "__main__":
    library = sys.argv[1]
    port = int(sys.argv[2])
    results = use_etcd3(port) if library == "etcd3" else asyncio.run(collect(use_aetcd(port)))
    print(json.dumps({name: repr(values) for name, *values in results}, indent=0))
