// ShownValue.swift: decides how much of a value the MVCC diagram shows.
//
// This diagram can be drawn from a production database, and may end up in a ticket or on a slide. Every value in it,
// whether in the table, a sentence or the alt text, goes through this type, so that a Kubernetes Secret can't slip out.
//
// READ NEXT  TracedKeys.swift

import Bytes
import History
import Trace

enum ShownValue: Equatable {
    /// The value itself. If it's not complete, it ends in an ellipsis.
    case text(String, isComplete: Bool)
    case empty
    /// A Kubernetes object's kind, or how it's encrypted.
    case description(String)
    case hidden
    case unknown

    private static let maxLength = 48
    private static let maxLengthInSentence = 24

    init(of record: Keyspace.Record, isRedacted: Bool) {
        let written = record.written
        if record.value == .unknown {
            self = .unknown
        } else if isRedacted {
            self = .hidden
        } else if let description = KubernetesFormatter.value(written.value.slice) {
            self = .description(description)
        } else if record.mayBeSecret {
            self = .hidden
        } else if written.valueBytes == 0 {
            self = .empty
        } else {
            let text = CaptionFormatter.value(written, limit: Self.maxLength)
            let isComplete = written.valueBytes == written.value.count && text.count <= Self.maxLengthInSentence
            self = .text(text, isComplete: isComplete)
        }
    }

    /// What the value's bar says.
    var label: String {
        switch self {
        case .text(let text, _), .description(let text): text
        case .empty: "0 bytes"
        case .hidden: "•••"
        case .unknown: "?"
        }
    }

    /// The value as a sentence mentions it. Nil if we only have a placeholder.
    var phrase: String? {
        switch self {
        case .text(let text, _): "`\(Typography.truncated(text, limit: Self.maxLengthInSentence))`"
        case .empty: "empty"
        case .description, .hidden, .unknown: nil
        }
    }

    /// Whether `phrase` is the whole value.
    var isComplete: Bool {
        if case .text(_, let isComplete) = self { return isComplete }
        return self == .empty
    }
}
