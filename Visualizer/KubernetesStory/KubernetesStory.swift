// KubernetesStory.swift: what Kubernetes did in etcd, with one sentence for each revision. START HERE.
//
// `kubectl create deployment` writes just one key. The rest is done by the controllers, the scheduler and the kubelets,
// which watch etcd through the API server and react to each other's writes with writes of their own. etcd keeps that
// history until it's compacted, so we can reconstruct the chain from any snapshot or from a running member.
//
// For each write, we work out who made it, why, and what it changed. The resulting story can be shown as text, a
// diagram or a web page. A write rejected by a conflict leaves no revision, so we find it in our members' traces:
//
//     KeyHistory --> Write --> WriterInference.swift: who? --> Story --+--> StoryText.swift
//                              Triggers.swift: why?              ^     +--> StoryDiagram.swift --> StoryPage.swift
//                              WriteDescriptions.swift: what?    |
//     traces of our members --> WriteConflict.swift -------------'
//
// RULES    Keep facts and guesses apart. What was written is always recorded. The writer may be recorded, inferred or
//          unknown, and every output format says which. The reason for a write is always inferred.
// READ NEXT  KeyHistory.swift
// SHOWN BY   Tests/Processes/Visualizer/test_kubernetes_story.py, Tutorials/visualizer/kubernetes.md
