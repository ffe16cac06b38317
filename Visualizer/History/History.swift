// History.swift: working out what happened in a cluster from its members' traces. START HERE.
//
// Each member writes its own trace, but an election or a write involves several members, so no single trace tells the
// whole story. This module merges the traces and interprets them, and `Drawing` draws the results. We use five nouns:
//
//     run       everything in the traces                                        Run/
//     cluster   a run has one or more, since a restore starts a new one         Clusters/
//     event     one thing that a member recorded, such as granting a vote       Loading/, Order/, Members/, Events/
//     episode   one election, write, read or log repair (Episode.swift)         Elections/, Writes/, Reads/, Logs/
//     step      one numbered item in an episode's diagram (EpisodeStep.swift)
//
// Keys/ has the values of the keys over time, Requests/ has what writes and reads share, and Code/ finds the server's
// function behind a step. To follow one event to its diagram, read these files in order:
//
//     a vote    `receiveVoteRequest` in Raft/Elections.swift emits `VoteDecided`, and EventMeaning.swift classifies it.
//               ElectionStages.swift merges it with the other votes into a stage (a term that only Elections/ uses),
//               ElectionEpisode.swift groups that with its cause, and CampaignSteps.swift makes the vote a step. In
//               `Drawing`, Captions.swift words it, SequenceLayout.swift places it and StepText.swift prints it
//     a put     WriteEvents.swift finds its events, WriteEpisode.swift its outcome, and WriteSteps.swift its steps
//
// We can't merge traces by timestamp, because clocks on different machines disagree. The order comes from the messages
// instead, since a message is always sent before it's received. The result is a `CausalHistory`, which has the events
// of one cluster, by default the latest.
//
// READ NEXT  CausalHistory.swift
