// TraceModel.swift: from the traces of single members to one history of the cluster. START HERE.
//
// Every member writes its own trace, with one line per event. The events are numbered from 1 in each boot, that is, in
// each run of the member's process. This module reads the traces of all members and answers four questions:
//
//     trace files           HistoryLoader         CausalHistory
//     n1.ndjson  ----.                          .-->  Which event came before which?          CausalOrder.swift
//     n2.ndjson  -----+-->  match messages,  ---+-->  What did each member know at a moment?  Cuts.swift
//     n3.ndjson  ----'      order events        |-->  What happened to one request?           RequestPaths.swift
//                                               '-->  Why did an event happen?                Causes.swift
//
// The order never depends on clocks, because the clocks of different machines disagree. It follows from the messages: a
// message is sent before it is received.
//
// Chronicle.swift tells the history one event at a time, and Episodes.swift joins the answers into elections, writes, reads,
// repairs and the lives of keys. Run.swift summarizes the whole run and numbers its episodes.
// `Diagrams` and `Replay` draw these, and search no events themselves.
// `TLAExport` writes the history as a trace that the public TLA+ specification of etcd's Raft can check.
//
// READ NEXT  CausalHistory.swift
