// Diagrams.swift: pictures of a cluster's history. START HERE.
//
// A picture is drawn from a `CausalHistory`, the merged traces of all members. It always has two forms: shapes on a
// canvas, which Graphviz turns into SVG, PNG or PDF, and lines of text for a terminal.
//
//                      episode           no option, --lecture   --details
//     election         ElectionEpisode   VotingSteps            the same, with VotingDetails.swift
//     replication      RepairEpisode     RepairSteps            the same, with RepairDetails.swift
//     write            WriteEpisode      WriteSteps             the same, with Durations.swift
//     read             ReadEpisode       ReadSteps              the same, with Durations.swift
//     mvcc             KeyLives          KeySteps               the same
//     timeline         RunSummary        Timeline               EventList
//
// There are three layouts. The timeline shows a whole run and numbers its episodes, a step diagram explains one episode, and
// the event list has a line for every event. The directories, in reading order:
//
//     Steps         the form that the pictures of episodes share, and the five that fill it in
//     Canvas        the drawing kit
//     Words         a sentence for each event, message and request
//     Timeline      the whole run
//     EventList     one line for each event
//
// READ NEXT  Picture.swift
