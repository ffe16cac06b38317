// Diagrams.swift: drawing diagrams of a cluster's history. START HERE.
//
// It's hard to follow what a cluster did from each member's separate trace of events. This module takes the merged
// traces (a `CausalHistory`) and draws them. Every diagram comes in two forms: text for a terminal, and shapes on a
// canvas, which Graphviz renders as SVG, PNG or PDF.
//
// There are three layouts. The timeline shows a whole run and numbers its episodes, such as an election or a write. A
// step diagram explains one episode, and the event list has a line for every event. Here's what draws each diagram:
//
//     diagram          drawn from        default, --lecture     --details
//     election         ElectionEpisode   VotingSteps            the same, with VotingDetails.swift
//     replication      RepairEpisode     RepairSteps            the same, with RepairDetails.swift
//     write            WriteEpisode      WriteSteps             the same, with Durations.swift
//     read             ReadEpisode       ReadSteps              the same, with Durations.swift
//     mvcc             KeyLives          KeySteps               the same
//     timeline         RunSummary        Timeline               EventList
//
// The directories, in reading order:
//
//     Steps         the five step diagrams and the layout they share
//     Canvas        drawing primitives: boxes, text and arrows
//     Words         the sentences that describe events, messages and requests
//     Timeline      the overview of a whole run
//     EventList     one line per event
//
// READ NEXT  Diagram.swift
