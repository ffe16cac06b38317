// FaultCaptions.swift: the sentences that describe faults, recoveries and role changes.
//
// A run is a sequence of cluster states. A `StateChange` is what happened between two of them: a crash, a partition, a
// recovery, a new leader. An `Obstacle` is a lasting condition that keeps a member from receiving or storing log
// entries. This file describes both, for step captions (Captions.swift) and headlines.
//
// Some faults are injected on purpose, so we know exactly what they were. Others are only inferred from their symptoms,
// and their sentences stick to what was observed. "Stalled" doesn't say whether a signal, a hypervisor or swapping
// stopped the process, because the traces don't either.
//
// READ NEXT  MessageFormatter.swift

import History
import Identifiers

extension CaptionFormatter {
    /// Says what changed, as in "The leader n1 crashed."
    func sentence(about change: StateChange) -> String {
        let name = names[change.member]
        let subject = change.affectsLeader ? "The leader \(name)" : name
        return switch change.kind {
        // Membership, and the member's process.
        case .added: "\(name) was added."
        case .promoted: "\(name) became a voting member."
        case .removed: "\(name) was removed."
        case .started: "\(name) started."
        case .crashed: "\(subject) crashed."
        case .stopped: "\(subject) stopped."
        case .restarted: "\(name) restarted."
        case .paused: "\(subject) was paused."
        case .resumed: "\(name) resumed."
        case .becameUnknown: "\(name)'s trace breaks off."
        case .becameKnown: "\(name)'s trace continues."

        // Faults inferred from their symptoms.
        case .impaired(.stalled): "\(subject) stalled."
        case .impaired(.waitingForDisk): "\(subject) began a long wait for its disk."
        case .impaired(.notApplying): "\(subject) stopped applying entries."
        case .impaired(.silent): sentence(aboutSilenceOf: subject, change)
        case .impaired(.unanswered): "\(subject) stopped getting replies."
        case .recovered(.stalled): "\(name) ran again."
        case .recovered(.waitingForDisk): "\(name)'s disk finished its write."
        case .recovered(.notApplying): "\(name) applied entries again."
        case .recovered(.silent), .recovered(.unanswered): "\(name) was back in contact."

        // Leadership.
        case .won(let term): "\(name) won the election for term \(term)."
        case .leads(let term): "\(name) was leader in term \(term)."
        case .steppedDown: "\(name) stepped down."

        // Disk and network faults.
        case .diskSlowed(let milliseconds): "\(subject)'s disk slowed by \(milliseconds) ms."
        case .diskHung: "\(subject)'s disk started hanging."
        case .diskRecovered: "\(name)'s disk recovered."
        case .delayed(milliseconds: 0): "\(name)'s network delay ended."
        case .delayed(let milliseconds): "\(subject)'s network slowed by \(milliseconds) ms."
        case .cut(let links): sentence(aboutCutting: links, change)
        case .restored where change.after.value.cutLinks(among: names.members).isEmpty: "The network healed."
        case .restored(let links): "The network restored the \(names.list(links))."
        }
    }

    /// The label to draw in the figure. It's empty for most changes, since the lane already shows the new state.
    func shortLabel(of change: StateChange) -> String {
        switch change.kind {
        case .steppedDown: "steps down"
        case .restarted: "restarts"
        case .resumed, .recovered(.stalled): "runs again"
        case .diskRecovered, .recovered(.waitingForDisk): "disk recovers"
        case .restored, .recovered(.silent), .recovered(.unanswered): "rejoins"
        case .delayed(milliseconds: 0): "delay ends"
        default: ""
        }
    }

    /// A clarification to follow the sentence. Empty if it needs none.
    func explanation(about change: StateChange) -> String {
        switch change.kind {
        case .impaired(.stalled), .paused: "Its process was frozen, but had not crashed."
        default: ""
        }
    }

    /// Describes a member that its peers stopped hearing from. If it kept running, the sentence names those peers.
    private func sentence(aboutSilenceOf subject: String, _ change: StateChange) -> String {
        let peers = history.peersOutOfContact(with: change.member, since: change.moment)
        let isRunning = change.after.value.members[change.member]?.presence == .running
        guard !peers.isEmpty, isRunning else { return "\(subject) went silent." }

        // Without a leader, a silence only shows once somebody campaigns, so it may have begun much earlier.
        let verb = change.isLateDiscovery ? "turned out to have no" : "lost"
        return "\(subject) \(verb) contact with \(list(peers))."
    }

    /// Describes newly cut network links, as a partition if they amount to one.
    private func sentence(aboutCutting links: [MemberLink], _ change: StateChange) -> String {
        let clusterState = change.after.value
        func nameWithRole(_ member: MemberID) -> String {
            member == clusterState.newestLeader ? "\(names[member]) (the leader)" : names[member]
        }

        // If only one member reported the cut, all we know is that its own messages were dropped.
        if let sender = history.onlySender(affectedBy: change) {
            let receivers = change.members.filter { $0 != sender }
            return "The network began to drop messages from \(nameWithRole(sender)) to \(list(receivers))."
        }

        // It's only a partition if the members fall into separate groups. We name the smallest group first.
        guard var sides = clusterState.sides(among: names.members), sides.count > 1 else {
            return "The network lost the \(names.list(links))."
        }
        sides.sort { $0.count < $1.count }
        guard sides.count == 2 else {
            return "The network split into \(sides.map(names.list).joined(separator: " | "))."
        }
        return "The network partitioned \(sides[0].map(nameWithRole).asEnglishList) from \(list(sides[1]))."
    }

    /// Says what kept a member from taking part, as in "n3 was isolated."
    func sentence(about obstacle: Obstacle, of member: MemberID) -> String {
        let name = names[member]
        return switch obstacle {
        case .down: "\(name) was down."
        case .paused: "\(name) was paused."
        case .removed: "\(name) had been removed."
        case .notStarted: "\(name) had not joined yet."
        case .frozenOrDown: "\(name) was frozen or down."
        case .observed(.silent): "\(name) was out of contact."
        case .observed(.unanswered): "\(name) got no replies."
        case .observed(let impairment): "\(name) was \(impairment.label)."
        case .isolated: "\(name) was isolated."
        case .inMinority: "\(name) was cut off from the majority."
        case .noLink(let peers): "\(name) had no link to \(list(peers))."
        case .hangingDisk: "\(name) had a hanging disk."
        }
    }
}
