// Drawing.swift: drawing diagrams of a cluster's history. START HERE.
//
// It's hard to follow what a cluster did from each member's separate trace of events. This module takes the merged
// traces (a `CausalHistory`) and draws them. Every diagram comes in two forms: text for a terminal, and shapes on a
// canvas, which Graphviz renders as SVG, PNG or PDF.
//
// The timeline shows a whole run and numbers its episodes, such as an election or a write. The MVCC diagram shows
// the keys' histories, and the others explain one episode each. Here's what draws them:
//
//     diagram                 drawn from        default          --lecture         --details
//     election, write, read   StepList          SequenceLayout   SpaceTimeSlide    SequenceLayout and Waterfall.swift
//     replication             RepairEpisode     LogFigure        LogFigure         LogFigure
//     ...from files           StoredLogs        StoredLogFigure                    StoredLogFigure
//     mvcc                    KeyspaceHistory   MVCCFigure       MVCCFigure        MVCCFigure
//     ...from files           StoredKeyspace    MVCCFigure       MVCCFigure        MVCCFigure
//     timeline                RunSummary        Timeline                           EventList
//
// The directories, in reading order:
//
//     Sequence      an election, write or read as a sequence diagram with numbered steps
//     SpaceTime     the same steps with time running to the right
//     Logs          the members' logs side by side
//     Keys          the MVCC diagram, a table of keys and revisions
//     Code          from a step to the server's function that decided it (`--code`)
//     Canvas        drawing primitives: boxes, text and arrows
//     Words         the headlines and captions, and the sentences that describe events, messages and requests
//     Timeline      the overview of a whole run
//     EventList     one line per event
//     StorageMap    the contents of a WAL and a database (a module of its own, since only it reads those files)
//
// READ NEXT  Diagram.swift
