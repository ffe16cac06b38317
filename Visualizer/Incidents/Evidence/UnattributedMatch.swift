// UnattributedMatch.swift: decides whether a known error outside etcd's own log lines is really about etcd.
//
// Useful errors also turn up in client logs, kernel messages and terminal output. But a phrase like "permission
// denied" proves little by itself, since any program on the machine could have written it. So when such a line matches
// the catalog of known errors, we look at the rest of the line to judge how far the match can be trusted.
//
// READ NEXT  Timestamp.swift

import Bytes
import KnownMessages

/// A catalog match in a line that we can't attribute to an etcd server.
struct UnattributedMatch {
    let entry: KnownMessage
    let context: LoggedEvent.Context
    /// Whether the line may have nothing to do with etcd. `ServerLogParser` drops most such matches from long logs.
    let mayBeUnrelated: Bool

    /// etcd's API errors start with this, whichever client prints them.
    private static let apiErrorPrefix: ByteSlice = "etcdserver: "
    /// etcd's name, its default ports, and two Kubernetes distributions that bundle it.
    private static let etcdMarkers: [ByteSlice] = ["etcd", "ETCD", "Etcd", ":2379", ":2380", " k3s[", " rke2["]

    /// Returns nil if the catalog doesn't know the line. Set `isToolOutput` if etcdctl or etcdutl printed it.
    static func find(in line: ByteSlice, isToolOutput: Bool) -> Self? {
        let text = line.view
        guard let entry = KnownMessages.entry(for: text, isAboutEtcd: true) else { return nil }

        // First look for direct signs of where the line came from, strongest first.
        if !isToolOutput, isQuotation(line) {
            return Self(entry: entry, context: .otherProgram, mayBeUnrelated: true)
        }
        if isToolOutput || text.includes(apiErrorPrefix) {
            return Self(entry: entry, context: .known, mayBeUnrelated: false)
        }
        if etcdMarkers.contains(where: text.includes) {
            return Self(entry: entry, context: .unknownProgram, mayBeUnrelated: false)
        }
        if namesOtherProgram(line) {
            return Self(entry: entry, context: .otherProgram, mayBeUnrelated: true)
        }

        // Without any, a phrase that only etcd uses is still good evidence.
        if let specificEntry = KnownMessages.entry(for: text, isAboutEtcd: false) {
            return Self(entry: specificEntry, context: .unknownProgram, mayBeUnrelated: false)
        }

        // That leaves a generic phrase, where a timestamp suggests another program's log format. Panics are the
        // exception: Go prints them without a timestamp, so a log collector must have added it.
        let hasOtherLogFormat = text.containsTimeOfDay && text.startOfPanic == nil
        return Self(entry: entry, context: hasOtherLogFormat ? .otherProgram : .unknownProgram, mayBeUnrelated: true)
    }

    /// Whether the line merely quotes an error, inside a URL or a comment.
    private static func isQuotation(_ line: ByteSlice) -> Bool {
        if let errorStart = line.view.find(apiErrorPrefix.view) {
            let adjoiningCharacters = line.prefix(errorStart).lossyText.reversed().prefix { !" \t\"".contains($0) }
            if adjoiningCharacters.contains("/") { return true }
        }
        let text = line.trimmed.lossyText
        return text.hasPrefix("# ") || text.hasPrefix("// ")
    }

    /// Whether a line that doesn't mention etcd points to some other program.
    private static func namesOtherProgram(_ line: ByteSlice) -> Bool {
        // The log collector's prefix names one, as in "host nginx[812]: ".
        if let colon = line.view.find(": ") {
            let source = LogLine.sourceName(in: line.prefix(colon + 1))
            if !source.isEmpty, !source.hasSuffix(" " + LogLineReader.unknownProgram) { return true }
        }

        // It's about listening on a port other than etcd's defaults.
        let text = line.lossyText
        if text.containsAny("listen tcp"), !text.containsAny("2379", "2380") { return true }

        // It's another pod's row in kubectl's pod list, recognizable by a READY column like "0/1".
        guard text.containsAny("OOMKilled") else { return false }
        return text.split(separator: " ").contains { $0.count == "0/1".count && $0.contains("/") }
    }
}
