// StoredTexts.swift: the texts in trace events that carry a meaning for the visualizer.
//
// Two events store a fact as text: why a member stopped, and how its messages are disturbed. Those texts are part of
// the trace format, so rewording one would change how existing traces are read. Writers and readers both use the
// definitions here, and never spell the texts out.

extension MemberStopped {
    /// The event of a member that stops because it was removed from the cluster.
    package static var removal: MemberStopped { MemberStopped(reason: "removed from the cluster") }

    package var isRemoval: Bool { reason == Self.removal.reason }
}

/// The meaning of a fault's `what` field.
package enum FaultDetail {
    /// Some messages are delayed. `messages` says which, such as "messages to m2".
    case delay(messages: String, milliseconds: Int)
    /// Not a fault, but the examiner's remark about a student's program (StudentTrace.swift).
    case remark(String)
    /// Any other fault. Its text is only displayed.
    case other(String)

    private static let remarkPrefix = "! "

    /// The text that is stored in the trace.
    package var text: String {
        switch self {
        case .delay(let messages, let milliseconds): "\(messages) take \(milliseconds) ms longer"
        case .remark(let remark): Self.remarkPrefix + remark
        case .other(let text): text
        }
    }

    /// The inverse of `text`.
    package init(text: String) {
        if text.hasPrefix(Self.remarkPrefix) {
            self = .remark(String(text.dropFirst(Self.remarkPrefix.count)))
            return
        }

        // The text describes a delay if it ends the way we would write a delay of its last number.
        let numbers = text.split(separator: " ").compactMap { Int($0) }
        if let milliseconds = numbers.last {
            let ending = FaultDetail.delay(messages: "", milliseconds: milliseconds).text
            if text.hasSuffix(ending) {
                self = .delay(messages: String(text.dropLast(ending.count)), milliseconds: milliseconds)
                return
            }
        }
        self = .other(text)
    }
}

extension FaultInjected {
    package var detail: FaultDetail { FaultDetail(text: what) }
}
