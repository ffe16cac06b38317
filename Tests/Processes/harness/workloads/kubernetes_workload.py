"""kubernetes_workload.py: the calls that the Kubernetes API server makes to etcd.

    pytest Tests/Processes/API/test_differential.py -k kubernetes    compares two servers' replies to these calls

This is based on public information about the storage layer of Kubernetes. Each object is one value with the key
/registry/KIND/NAMESPACE/NAME, and its `resourceVersion` is an etcd revision:

    create      txn: if mod_revision(key) = 0 then put, without an else branch
    update      txn: if mod_revision(key) = the revision I read then put else get; after a conflict, read and try again
    delete      the same with a delete
    get         range of one key; serializable if a cached value is sufficient
    list        range of a prefix with a limit; each page begins after the last key of the previous one and reads at the
                revision of the FIRST page, so that all pages are consistent; this must fail if it was compacted
    watch       a prefix, from the revision of the list + 1, with prev_kv (a deletion event contains the deleted object)
                and progress_notify; later also with progress requests ("bookmarks")
    compaction  every few minutes, each API server tries a txn on a well-known key, guarded by its version, which stores
                the current revision; the server that succeeds compacts up to the revision stored five minutes earlier
    health      linearizable get of /registry/health
"""

from harness.api import pb
from harness.workloads.workload import Call, Send, Settle, Workload

#: Each resource kind, with the upper bound on its objects' random payload in bytes.
KINDS = {b"pods": 700, b"configmaps": 300, b"events": 200, b"leases": 60, b"nodes": 1200}
NAMESPACES = [b"default", b"kube-system", b"team-a", b"team-a1"]
COMPACT_KEY = b"compact_rev_key"


class Kubernetes(Workload):
    """The steps of several API servers and controllers, in random order."""

    def __init__(self, seed, compacts=True):
        super().__init__(seed, compacts)
        self.mod_revisions = {}  # key: the last mod_revision that a client knows, which may be old
        self.compact_version = 0  # the last known version of COMPACT_KEY
        self.recorded_revision = 0  # the revision at the previous compaction attempt
        self.continued = []  # the next-page requests of unfinished lists
        # Each step generator, with its relative weight.
        self.kinds = [
            (14, self.create),
            (30, self.update),
            (6, self.remove),
            (12, self.get),
            (5, self.list),
            (7, self.next_page),
            (1.5, self.watch),
            (2, self.progress),
            (1.2, self.unwatch),
            (1.5, self.compact),
            (2, self.health),
            (1, self.count),
            (2, self.settle),
            (0.3, self.check),
            (0.5, self.hash_kv),
        ]

    def learn(self, call, reply):
        """Updates what the API servers know from a reply, and queues any compaction or next page that follows."""
        super().learn(call, reply)
        if call.name == "Txn" and not call.request.compare:
            return
        if call.name == "Txn" and call.request.compare[0].key != COMPACT_KEY:
            # A write to an object. After a conflict, the else branch tells us its current revision.
            key = call.request.compare[0].key
            if reply.succeeded:
                removed = call.request.success[0].HasField("request_delete_range")
                if removed:
                    self.mod_revisions.pop(key, None)
                else:
                    self.mod_revisions[key] = reply.header.revision
            elif reply.responses:
                kvs = reply.responses[0].response_range.kvs
                self.mod_revisions[key] = kvs[0].mod_revision if kvs else 0
        elif call.name == "Txn":
            # An attempt to claim the next compaction.
            kvs = reply.responses[0].response_range.kvs if not reply.succeeded else []
            self.compact_version = kvs[0].version if kvs else self.compact_version + 1
            if reply.succeeded and self.compacts:
                # The server whose txn succeeded compacts up to the revision that it recorded in its previous turn.
                # In its first turn, it has not recorded one.
                if self.recorded_revision > max(0, self.compacted):
                    self.plan.append(Call("Compact", pb.CompactionRequest(revision=self.recorded_revision)))
            self.recorded_revision = self.revision
        elif call.name == "Range" and call.request.limit > 1 and reply.more:
            # The next page starts after the last key, at the revision of the first page.
            self.continued.append(
                pb.RangeRequest(
                    key=reply.kvs[-1].key + b"\0",
                    range_end=call.request.range_end,
                    limit=call.request.limit,
                    revision=call.request.revision or reply.header.revision,
                )
            )

    # ---- Steps

    def name(self):
        """A random object's key. Nodes have no namespace."""
        kind = self.random.choice(sorted(KINDS))
        number = self.random.randrange(25)
        if kind == b"nodes":
            return b"/registry/nodes/node-%02d" % number
        return b"/registry/%s/%s/%s-%02d" % (kind, self.random.choice(NAMESPACES), kind[:3], number)

    def value_of(self, key):
        """A binary value like those of Kubernetes: a short prefix for the encoding, then as many bytes as usual for
        the kind."""
        kind = key.split(b"/")[2]
        return b"k8s\0" + self.random.randbytes(self.random.randrange(20, KINDS[kind]))

    def guarded(self, key, revision, operation, otherwise=True):
        """A txn that runs the operation if the key has this mod_revision. If not, `otherwise` makes it read the key."""
        get = [pb.RequestOp(request_range=pb.RangeRequest(key=key))] if otherwise else []
        return Call(
            "Txn",
            pb.TxnRequest(
                compare=[pb.Compare(key=key, target=pb.Compare.MOD, result=pb.Compare.EQUAL, mod_revision=revision)],
                success=[operation],
                failure=get,
            ),
        )

    def create(self):
        key = self.name()
        return self.guarded(
            key, 0, pb.RequestOp(request_put=pb.PutRequest(key=key, value=self.value_of(key))), otherwise=False
        )

    def known(self):
        """The key of an object that we've seen, if there is one."""
        return self.random.choice(sorted(self.mod_revisions)) if self.mod_revisions else self.name()

    def remembered(self, key):
        """The revision that a client has read, sometimes an outdated one."""
        revision = self.mod_revisions.get(key, 0)
        return max(0, revision - self.random.randrange(1, 9)) if self.chance(12) else revision

    def update(self):
        key = self.known()
        return self.guarded(
            key, self.remembered(key), pb.RequestOp(request_put=pb.PutRequest(key=key, value=self.value_of(key)))
        )

    def remove(self):
        key = self.known()
        return self.guarded(
            key, self.remembered(key), pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=key))
        )

    def get(self):
        return Call("Range", pb.RangeRequest(key=self.known(), serializable=self.chance(30)))

    def prefix(self):
        """The key range of a random kind, sometimes within one namespace. "0" is the byte after "/"."""
        kind = self.random.choice(sorted(KINDS))
        prefix = b"/registry/%s/" % kind
        if kind != b"nodes" and self.chance(40):
            prefix += self.random.choice(NAMESPACES) + b"/"
        return prefix, prefix[:-1] + b"0"

    def list(self):
        key, end = self.prefix()
        request = pb.RangeRequest(key=key, range_end=end, limit=self.pick(0, 3, 5, 10, 500))
        if self.chance(30):
            request.revision = self.random.randint(max(1, self.compacted), self.revision)
        return Call("Range", request)

    def next_page(self):
        """Continues the latest list, or sometimes an older one, whose revision may have been compacted."""
        if not self.continued:
            return self.list()
        index = self.random.randrange(len(self.continued)) if self.chance(20) else len(self.continued) - 1
        return Call("Range", self.continued.pop(index))

    def count(self):
        key, end = self.prefix()
        return Call("Range", pb.RangeRequest(key=key, range_end=end, count_only=True))

    def watch(self):
        if not self.streams or (len(self.streams) < 3 and self.chance(20)):
            return self.open()
        key, end = self.prefix()
        create = pb.WatchCreateRequest(key=key, range_end=end, prev_kv=True, progress_notify=True)
        # Start at the revision of an earlier list. If that was compacted, the server must report it.
        create.start_revision = max(1, self.revision + 1 - self.pick(0, 0, 0, 5, 50, 500))
        waits = "past" if create.start_revision <= self.revision else "reply"
        return Send(self.random.choice(sorted(self.streams)), pb.WatchRequest(create_request=create), waits)

    def compact(self):
        """One attempt of an API server. If it fails, the server learns the current version of the key."""
        # 15% of attempts use a stale version, as if another API server had got there first.
        version = max(0, self.compact_version - self.chance(15))
        return Call(
            "Txn",
            pb.TxnRequest(
                compare=[
                    pb.Compare(key=COMPACT_KEY, target=pb.Compare.VERSION, result=pb.Compare.EQUAL, version=version)
                ],
                success=[pb.RequestOp(request_put=pb.PutRequest(key=COMPACT_KEY, value=b"%d" % self.revision))],
                failure=[pb.RequestOp(request_range=pb.RangeRequest(key=COMPACT_KEY))],
            ),
        )

    def health(self):
        return Call("Range", pb.RangeRequest(key=b"/registry/health"))

    def settle(self):
        return Settle()
