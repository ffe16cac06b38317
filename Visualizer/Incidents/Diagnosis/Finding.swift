// Finding.swift: one hypothesis about an incident's cause, with its evidence and advice.
//
// Each check in `Diagnosis` reports its result as a finding. Checks don't rate their own confidence. They list the
// evidence for the hypothesis, the evidence against it and what's missing, and we rate them all on the same scale:
//
//     a source states the cause      certain      Missing evidence lowers the rating by one level,
//     several events point to it     likely       and so does counterevidence.
//     it's only a symptom            possible
//
// Several checks can detect the same fault, and one check can detect it on several members. Such findings are merged,
// so that the report explains each fault once.
//
// READ NEXT  ClusterOverview.swift

import Evidence
import KnownMessages

/// One step of what to do about a finding.
enum Advice {
    case text(String)
    case bullet(String)
    /// A shell command, without the prompt.
    case command(String)

    /// Replaces the placeholders if this step is a command.
    func fillingPlaceholders(with value: (String) -> String?) -> Advice {
        guard case .command(let command) = self else { return self }
        return .command(command.fillingPlaceholders(with: value))
    }
}

package struct Finding {
    /// How the evidence supports a finding. Each case carries a sentence that explains this to the user.
    enum Basis {
        /// A source states or measures the cause directly.
        case stated(String)
        /// The cause is our best explanation for indirect signs.
        case inferred(String)
        /// The evidence shows that something is wrong, but not why.
        case symptom(String)
    }

    enum Confidence: Int {
        case certain, likely, possible

        fileprivate var lowered: Confidence { self == .certain ? .likely : .possible }
    }

    /// Identifies a fault that has no catalog entry and can be reported more than once. Equal faults are merged.
    enum Fault: Equatable {
        case slowDisk, unreachable, applyBacklog, tracedStall, tracedPartition
        case copiedDirectory(owner: String)
        case killed(isOutOfMemory: Bool, recoveredMember: String?)
        case cpuStarvation(ofLeader: Bool, mayBeDisk: Bool)
        case pause(roundedDuration: String)
        case partition(ofLeader: Bool, forcedElection: Bool)
        case flappingLink(forcedElection: Bool)
    }

    /// Merging stops adding citations at this count, because a thousand clients can have the same fault.
    private static let maxMergedCitations = 8

    let title: String
    /// The members at fault.
    private(set) var members: [String]
    let explanation: String
    /// A list that follows the explanation, in time order. Usually empty.
    let events: [String]
    /// What the user might suspect but can rule out. May be empty.
    var notAtFault: String
    /// The supporting events, in nonempty groups of similar ones. The report quotes each group's first event.
    private(set) var citations: [[LoggedEvent]]
    let basis: Basis
    let counterevidence: [LoggedEvent]
    /// The sources that would confirm or refute the finding.
    var missingEvidence: [String]
    /// Advice that is harmless to follow.
    let steps: [Advice]
    /// A repair that could lose data or quorum. Remedy.swift decides whether it's safe to recommend.
    let remedy: Remedy?
    /// The catalog entry that describes this fault, if there is one.
    let entry: KnownMessage?
    /// If the finding restates `entry`, what that message was about. Nil if a check reached its own conclusion.
    let topic: MessageTopic?
    private let fault: Fault?
    /// When the fault was over, in seconds since 1970. Nil if it may still be going on.
    private(set) var endTime: Double?
    /// The titles of the findings that were merged into this one.
    private(set) var mergedTitles: [String] = []

    init(
        _ title: String, about members: [String] = [], explanation: String, events: [String] = [],
        notAtFault: String = "", citations: [[LoggedEvent]], basis: Basis, counterevidence: [LoggedEvent] = [],
        missingEvidence: [String] = [],
        steps: [Advice] = [], remedy: Remedy? = nil, entry: KnownMessage? = nil, topic: MessageTopic? = nil,
        fault: Fault? = nil, endTime: Double? = nil
    ) {
        // A real member name keeps its case at the start of a title, but our stand-in for a name is ordinary English.
        let needsCapital = title.hasPrefix(LoggedProcess.unnamedMember)
        self.title = needsCapital ? title.prefix(1).uppercased() + title.dropFirst() : title
        self.members = members
        self.explanation = explanation
        self.events = events
        self.notAtFault = notAtFault
        self.citations = citations.filter { !$0.isEmpty }
        self.basis = basis
        self.counterevidence = counterevidence
        self.missingEvidence = missingEvidence
        self.steps = steps
        self.remedy = remedy
        self.entry = entry
        self.topic = topic
        self.fault = fault
        self.endTime = endTime
    }

    // MARK: - Timing

    /// When the fault last struck, going by the first citation. Zero if that has no time.
    var onset: Double { citations.first?.map(\.start).max() ?? 0 }

    /// Whether the first citation only reports delays that are too short to cause an election. A busy machine has such
    /// delays now and then.
    var isBrief: Bool {
        citations.first?.allSatisfy { $0.seconds > 0 && $0.seconds < Diagnosis.electionTimeout } ?? false
    }

    // MARK: - Confidence

    var isCause: Bool {
        switch basis {
        case .stated, .inferred: true
        case .symptom: false
        }
    }

    var confidence: Confidence {
        var confidence: Confidence =
            switch basis {
            case .stated: .certain
            case .inferred: .likely
            case .symptom: .possible
            }
        if !missingEvidence.isEmpty { confidence = confidence.lowered }
        if !counterevidence.isEmpty { confidence = confidence.lowered }
        return confidence
    }

    var confidenceReason: String {
        switch basis {
        case .stated(let reason), .inferred(let reason), .symptom(let reason): reason
        }
    }

    // MARK: - Merging

    /// Combines two findings, keeping the text of the more informative one. Returns nil if they're unrelated.
    func merged(with other: Finding) -> Finding? {
        if isConsequence(of: other) { return other.absorbing(self) }
        if hasSameFault(as: other) {
            let isOtherBetter = other.confidence.rawValue < confidence.rawValue && !other.members.isEmpty
            return isOtherBetter ? other.absorbing(self) : absorbing(other)
        }
        return other.isConsequence(of: self) ? absorbing(other) : nil
    }

    /// Whether the catalog lists the other finding's entry as a root cause of this one's.
    private func isConsequence(of other: Finding) -> Bool {
        guard let entry, let otherEntry = other.entry else { return false }
        return entry.rootCauses.contains(otherEntry.name)
    }

    private func hasSameFault(as other: Finding) -> Bool {
        if let entry { return entry.name == other.entry?.name }
        return fault != nil && fault == other.fault && isAboutUnnamedMember == other.isAboutUnnamedMember
    }

    private var isAboutUnnamedMember: Bool { members.contains(LoggedProcess.unnamedMember) }

    /// Returns this finding with the other's members, titles and first citation added.
    private func absorbing(_ other: Finding) -> Finding {
        var result = self
        result.members += other.members.filter { !members.contains($0) }
        let otherTitles = [other.title] + other.mergedTitles
        result.mergedTitles += otherTitles.filter { $0 != title && !mergedTitles.contains($0) }
        if citations.count < Self.maxMergedCitations { result.citations += other.citations.prefix(1) }
        result.endTime = endTime.flatMap { time in other.endTime.map { max(time, $0) } }
        return result
    }
}

/// Wraps an optional event as a citation. Nil gives an empty one, which `Finding` drops.
func citation(_ event: LoggedEvent?) -> [LoggedEvent] { event.map { [$0] } ?? [] }
