// TraceModel.swift: merging the members' traces into one history of the cluster. START HERE.
//
// Each member writes its own trace, with one line per event, numbered from 1 in each boot (one run of the member's
// process). An election or a write involves several members, so no single trace tells the whole story. This module
// merges the traces and answers four questions:
//
//     trace files           HistoryLoader         CausalHistory
//     n1.ndjson  ----.                          .-->  Which event came before which?          CausalOrder.swift
//     n2.ndjson  -----+-->  match messages,  ---+-->  What did each member know at a moment?  ConsistentCuts.swift
//     n3.ndjson  ----'      order events        |-->  What happened to one request?           RequestEvents.swift
//                                               '-->  Why did an event happen?                Causes.swift
//
// We can't just sort by timestamp, because clocks on different machines disagree. The causal order never depends on
// them. It comes from the messages instead, since a message is always sent before it's received.
//
// A restore starts a new cluster, whose terms and indexes contradict the old one's. So a history only has the events of
// one cluster, by default the latest (ClusterGrouping.swift).
//
// The rest of the module builds on those answers. HistoryCursor.swift walks through the history one event at a time.
// Episodes.swift groups events into episodes: elections, writes, reads, Raft log repairs and key lifetimes.
// EpisodeStep.swift breaks an episode down into steps, and RunSummary.swift summarizes the whole run and numbers its
// episodes.
//
// `Diagrams` and `Replay` draw these results rather than searching the events themselves. `TLAExport` converts the
// history to a trace that can be checked against the public TLA+ specification of etcd's Raft.
//
// READ NEXT  CausalHistory.swift
