// Apply.swift: how every member of a cluster ends up with the same data. START HERE.
//
// Raft gives every member the same log entries in the same order, each holding one command. If applying a command is
// deterministic, the members end up with the same data too. This is a replicated state machine (Raft paper, section 2).
// So only `StateMachine.apply` changes what clients can read, and its result depends only on the command and the
// current data, never on a clock, the configuration or a waiting client. (See `apply` for the fine print.)
//
//                command             applied by       result
//     entry 41   put a               `Store`          revision 7
//     entry 42   (no data)           -                nothing: this is the no-op that starts a leader's term
//     entry 43   add member 3        `Membership`     a new member list, then Raft changes its configuration
//     entry 44   put b, lease 9      `Store`          rejected on every member, because lease 9 doesn't exist
//     entry 45   (unknown command)   -                this member stops
//
// The state has five parts, which don't depend on each other. The keys (MVCC), Membership and Auth are modules of their
// own, while Leases.swift and Alarms.swift are small enough to live here. Each restores its own state and applies its
// own requests. They all write to one database, the backend, which commits the changes of many entries as an atomic
// batch.
//
// IN ETCD    server/etcdserver/apply: the applier. etcd calls the database's applied index the consistent index.
// READ NEXT  StateMachine.swift
