// Raft.swift: your Raft implementation. For now, it requests votes on a timeout and ignores everything else.

/// Every `start` input creates a new instance. Keep all your state here.
struct Raft {
    var effects: [Effect] = []
    var role = Role.follower
    var term = 0
    let id: Int
    let members: [Int]

    init(_ start: Start) {
        id = start.id
        members = start.members
    }

    mutating func step(_ input: Input) {
        if case .timeout = input {
            role = .candidate
            term += 1
            for member in members where member != id {
                effects.append(.send(.vote(lastIndex: 0, lastTerm: 0), to: member, term: term))
            }
        }
        // Your code goes here.
    }
}
