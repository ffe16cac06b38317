// visualizer.swift: the command-line program that draws pictures of a cluster. START HERE.
//
// It reads the traces of real members, or runs a scenario in the simulator, and writes a picture or a merged trace:
//
//     visualizer timeline --from DIRECTORY                      the whole run, from traces or server logs
//     visualizer 3 --from DIRECTORY                             episode 3 of that timeline
//     visualizer election --from DIRECTORY --format svg -o election.svg
//     visualizer replay --from DIRECTORY -o run.html            a page in which you step through it
//     visualizer explain LOG...                                 what happened to any etcd (Explaining.swift)
//     visualizer kubernetes SNAPSHOT                            what Kubernetes did in it (TellingKubernetes.swift)
//     visualizer demo --list                                    the scenarios of the simulator
//     visualizer demo leader-dies                               run one of them and draw it
//     visualizer demo --without-rule persist-vote               what goes wrong without one rule
//     visualizer export --from DIRECTORY --format ndjson        the events of all members, causes before effects
//
// The work is done by other modules. `TraceModel` merges the traces, `Simulation` runs the scenarios, `Diagrams` draws
// the pictures, and `Graphviz` renders them as SVG, PNG or PDF. This program parses the command line and connects them.
//
// READ NEXT  Main.swift
