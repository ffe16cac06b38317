// Network.swift: a simulated network that drops, delays, duplicates and reorders messages.
//
// Raft has to stay safe on an unreliable network, even one that's partitioned or only works in one direction (thesis
// 2.1). `Network` decides each message's fate with a seeded random generator, using the probabilities in
// `NetworkConditions`. It doesn't hold any messages: the caller schedules their delivery (SimulatedTransport.swift).
//
//     send over n1 -> n2
//        |  link cut? ------------- dropped
//        |  random loss? ---------- dropped
//        |  random duplicate? ----- a second copy, with its own delay
//        v
//     random delay, sometimes a long one  -->  event queue: "the message arrives at n2"
//
// Messages with different delays overtake each other, so reordering needs no extra code. Cutting a link only affects
// messages sent while it's cut. Those already in flight still arrive.
//
// RULES      Simulation-W1  Under reliable conditions, only cut links lose messages, and every random delay is within
//                           `reliable.delay`. We can only expect a cluster to recover once its network works again
//                           (RandomRunLiveness.swift).
// READ NEXT  SimulatedMember.swift

package import Identifiers
package import RandomGenerator

/// How unreliable the network is. Probabilities are per thousand messages, and delays are in milliseconds.
package struct NetworkConditions: Hashable, Sendable {
    /// The probability that a message is dropped.
    package var dropPerMille: Int
    /// The probability that a message is delivered twice.
    package var duplicatePerMille: Int
    /// The usual delay.
    package var delay: ClosedRange<Int>
    /// The probability that a message takes `lateDelay` instead of the usual delay.
    package var latePerMille: Int
    /// The delay for late messages, which gives later ones time to overtake them.
    package var lateDelay: ClosedRange<Int>

    /// A reliable local network.
    package static let reliable = NetworkConditions(
        dropPerMille: 0, duplicatePerMille: 0, delay: 1...3, latePerMille: 0, lateDelay: 1...1)

    package init(
        dropPerMille: Int, duplicatePerMille: Int, delay: ClosedRange<Int>, latePerMille: Int,
        lateDelay: ClosedRange<Int>
    ) {
        self.dropPerMille = dropPerMille
        self.duplicatePerMille = duplicatePerMille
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
    /// The links that currently drop every message.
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

        let isDuplicated = random.happens(perMille: conditions.duplicatePerMille)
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

    /// Cuts one direction of a connection. The opposite direction is unaffected.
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
