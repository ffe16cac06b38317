// Network.swift: what can happen to a message between two members.
//
// Raft must be safe on a network that loses, delays, reorders and repeats messages, that is partitioned, or that works
// in only one direction (thesis 2.1). This network does all of that. Its conditions say how often, and each decision
// comes from its random generator:
//
//     send(m, n1 -> n2)
//        |  link cut?  ------------ lost
//        |  random loss? ---------- lost
//        |  random repetition? ---- a second copy, with its own delay
//        v
//     random delay, sometimes a long one  -->  event queue: "m arrives at n2"
//
// Two messages with different delays can overtake each other, so reordering needs no code of its own.
//
// A CUT LINK loses the messages that are sent while it is cut. Messages that are already in flight still arrive.
//
// RULES    Simulation-W1  under reliable conditions, no message is lost unless its link is cut, and every delay is in
//              `reliable.delay`. A cluster can be expected to recover only when the network works again
//              (RandomFaults.swift).
// READ NEXT  SimulatedMember.swift

package import Identifiers
package import RandomGenerator

/// The network conditions. Probabilities are per thousand messages, delays in milliseconds.
package struct NetworkConditions: Hashable, Sendable {
    /// How many messages are lost.
    package var dropPerMille: Int
    /// How many messages arrive twice.
    package var doublePerMille: Int
    /// The usual delay.
    package var delay: ClosedRange<Int>
    /// How many messages are late, so that later ones overtake them.
    package var latePerMille: Int
    /// The delay of late messages.
    package var lateDelay: ClosedRange<Int>

    /// A reliable local network.
    package static let reliable = NetworkConditions(
        dropPerMille: 0, doublePerMille: 0, delay: 1...3, latePerMille: 0, lateDelay: 1...1)

    package init(
        dropPerMille: Int, doublePerMille: Int, delay: ClosedRange<Int>, latePerMille: Int,
        lateDelay: ClosedRange<Int>
    ) {
        self.dropPerMille = dropPerMille
        self.doublePerMille = doublePerMille
        self.delay = delay
        self.latePerMille = latePerMille
        self.lateDelay = lateDelay
    }
}

/// One direction of the connection between two members.
package struct Link: Hashable, Sendable {
    package var from: MemberID
    package var to: MemberID

    package init(from: MemberID, to: MemberID) {
        self.from = from
        self.to = to
    }
}

/// Decides what happens to each message.
package struct Network: Sendable {
    package var conditions: NetworkConditions
    /// The links that are cut.
    package private(set) var cutLinks: Set<Link> = []
    /// Extra milliseconds for every message to or from a member.
    package internal(set) var extraDelays: [MemberID: Int] = [:]
    private var random: RandomGenerator

    package init(conditions: NetworkConditions, random: RandomGenerator) {
        self.conditions = conditions
        self.random = random
    }

    /// Returns the delay of each copy of a message that arrives: usually one, and none if the message is lost.
    package mutating func send(over link: Link) -> [Int] {
        if cutLinks.contains(link) || random.happens(perMille: conditions.dropPerMille) { return [] }

        let isDuplicated = random.happens(perMille: conditions.doublePerMille)
        let extraDelay = extraDelays[link.from, default: 0] + extraDelays[link.to, default: 0]
        let firstDelay = drawDelay() + extraDelay
        return isDuplicated ? [firstDelay, drawDelay() + extraDelay] : [firstDelay]
    }

    private mutating func drawDelay() -> Int {
        let isLate = random.happens(perMille: conditions.latePerMille)
        return random.roll(isLate ? conditions.lateDelay : conditions.delay)
    }

    func isCut(from sender: MemberID, to receiver: MemberID) -> Bool {
        cutLinks.contains(Link(from: sender, to: receiver))
    }

    package mutating func cut(_ link: Link) { cutLinks.insert(link) }

    package mutating func restore(_ link: Link) { cutLinks.remove(link) }

    /// Cuts all links between members of different groups, and restores all others.
    package mutating func partition(_ groups: [[MemberID]]) {
        cutLinks.removeAll()
        for (index, group) in groups.enumerated() {
            for other in groups[(index + 1)...].joined() {
                for member in group {
                    cutLinks.insert(Link(from: member, to: other))
                    cutLinks.insert(Link(from: other, to: member))
                }
            }
        }
    }

    /// Restores all links.
    package mutating func heal() { cutLinks.removeAll() }
}
