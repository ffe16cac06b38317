// Finding.swift: one hypothesis about the cause, and the words that all explanations share.
//
// No rule says how sure it is. It gives the evidence for its hypothesis, the evidence against it, and what is missing:
//
//     a source states it      certain ---.     each of "something is missing" and "evidence against it"
//     several facts fit it    likely  <--+     costs one step
//                             possible <-'
//
// One fault is one finding. A second finding with the same fault is joined to the first, which then lists it.
//
// READ NEXT  ClusterOverview.swift

import Catalogue
import Evidence
import GoText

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
    /// Each case has its reason.
    enum Basis {
        case stated(String)
        case inferred(String)
        /// It shows that something is wrong, but is no cause.
        case symptom(String)
    }

    enum Confidence: Int { case certain, likely, possible }

    let title: String
    /// The members that have the fault.
    private(set) var members: [String]
    let explanation: String
    /// What looks guilty, but is not.
    var notAtFault: String
    /// Groups of similar facts that support it. The first one of each is shown, and the others are counted.
    private(set) var citations: [[Fact]]
    let basis: Basis
    let counterevidence: [Fact]
    /// The sources that would confirm or refute it.
    var missingEvidence: [String]
    /// Advice that is harmless to follow.
    let steps: [Advice]
    /// What can lose data or the quorum. Remedy.swift decides about it.
    let remedy: Remedy?
    /// The entry of the catalogue that describes this fault, if there is one.
    let entry: KnownMessage?
    /// The titles of the findings that were joined to this one.
    private(set) var mergedTitles: [String] = []

    init(
        _ title: String, about members: [String] = [], story: String, innocent: String = "", clues: [[Fact]],
        _ basis: Basis, against: [Fact] = [], missing: [String] = [], steps: [Advice] = [], remedy: Remedy? = nil,
        entry: KnownMessage? = nil
    ) {
        // The member of a paste has no name.
        self.title =
            title.hasPrefix(ProcessRun.unnamedMember) ? title.prefix(1).uppercased() + title.dropFirst() : title
        self.members = members
        self.explanation = story
        self.notAtFault = innocent
        self.citations = clues.filter { !$0.isEmpty }
        self.basis = basis
        self.counterevidence = against
        self.missingEvidence = missing
        self.steps = steps
        self.remedy = remedy
        self.entry = entry
    }

    /// What is wrong, without who has it.
    private var fault: String {
        entry?.name ?? title.split(separator: " ").filter { !members.contains(String($0)) }.joined(separator: " ")
    }

    /// Both as one finding, in the words of the one that says more. Nil if they have different faults.
    func merged(with other: Finding) -> Finding? {
        let isOrigin = entry?.rootCauses.contains(other.fault) == true
        guard fault == other.fault || isOrigin || other.entry?.rootCauses.contains(fault) == true else { return nil }
        let isSurer = fault == other.fault && other.confidence.rawValue < confidence.rawValue && !other.members.isEmpty
        var (main, sign) = isOrigin || isSurer ? (other, self) : (self, other)
        main.members += sign.members.filter { !main.members.contains($0) }
        main.mergedTitles += ([sign.title] + sign.mergedTitles).filter {
            $0 != main.title && !main.mergedTitles.contains($0)
        }
        // A thousand clients can have the same fault.
        if main.citations.count < 8 { main.citations += sign.citations.prefix(1) }
        return main
    }

    var isCause: Bool { if case .symptom = basis { false } else { true } }

    var confidence: Confidence {
        let start = if case .stated = basis { 0 } else { isCause ? 1 : 2 }
        return Confidence(rawValue: start + (missingEvidence.isEmpty ? 0 : 1) + (counterevidence.isEmpty ? 0 : 1))
            ?? .possible
    }

    var reason: String {
        switch basis {
        case .stated(let reason), .inferred(let reason), .symptom(let reason): reason
        }
    }
}

/// An optional fact as a group of clues.
func citation(_ fact: Fact?) -> [Fact] { fact.map { [$0] } ?? [] }

func pluralized(_ count: Int, _ noun: String) -> String { "\(count) \(noun)\(count == 1 ? "" : "s")" }

extension Fact {
    /// When the operation or interval that it reports began.
    var start: Double { time - seconds }
    var timeOfDay: String { time > 0 ? Timestamp(seconds: time).timeOfDay : "an unknown time" }
}

extension Double {
    /// A number of seconds, such as `320 ms` or `2.5 s`.
    var asDuration: String {
        let tenths = Int((self * 10).rounded())
        return self < 1 ? "\(Int(self * 1000)) ms" : self < 20 ? "\(tenths / 10).\(tenths % 10) s" : "\(tenths / 10) s"
    }
}

extension Int {
    var asSize: String { GoText.size(Int64(Swift.max(0, self))) }
}

extension [String] {
    /// Such as `a, b and c`.
    var asEnglishList: String { count < 2 ? joined() : dropLast().joined(separator: ", ") + " and " + self[count - 1] }
}
