"""raft.py: your Raft implementation. For now, it requests votes on a timeout and ignores everything else."""

from lines import serve


class Raft:
    def __init__(self, start, emit):
        """Every `start` input creates a new instance. Keep all your state on `self`."""
        self.emit = emit
        self.id = start["id"]
        self.members = start["members"]
        self.role = "follower"
        self.term = 0

    def step(self, message):
        if message["type"] == "timeout":
            self.role = "candidate"
            self.term += 1
            for member in self.members:
                if member != self.id:
                    self.emit("vote", to=member, term=self.term, lastIndex=0, lastTerm=0)
        # Your code goes here.


serve(Raft)
