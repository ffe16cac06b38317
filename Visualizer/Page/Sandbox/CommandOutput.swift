// CommandOutput.swift: what a sandbox command printed, and what that output means.
//
// The prompt shows the text as it is, but the page also abbreviates replies, animates them and checks stories against
// them. It uses `kind` and `detail` for that, so rewording a message can't change its behavior.

struct CommandOutput {
    enum Kind: String {
        /// Anything that the page doesn't treat specially.
        case text
        /// The status of one lease.
        case lease
        case compacted, memberAdded, memberPromoted, memberRemoved, snapshotSaved
        /// A batch of watch events that begins with a put.
        case putEvent
        /// A request failed, or a member couldn't run.
        case error
        /// The prompt rejected the command without running it.
        case invalidCommand
        /// The client gave up waiting for a reply.
        case timeout
        /// A watch was canceled because the revision it needed had been compacted.
        case watchCompacted
    }

    /// In simulated milliseconds.
    let time: Int
    let kind: Kind
    let text: String
    /// The text without boilerplate, such as a lease ID or the prefix of an error.
    let detail: String
    let isTable: Bool

    var isError: Bool { kind.isError }
}

extension CommandOutput.Kind {
    var isError: Bool {
        switch self {
        case .error, .invalidCommand, .timeout, .watchCompacted: true
        case .text, .lease, .compacted, .memberAdded, .memberPromoted, .memberRemoved, .snapshotSaved, .putEvent: false
        }
    }
}
