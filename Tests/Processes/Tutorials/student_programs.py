"""student_programs.py: variants of the course's Python solution, for testing the examiner.

A variant has a bug, lacks a feature, or uses a different but correct design. It's written as a flat list of pairs: a
snippet of solutions/raft.py, without its comments, followed by its replacement.
"""


def storing_members(after_write, after_snapshot):
    """Returns changes that cache the member list in a variable, which the given statements update."""
    return (
        "        self.votes = set()\n",
        "        self.votes, self.stored = set(), self.members(self.last())\n",
        "    def members(self, index=None):\n",
        "    def members(self, index=None):\n        if index is None:\n            return self.stored\n",
        '        self.emit("write", index=index, entries=entries)\n',
        '        self.emit("write", index=index, entries=entries)\n'
        '        changes = [entry["command"]["members"] for entry in entries '
        f'if "members" in (entry["command"] or ())]\n        {after_write}\n',
        "        self.snapshot = snapshot\n",
        f"        self.snapshot = snapshot\n        {after_snapshot}\n",
    )


def with_variable(name, value):
    """Returns a change that adds an instance variable to the solution's constructor."""
    return "        self.round = 0\n", f"        self.{name} = {value}\n        self.round = 0\n"


#: For `storing_members`: the correct way to update the cache, by recomputing it from the log.
FROM_THE_LOG = "self.stored = self.members(self.last())"
#: The solution's election restriction: a candidate's log must be at least as up to date as the voter's.
UP_TO_DATE = '(request["lastTerm"], request["lastIndex"]) >= (self.term_at(self.last()), self.last())'
#: The solution's check that keeps a non-member from campaigning.
MAY_CAMPAIGN = "        if self.id not in self.members():\n"

# For each bug: the stage that must catch it, the rule the examiner must report, and the changes.
MISTAKES = {
    "votes for every candidate": (1, "Raft-E2", ' and self.vote in (0, request["from"])', ""),
    "counts a vote twice": (
        1,
        "Simulation-C5",
        'self.votes.add(reply["from"])\n            if len(self.votes & set(self.members()))',
        "self.votes.add(-len(self.votes))\n            if len(self.votes)",
    ),
    "counts votes of earlier terms": (
        1,
        "Simulation-C5",
        'reply["term"] == self.term and reply["granted"]',
        'reply["granted"]',
    ),
    "does not reset the timer": (
        1,
        "Course-T3",
        'self.become_follower()\n        self.emit("resetTimer")',
        "self.become_follower()",
    ),
    "follows an old leader": (1, "Course-R1", 'if message["term"] < self.term:', "if False:"),
    "commits without a majority": (
        2,
        "Simulation-C4",
        "reached[(len(reached) - 1) // 2]",
        "reached[(len(reached) + 1) // 2]",
    ),
    "counts entries that it has only sent": (
        2,
        "Simulation-C4",
        'max(self.match.get(member, 0), reply["index"])',
        "self.last()",
    ),
    "replies before the commit": (
        2,
        "Simulation-K2",
        'self.waiting.add(request["id"])',
        'self.emit("reply", id=request["id"], ok=True)',
    ),
    "truncates for a late append": (
        2,
        "Course-R3",
        "        for offset, entry in enumerate(entries):\n",
        "        self.write(previous + 1, entries)\n        for offset, entry in []:\n",
    ),
    "writes at the wrong index": (
        2,
        "Raft-L2",
        'self.emit("write", index=index,',
        'self.emit("write", index=index - 1,',
    ),
    "applies what is not committed": (2, "Course-R2", 'min(message["commit"], matched)', "matched"),
    "answers every reply with an append": (
        2,
        "Course-T2",
        "if self.next[member] != old_next and self.next[member] <= self.last():",
        "if True:",
    ),
    "forgets its term in a restart": (3, "Raft-E1", 'self.term = start["term"]', "self.term = 0"),
    "does not save its vote": (3, "Raft-D2", 'self.save(self.term, request["from"])', 'self.vote = request["from"]'),
    "forgets its vote in a restart": (3, "Raft-E2", 'self.vote = start["vote"]', "self.vote = 0"),
    "does not compare prevTerm": (
        4,
        "Raft-R2",
        'if self.term_at(previous) != message["prevTerm"]:',
        "if previous > self.last():",
    ),
    "votes for the longer log": (4, "Raft-R4", UP_TO_DATE, 'request["lastIndex"] >= self.last()'),
    "commits entries of earlier terms": (4, "Raft-R3", "if self.term_at(index) == self.term:", "if True:"),
    "commits beyond the entries that match": (
        4,
        "Raft-R5",
        'min(message["commit"], matched)',
        'min(message["commit"], self.last())',
    ),
    "counts replies of earlier terms": (4, "Simulation-C4", ' or reply["term"] != self.term or', " or"),
    "never goes back after a rejection": (4, "Simulation-C6", 'min(old_next, reply["index"] + 1))', "old_next)"),
    "acknowledges its whole log": (
        4,
        "Raft-P2",
        "self.answer(message, True, matched)",
        "self.answer(message, True, self.last())",
    ),
    "refuses waiting puts when it steps down": (
        4,
        "Course-K1",
        "ok=False)\n        self.reads = []\n\n",
        "ok=False)\n        self.reads = []\n        while self.waiting:\n"
        '            self.emit("reply", id=self.waiting.pop(), ok=False)\n',
    ),
    "restores an old snapshot": (5, "Raft-L4", 'if snapshot["index"] > self.commit:', "if True:"),
    "restarts without the data of its snapshot": (5, "Simulation-K3", 'list(self.snapshot["data"])', "[]"),
    "reads without asking a majority": (
        6,
        "Simulation-K5",
        "self.reads.append(PendingRead(self.round, request))",
        "self.reads.append(PendingRead(0, request))\n        self.answer_reads()",
    ),
    "reads before its first commit": (
        6,
        "Simulation-K5",
        " <= confirmed and self.knows_all_commits():",
        " <= confirmed:",
    ),
    "reads with an old confirmation": (6, "Course-R5", "self.round += 1", "self.round = 1"),
    "changes two members at once": (7, "Raft-C2", "if is_pending or not", "if not"),
    "watches miss what a snapshot brings": (
        8,
        "Simulation-K4",
        'list(snapshot["data"])\n            self.store.notify()',
        'list(snapshot["data"])\n            for watch in self.store.watches:\n'
        '                watch["revision"] = max(watch["revision"], self.store.revision() + 1)',
    ),
    "resets the timer at any request": (
        1,
        "Course-T3",
        "        is_free = ",
        '        self.emit("resetTimer")\n        is_free = ',
    ),
    "does not reset the timer for its vote": (
        1,
        "Course-T3",
        '"from"])\n            self.emit("resetTimer")',
        '"from"])',
    ),
    "ignores the term of a reply": (
        1,
        "Course-R4",
        "0) > self.term:",
        '0) > self.term and "Reply" not in message["type"]:',
    ),
    "ignores the term of a refused vote": (
        1,
        "Course-R4",
        "0) > self.term:",
        '0) > self.term and message["type"] != "voteReply":',
    ),
    "stays a candidate under a leader": (
        1,
        "Raft-E3",
        '        self.become_follower()\n        self.emit("resetTimer")',
        '        self.emit("resetTimer")',
    ),
    "keeps the votes of its last campaign": (
        1,
        "Simulation-C5",
        "self.votes = {self.id}",
        "self.votes |= {self.id}",
    ),
    "does not save a higher term": (
        3,
        "Raft-D2",
        'self.save(message["term"], 0)',
        'self.term, self.vote = message["term"], 0',
    ),
    "keeps match from its last term": (
        4,
        "Simulation-C4",
        "self.match = {}\n        self.confirmed = {}\n        self.propose",
        "self.confirmed = {}\n        self.propose",
    ),
    "keeps conflicting entries": (
        4,
        "Raft-R5",
        'if self.term_at(previous + 1 + offset) != entry["term"]:',
        "if previous + 1 + offset > self.last():",
    ),
    "does not reset the timer for a snapshot": (
        5,
        "Course-T3",
        '        self.emit("resetTimer")\n        return True',
        '        if message["type"] == "append":\n            self.emit("resetTimer")\n        return True',
    ),
    "restores a snapshot older than its state": (
        5,
        "Raft-L4",
        'snapshot["index"] > self.commit:',
        'snapshot["index"] > self.snapshot["index"]:',
    ),
    "takes only the data of an old snapshot": (
        5,
        "Simulation-K3",
        '        self.answer(message, True, snapshot["index"])',
        '        self.store.puts = list(snapshot["data"])\n        self.answer(message, True, snapshot["index"])',
    ),
    "keeps a conflicting log after a snapshot": (5, "Raft-E3", " if continues else []", ""),
    "drops its log for every snapshot": (
        5,
        "Raft-E3",
        "            self.save_snapshot(snapshot)\n",
        "            self.save_snapshot(snapshot)\n            self.entries = []\n",
    ),
    "ignores the data of a snapshot": (
        5,
        "Simulation-K3",
        'puts = list(snapshot["data"])',
        "puts = self.store.puts",
    ),
    "counts an earlier round": (
        6,
        "Course-R5",
        'self.confirmed.get(member, 0), reply["round"])',
        "self.confirmed.get(member, 0), self.round)",
    ),
    "copies the round into a rejection": (
        6,
        "Course-R5",
        "index=self.last(), round=0)",
        'index=self.last(), round=message["round"])',
    ),
    "changes before its first commit": (
        7,
        "Raft-C2",
        "if is_pending or not self.knows_all_commits():",
        "if is_pending:",
    ),
    "counts itself after its removal": (
        7,
        "Simulation-C4",
        "for member in self.members())\n        return reached",
        "for member in {self.id, *self.members()})\n        return reached",
    ),
    "puts uncommitted members in a snapshot": (
        7,
        "Raft-C1",
        '"members": self.members(self.commit),',
        '"members": self.members(),',
    ),
    "counts the votes of strangers": (
        7,
        "Simulation-C5",
        "        if self.id not in self.members():\n            return\n",
        "",
        "self.votes & set(self.members())",
        "self.votes",
    ),
    "stays leader after its removal": (
        7,
        "Simulation-C6",
        "if self.id not in self.members() and self.id not in self.members(self.commit):",
        "if False:",
    ),
    "knows only the last put of all clients": (9, "Simulation-K3", "put in self.puts:", "put in self.puts[-1:]:"),
    "forgets the clients in a snapshot": (
        9,
        "Simulation-K7",
        '"data": list(self.store.puts)',
        '"data": [put[:2] for put in self.store.puts]',
    ),
    "looks for copies only before it appends": (
        9,
        "Simulation-K7",
        "put in self.puts:",
        'put in self.puts and command["known"]:',
        "        self.waiting.add(",
        '        request["known"] = any(put[1] == request.get("value") for put in self.store.puts)\n'
        "        self.waiting.add(",
    ),
    # These bugs stay hidden as long as more than a bare majority is up.
    "needs one vote too many": (1, "Course-T4", "> len(self.members()) // 2:", "> (len(self.members()) + 1) // 2:"),
    "commits only what all have": (2, "Course-T4", "reached[(len(reached) - 1) // 2]", "reached[0]"),
    "does not count its own copy": (
        2,
        "Course-T4",
        "self.majority_has(self.last(), self.match)",
        "self.majority_has(0, self.match)",
    ),
    "wants both term and index as high": (
        4,
        "Course-T4",
        UP_TO_DATE,
        'request["lastTerm"] >= self.term_at(self.last()) and request["lastIndex"] >= self.last()',
    ),
    "does not confirm its own read": (
        6,
        "Course-T4",
        "self.majority_has(self.round, self.confirmed)",
        "self.majority_has(0, self.confirmed)",
    ),
    # These bugs leave stale state in memory, so a restart hides them.
    "relies on the first commit of its last term": (
        6,
        "Simulation-K5",
        *with_variable("has_committed", False),
        " <= confirmed and self.knows_all_commits():",
        " <= confirmed and self.has_committed:",
        "            self.commit_up_to(index)\n",
        "            self.commit_up_to(index)\n            self.has_committed = True\n",
    ),
    "waits for a change that was replaced": (
        7,
        "Simulation-C6",
        *with_variable("changing", None),
        "if is_pending or not",
        "if self.changing or is_pending or not",
        "        self.on_put(request)\n",
        '        self.changing = self.role == "leader" and request["id"]\n        self.on_put(request)\n',
        '        if command["id"] in',
        '        if command["id"] == self.changing:\n            self.changing = None\n        if command["id"] in',
    ),
    "does not undo a change": (
        7,
        "Course-T4",
        *storing_members("self.stored = changes[-1] if changes else self.stored", FROM_THE_LOG),
    ),
    "undoes all changes since its snapshot": (
        7,
        "Simulation-C5",
        *storing_members(
            'self.stored = changes[-1] if changes else self.snapshot["members"] '
            "if self.stored != self.members(self.last()) else self.stored",
            FROM_THE_LOG,
        ),
    ),
    "ignores the members of a snapshot": (7, "Simulation-C5", *storing_members(FROM_THE_LOG, "")),
    "never campaigns after a removal": (
        7,
        "Course-T4",
        *with_variable("was_removed", False),
        MAY_CAMPAIGN,
        "        if self.id not in self.members() or self.was_removed:\n",
        "            self.become_follower()\n\n",
        "            self.become_follower()\n            self.was_removed = True\n\n",
    ),
    # In these bugs, a snapshot shares the store's list instead of copying it.
    "shares its data with a snapshot that it takes": (
        5,
        "Course-R7",
        '"data": list(self.store.puts)',
        '"data": self.store.puts',
    ),
    "shares its data with the snapshot on its disk": (
        5,
        "Course-R7",
        'list(self.snapshot["data"])',
        'self.snapshot["data"]',
    ),
    "shares its data with a snapshot that it gets": (
        5,
        "Course-R7",
        'puts = list(snapshot["data"])',
        'puts = snapshot["data"]',
    ),
    "sends its newest data as an old snapshot": (
        5,
        "Course-R7",
        "snapshot=self.snapshot, round",
        'snapshot={**self.snapshot, "data": self.store.puts}, round',
    ),
    # These bugs only show after a membership change.
    "never campaigns as a new member": (
        7,
        "Course-T4",
        *with_variable("is_member", "self.id in self.members()"),
        MAY_CAMPAIGN,
        "        if self.id not in self.members() or not self.is_member:\n",
    ),
    "does not vote before it is a member": (
        7,
        "Course-T4",
        "        is_free = ",
        "        is_free = self.id in self.members() and ",
    ),
    "votes only for members that it knows": (
        7,
        "Course-T4",
        "        is_free = ",
        '        is_free = request["from"] in self.members() and ',
    ),
    "never needs fewer votes than at its start": (
        7,
        "Course-T4",
        *with_variable("size", "len(self.members())"),
        "> len(self.members()) // 2:",
        "> max(self.size, len(self.members())) // 2:",
    ),
}


def ignoring(*inputs):
    """Returns a change that makes the solution ignore inputs of these types."""
    return (
        "    def step(self, message):\n",
        f'    def step(self, message):\n        if message["type"] in {inputs}:\n            return\n',
    )


# For each missing feature: the first stage that must fail, and the change that removes the feature.
REMOVALS = {
    "without elections": (1, *ignoring("timeout")),
    "without puts": (2, *ignoring("put")),
    "without a disk": (3, '        self.emit("save", term=term, vote=vote)\n', ""),
    "without repairs": (
        4,
        'if self.term_at(previous + 1 + offset) != entry["term"]:',
        "if previous + 1 + offset > self.last():",
    ),
    "without compaction": (5, *ignoring("compact")),
    "without received snapshots": (5, *ignoring("snapshot")),
    "without gets": (6, *ignoring("get")),
    "without changes": (7, *ignoring("change")),
    "refusing all changes": (7, "if is_pending or not", "if True or not"),
    "without watches": (8, *ignoring("watch")),
    "without old revisions": (8, 'request["key"], request.get("revision"))', 'request["key"])'),
    "without clients": (9, '"client" in command and', "False and"),
}

#: Replaces the `def` line of `on_timeout` to add a pre-vote round. The original body becomes `campaign`.
PRE_VOTE = """
    def on_timeout(self, _):
        self.role, self.asked = "follower", {self.id}
        for member in self.others():
            self.emit("preVote", to=member, term=self.term + 1, \
lastIndex=self.last(), lastTerm=self.term_at(self.last()))

    def on_preVote(self, request):
        granted = request["term"] > self.term and \
(request["lastTerm"], request["lastIndex"]) >= (self.term_at(self.last()), self.last())
        self.emit("preVoteReply", to=request["from"], term=request["term"] if granted else self.term, granted=granted)

    def on_preVoteReply(self, reply):
        if reply["granted"] and reply["term"] == self.term + 1 and self.role == "follower":
            self.asked.add(reply["from"])
            if len(self.asked & set(self.members())) > len(self.members()) // 2:
                self.campaign()

    def campaign(self):
"""

# A program that has only what the first three stages ask for: no election restriction, no-op entry, log repair or
# current-term commit rule. It would fail if those stages ever produced conflicting logs.
BEGINNER = (
    UP_TO_DATE,
    "True",
    "        self.propose(None)\n",
    "        self.next = {member: self.last() + 1 for member in self.others()}\n        self.on_heartbeat(None)\n",
    'if self.term_at(previous) != message["prevTerm"]:',
    "if previous > self.last():",
    'min(old_next, reply["index"] + 1))',
    "old_next)",
    'if self.term_at(previous + 1 + offset) != entry["term"]:',
    "if previous + 1 + offset > self.last():",
    "if self.term_at(index) == self.term:",
    "if True:",
)

#: Leader stickiness: ignore candidates until the election timer fires. `led_in` is the term in which the member last
#: heard from a leader.
STICKY = """    def step(self, message):
        if message["type"] == "timeout":
            self.led_in = None
        if message["type"] in ("vote", "preVote") and (self.role == "leader" or self.led_in == self.term):
            return
"""

# Correct programs, which no stage may reject.
DESIGNS = {
    "truncates, then appends": (
        "                self.write(previous + 1 + offset, entries[offset:])\n",
        "                self.write(previous + 1 + offset, [])\n"
        "                self.write(previous + 1 + offset, entries[offset:])\n",
    ),
    "drops a conflict when it rejects": (
        "            return self.answer(message, False,",
        "            if previous <= self.last():\n                self.write(previous, [])\n"
        "            return self.answer(message, False,",
    ),
    "asks for pre-votes": (
        "    def on_timeout(self, _):\n",
        PRE_VOTE,
        "0) > self.term:",
        '0) > self.term and message["type"] != "preVote" and not '
        '(message["type"] == "preVoteReply" and message["granted"]):',
        "        self.votes = set()\n",
        "        self.votes, self.asked = set(), set()\n",
    ),
    "sends before it writes": (
        '        self.write(self.last() + 1, [{"term": self.term, "command": command}])\n'
        "        self.on_heartbeat(None)\n",
        '        self.entries.append({"term": self.term, "command": command})\n        self.on_heartbeat(None)\n'
        '        self.emit("write", index=self.last(), entries=self.entries[-1:])\n',
    ),
    "uses a change when it applies it": (
        "self.entries if index is None else self.entries[: self.offset(index) + 1]",
        "self.entries[: self.offset(self.commit if index is None else index) + 1]",
        'self.emit("save", term=term, vote=vote)',
        'self.emit("save", term=term, vote=vote, commit=self.commit)',
        "                self.apply(command)\n",
        "                self.apply(command)\n                self.save(self.term, self.vote)\n",
        "        self.reads = []\n\n    def step",
        '        self.reads = []\n        self.commit_up_to(start.get("commit", 0))\n\n    def step',
        "            self.become_follower()\n\n",
        "            self.on_heartbeat(None)\n            self.become_follower()\n\n",
    ),
    "sends only at heartbeats": (
        "command}])\n        self.on_heartbeat(None)",
        "command}])",
        "BATCH = 2",
        "BATCH = 50",
    ),
    "reads through the log": (
        "        self.round += 1\n",
        "        return self.on_put(request)\n",
        '        if command["id"] in',
        '        if command["type"] == "get":\n'
        '            replaced = self.store.get(command["key"], command.get("revision"))\n        if command["id"] in',
    ),
    "resets the timer in each new term": (
        'self.save(message["term"], 0)',
        'self.save(message["term"], 0)\n            self.emit("resetTimer")',
    ),
    "goes back one entry at a time": ('min(old_next, reply["index"] + 1))', "old_next - 1)", "BATCH = 2", "BATCH = 1"),
    "stores its members": storing_members(FROM_THE_LOG, FROM_THE_LOG),
    "ignores candidates while it has a leader": (
        *with_variable("led_in", None),
        "    def step(self, message):\n",
        STICKY,
        '        self.emit("resetTimer")\n        return True',
        '        self.emit("resetTimer")\n        self.led_in = self.term\n        return True',
    ),
    "sends a new snapshot each time": (
        "snapshot=self.snapshot, round",
        'snapshot={"index": self.commit, "term": self.term_at(self.commit), '
        '"members": self.members(self.commit), "data": self.store.puts}, round',
    ),
}
