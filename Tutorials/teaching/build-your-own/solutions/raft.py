"""raft.py: a solution to all nine stages in Python. To run it, put it in a copy of templates/Python.

Start reading at `Raft.step`, which passes each input to the `on_...` method for its type. Section numbers such as §5.2
refer to the Raft paper.

The examiner carries out effects in order, and a member can crash between any two. That's why a member always persists
its state before sending a message that depends on it.
"""

from dataclasses import dataclass

from lines import serve

BATCH = 2  # maximum entries per message, kept small so that the tests cover catching up over several messages
FIRST_PUT_REVISION = 2  # as in etcd, an empty store is at revision 1


@dataclass
class PendingRead:
    """A read that the leader can serve once a majority has confirmed `round`."""

    round: int
    request: dict


class Store:
    """The state machine: a key-value store that keeps its full history of puts, plus this member's watches."""

    def __init__(self, emit):
        self.emit = emit
        self.puts = []  # [key, value, client, sequence], as lists because snapshots are sent as JSON
        self.watches = []  # watch requests, whose "revision" is the next one to check

    def revision(self):
        return len(self.puts) + 1

    def get(self, key, revision=None):
        puts = self.puts[: revision - 1] if revision else self.puts
        for put_key, value, *_ in reversed(puts):
            if put_key == key:
                return value
        return None

    def put(self, command):
        """Executes a put and returns its revision. A retry changes nothing and returns the original revision (§8).

        Duplicates are detected by searching the history, so snapshots don't need a separate table of clients.
        """
        put = [command["key"], command["value"], command.get("client"), command.get("sequence")]
        if "client" in command and put in self.puts:
            return self.puts.index(put) + FIRST_PUT_REVISION
        self.puts.append(put)
        self.notify()
        return self.revision()

    def notify(self):
        """Sends each watcher the events it hasn't seen yet.

        Past puts, new puts and puts that arrive in a snapshot all go through here, so none is missed or sent twice.
        """
        for watch in self.watches:
            while watch["revision"] <= self.revision():
                self.send_event(watch, watch["revision"])
                watch["revision"] += 1

    def send_event(self, watch, revision):
        """Sends the watcher the put at `revision`, if there's one for its key."""
        if revision < FIRST_PUT_REVISION:
            return
        key, value, *_ = self.puts[revision - FIRST_PUT_REVISION]
        if key == watch["key"]:
            self.emit("event", id=watch["id"], revision=revision, value=value)


class Raft:
    def __init__(self, start, emit):
        self.emit = emit
        self.id = start["id"]

        # Persistent state, restored from disk after a crash
        self.term = start["term"]
        self.vote = start["vote"]
        self.snapshot = start.get("snapshot") or {"index": 0, "term": 0, "members": start["members"], "data": []}
        self.entries = start["entries"]  # the log entries that follow the snapshot

        # Volatile state, lost in a crash
        self.role = "follower"
        self.commit = self.snapshot["index"]  # the commit index; entries are applied as soon as they're committed
        self.store = Store(emit)
        self.store.puts = list(self.snapshot["data"])
        self.waiting = set()  # IDs of the writes that this member still has to reply to
        self.votes = set()

        # Volatile state that only the leader uses
        self.next = {}  # per follower, the next entry to send (the paper's nextIndex)
        self.match = {}  # per follower, the last entry it has acknowledged (matchIndex)
        self.confirmed = {}  # per follower, the latest read round it has echoed
        self.round = 0  # incremented for every read (see on_get)
        self.reads = []  # pending reads, oldest first

    def step(self, message):
        # A higher term in any message means this member is out of date. It adopts that term, clears its vote and
        # becomes a follower before handling the message (§5.1).
        if message.get("term", 0) > self.term:
            self.save(message["term"], 0)
            self.become_follower()
        getattr(self, "on_" + message["type"])(message)

    def send(self, to, kind, **fields):
        self.emit(kind, to=to, term=self.term, **fields)

    def save(self, term, vote):
        self.term = term
        self.vote = vote
        self.emit("save", term=term, vote=vote)

    # ---- The Raft log

    def last(self):
        return self.snapshot["index"] + len(self.entries)

    def offset(self, index):
        # Convert a log index to an offset in self.entries.
        return index - self.snapshot["index"] - 1

    def term_at(self, index):
        """Returns the term at `index`, or None if that's before the snapshot's index or past the end of the log."""
        if index == self.snapshot["index"]:
            return self.snapshot["term"]
        return self.entries[self.offset(index)]["term"] if self.snapshot["index"] < index <= self.last() else None

    def write(self, index, entries):
        self.entries[self.offset(index) :] = entries
        self.emit("write", index=index, entries=entries)

    def members(self, index=None):
        """Returns the member list as of `index`, or the latest one by default.

        A membership change takes effect as soon as it's in the log, even before it's committed.
        """
        for entry in reversed(self.entries if index is None else self.entries[: self.offset(index) + 1]):
            if entry["command"] and entry["command"]["type"] == "change":
                return entry["command"]["members"]
        return self.snapshot["members"]

    def others(self):
        return [member for member in self.members() if member != self.id]

    def majority_has(self, own, values):
        """Returns the highest index or round that a majority has reached. `own` is the leader's value."""
        reached = sorted(own if member == self.id else values.get(member, 0) for member in self.members())
        return reached[(len(reached) - 1) // 2]

    # ---- Elections (§5.2, §5.4.1)

    def on_timeout(self, _):
        if self.id not in self.members():
            return

        # The election timeout has expired, so start a new term as a candidate. The candidate votes for itself and asks
        # the others for their votes.
        self.role = "candidate"
        self.votes = {self.id}
        self.save(self.term + 1, self.id)
        for member in self.others():
            self.send(member, "vote", lastIndex=self.last(), lastTerm=self.term_at(self.last()))

    def on_vote(self, request):
        # A member votes for only one candidate per term, so a term can't have two leaders. The candidate's log must
        # also be at least as up to date as the voter's, which ensures that the winner has every committed entry.
        is_free = request["term"] == self.term and self.vote in (0, request["from"])
        is_up_to_date = (request["lastTerm"], request["lastIndex"]) >= (self.term_at(self.last()), self.last())
        if is_free and is_up_to_date:
            # Persist the vote before replying, or the voter could restart and vote for someone else in this term.
            self.save(self.term, request["from"])
            self.emit("resetTimer")
        self.send(request["from"], "voteReply", granted=is_free and is_up_to_date)

    def on_voteReply(self, reply):
        if self.role == "candidate" and reply["term"] == self.term and reply["granted"]:
            self.votes.add(reply["from"])
            if len(self.votes & set(self.members())) > len(self.members()) // 2:
                self.become_leader()

    def become_leader(self):
        self.role = "leader"
        self.next = {}
        self.match = {}
        self.confirmed = {}

        # The leader can't commit entries from earlier terms directly, so it appends an empty entry in its own term.
        # Committing that one also commits everything before it.
        self.propose(None)

    def become_follower(self):
        self.role = "follower"
        # A leader that steps down rejects its pending reads. It can't reject pending writes, because the next leader
        # may still commit them.
        for read in self.reads:
            self.emit("reply", id=read.request["id"], ok=False)
        self.reads = []

    # ---- Replication: the leader (§5.3, §5.4.2)

    def on_put(self, request):
        if self.role != "leader":
            return self.emit("reply", id=request["id"], ok=False)
        self.waiting.add(request["id"])
        self.propose(request)

    def propose(self, command):
        self.write(self.last() + 1, [{"term": self.term, "command": command}])
        self.on_heartbeat(None)

    def on_heartbeat(self, _):
        for member in self.others():
            self.replicate(member)

    def replicate(self, member):
        # Send the follower its next batch of entries, or the snapshot if they've been compacted. If the follower is up
        # to date, the batch is empty and serves as a heartbeat.
        first = self.next.setdefault(member, self.last())
        if first <= self.snapshot["index"]:
            return self.send(member, "snapshot", snapshot=self.snapshot, round=self.round)
        self.send(
            member,
            "append",
            prevIndex=first - 1,
            prevTerm=self.term_at(first - 1),
            commit=self.commit,
            entries=self.entries[self.offset(first) :][:BATCH],
            round=self.round,
        )

    def on_appendReply(self, reply):
        member = reply["from"]
        if self.role != "leader" or reply["term"] != self.term or member not in self.next:
            return
        self.confirmed[member] = max(self.confirmed.get(member, 0), reply["round"])
        old_next = self.next[member]
        if reply["ok"]:
            # Replies can arrive out of order, so an old one must not undo the progress that a newer one reported.
            self.match[member] = max(self.match.get(member, 0), reply["index"])
            self.next[member] = max(old_next, reply["index"] + 1)
        else:
            # On a rejection, back up to the follower's hint, but never to an entry it has already acknowledged.
            self.next[member] = max(self.match.get(member, 0) + 1, min(old_next, reply["index"] + 1))
        if self.next[member] != old_next and self.next[member] <= self.last():
            self.replicate(member)
        self.advance_commit()
        self.answer_reads()

    def advance_commit(self):
        index = self.majority_has(self.last(), self.match)

        # The leader commits an entry once a majority has stored it, but only if it's from the leader's own term. An
        # older entry can be stored on a majority and still be overwritten (Figure 8 in the paper).
        if self.term_at(index) == self.term:
            self.commit_up_to(index)

        # A leader that has removed itself steps down once that change is committed.
        if self.id not in self.members() and self.id not in self.members(self.commit):
            self.become_follower()

    # ---- Replication: the follower

    def follow(self, message):
        """Follows the sender and returns True, or rejects the message and returns False if its term is stale."""
        if message["term"] < self.term:
            # Tell the sender about the current term. The reply doesn't echo the read round, because the sender may
            # since have become the leader of this term and could mistake it for a fresh confirmation.
            self.send(message["from"], "appendReply", ok=False, index=self.last(), round=0)
            return False
        self.become_follower()
        self.emit("resetTimer")
        return True

    def answer(self, message, ok, index):
        self.send(message["from"], "appendReply", ok=ok, index=index, round=message["round"])

    def on_append(self, message):
        if not self.follow(message):
            return
        previous = message["prevIndex"]
        entries = message["entries"]

        # If the follower has compacted the preceding entry, it can't compare terms. It acknowledges its commit index
        # instead, which is safe because committed entries always match the leader's.
        if previous < self.snapshot["index"]:
            return self.answer(message, True, self.commit)

        # The consistency check (§5.3): if the preceding entry has the same term in both logs, they're identical up to
        # that point. Otherwise, ask the leader to retry with the entries after the follower's commit index.
        if self.term_at(previous) != message["prevTerm"]:
            return self.answer(message, False, self.commit)

        # Only write from the first missing or conflicting entry onward. If the follower always truncated its log, a
        # delayed message could remove entries that it has already acknowledged.
        for offset, entry in enumerate(entries):
            if self.term_at(previous + 1 + offset) != entry["term"]:
                self.write(previous + 1 + offset, entries[offset:])
                break
        matched = previous + len(entries)

        # Don't commit past `matched`, because any later entries could be left over from an old leader.
        self.commit_up_to(min(message["commit"], matched))
        self.answer(message, True, matched)

    # ---- Applying committed entries

    def commit_up_to(self, index):
        while self.commit < index:
            self.commit += 1
            self.emit("apply", index=self.commit)
            command = self.entries[self.offset(self.commit)]["command"]
            if command:
                self.apply(command)

    def apply(self, command):
        replaced = None
        revision = self.store.revision()
        if command["type"] == "put":
            revision = self.store.put(command)
            replaced = self.store.get(command["key"], revision - 1)

        # Every member applies the command, but only the one that received the request replies to the client.
        if command["id"] in self.waiting:
            self.waiting.remove(command["id"])
            self.emit("reply", id=command["id"], ok=True, value=replaced, revision=revision)

    def on_watch(self, request):
        self.store.watches.append(request)
        self.store.notify()

    # ---- Snapshots (§7)

    def on_compact(self, _):
        self.save_snapshot(
            {
                "index": self.commit,
                "term": self.term_at(self.commit),
                "members": self.members(self.commit),
                "data": list(self.store.puts),
            }
        )

    def on_snapshot(self, message):
        if not self.follow(message):
            return
        snapshot = message["snapshot"]

        # Only install a snapshot that's ahead of the follower. An older one would roll back its state machine.
        if snapshot["index"] > self.commit:
            self.save_snapshot(snapshot)
            self.commit = snapshot["index"]
            self.store.puts = list(snapshot["data"])
            self.store.notify()
        self.answer(message, True, snapshot["index"])

    def save_snapshot(self, snapshot):
        """Saves a snapshot and discards the entries it covers.

        If the log contains the snapshot's last entry, the later entries must be kept, because a leader may have counted
        them toward a majority. Otherwise the whole log is discarded.
        """
        continues = self.term_at(snapshot["index"]) == snapshot["term"]
        self.entries = self.entries[self.offset(snapshot["index"]) + 1 :] if continues else []
        self.snapshot = snapshot
        self.emit("saveSnapshot", snapshot=snapshot)

    # ---- Linearizable reads (§8)

    def on_get(self, request):
        if self.role != "leader":
            return self.emit("reply", id=request["id"], ok=False)

        # The leader may have been replaced without knowing it, so it checks with a majority before serving the read.
        # Only replies to messages sent after the read arrived prove that it was still the leader. To recognize them, it
        # starts a new round, and followers echo the round number.
        self.round += 1
        self.reads.append(PendingRead(self.round, request))
        self.on_heartbeat(None)

    def knows_all_commits(self):
        # A new leader's commit index may be out of date until it has committed an entry from its own term (§8).
        return self.term_at(self.commit) == self.term

    def answer_reads(self):
        # Serve the reads whose round a majority has confirmed, provided that the leader's commit index is up to date.
        confirmed = self.majority_has(self.round, self.confirmed)
        while self.reads and self.reads[0].round <= confirmed and self.knows_all_commits():
            request = self.reads.pop(0).request
            self.emit("reply", id=request["id"], ok=True, value=self.store.get(request["key"], request.get("revision")))

    # ---- Membership changes (chapter 4 of Ongaro's dissertation)

    def on_change(self, request):
        # The old and new majorities are only guaranteed to overlap if the member lists differ by one member, so the
        # leader rejects a change until the previous one is committed. It must also have committed an entry from its own
        # term, since another member may hold an earlier leader's uncommitted change.
        is_pending = any(
            entry["command"] and entry["command"]["type"] == "change"
            for entry in self.entries[self.offset(self.commit) + 1 :]
        )
        if is_pending or not self.knows_all_commits():
            return self.emit("reply", id=request["id"], ok=False)
        self.on_put(request)


serve(Raft)
