// KubernetesStory.swift: what Kubernetes did in etcd, with one sentence for each revision. START HERE.
//
// `kubectl create deployment` writes one key. All that follows is done by programs that watch etcd through the API
// server, and answer a write with a write. etcd keeps these writes until the next compaction, so the story can be read
// from any snapshot, or from a running member:
//
//     KeyHistory --> Write --> Writers.swift: who?     --> Story --+--> StoryText.swift
//                              Triggers.swift: why?          ^     +--> StoryPicture.swift --> StoryPage.swift
//                              Sentences.swift: what?        |
//     traces of our members --> Conflicts.swift -------------'
//
// RULES    What was written is recorded. Who wrote is recorded, inferred or unknown, and each form of the story says
//          which. Why is always inferred.
// READ NEXT  KeyHistory.swift
// SHOWN BY   Tests/Processes/Visualizer/test_kubernetes_story.py, Tutorials/lessons/inside-kubernetes.md
