// visualizer.swift: the command-line tool that draws diagrams of what a cluster did. START HERE.
//
// It's hard to follow a cluster by reading each member's events separately. This tool reads traces from real members,
// or runs a scenario in the simulator, and produces a diagram or a merged trace:
//
//     visualizer timeline DIRECTORY                        the whole run, from traces or server logs
//     visualizer 3 DIRECTORY                               episode 3 of that timeline, such as an election
//     visualizer election DIRECTORY --format svg -o election.svg
//     visualizer replay DIRECTORY -o run.html              a web page for stepping through the run
//     visualizer mvcc KEY SNAPSHOT                         a key's history in any etcd (SourceRouting.swift)
//     visualizer explain LOG...                            diagnose any etcd cluster (ExplainCommand.swift)
//     visualizer kubernetes SNAPSHOT                       what Kubernetes did in etcd (KubernetesCommand.swift)
//     visualizer demo --list                               list the simulator's scenarios
//     visualizer demo leader-dies                          run a scenario and draw it
//     visualizer demo --without-rule persist-vote          what goes wrong if one rule is turned off
//     visualizer export DIRECTORY --format ndjson          all members' events, causes before effects
//
// This module only connects the modules that do the work. `History` merges the traces,
// `Simulator` runs the scenarios, `Drawing` draws the diagrams, and `Graphviz` renders them as SVG, PNG or PDF.
//
// READ NEXT  Main.swift
