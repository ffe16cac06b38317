// StoredKeysCommand.swift: `visualizer mvcc` for a snapshot, a stopped member's data directory or a running cluster.
//
//     a snapshot or data directory --> KeyReader  --+--> StoredKeyspace --> StoredKeys --> text or image
//     --endpoints -------------------> KeyWatcher --'
//
// The diagram only has room for the start of each value, so we follow it with the commands that print one in full.
//
// READ NEXT  StoredLogsCommand.swift

import Bytes
import CommandTree
import Commands
import Disk
import Drawing
import Evidence
import Files
import History
import Identifiers
import OfflineData

extension Visualizer {
    /// The options that need a trace.
    private static let traceOptions: [DrawOption] = [.cluster, .code, .members, .terms]

    static func drawStoredKeys(_ command: DrawCommand) throws(Failure) {
        do {
            try command.reject(traceOptions, for: command.endpoints.isEmpty ? "etcd's files" : "a running cluster")
        } catch { throw Failure(reason: error.description, code: .usage) }
        if let subject = command.subject, command.has(.keys) {
            throw Failure(reason: "give either the key `\(subject)` or --keys, not both", code: .usage)
        }

        // Invalid UTF-8 in an argument has already been replaced, so we'd search for a different key.
        if command.subject?.unicodeScalars.contains("\u{FFFD}") == true {
            throw Failure(reason: "a binary key can't be named; give the text that it starts with, and *", code: .usage)
        }

        let (stored, remarks) = try search(command)
        if stored.isEmpty { throw noChangesFailure(stored, command) }

        let keys = StoredKeys(stored, level: command.level, hidesValues: command.has(.redact))
        var diagram = keys.diagram(
            title: command.title, isFigureOnly: command.has(.figure), width: textWidth(command), remarks: remarks)

        // Commands get lines of their own, so that they can be copied.
        if let read = keys.suggestedRead, !command.has(.figure) {
            let advice = readAdvice(for: read, from: stored, command)
            diagram.hints += advice
            diagram.text.line()
            for line in advice { diagram.text.line([TextSpan(line)]) }
        }
        try write(diagram, command)
    }

    // MARK: - Searching

    /// The key or the prefixes that the user gave.
    private static func prefixes(of command: DrawCommand) -> [ByteSlice] {
        guard let subject = command.subject else { return command.filter.keys.map(ShellWords.bytes) }
        return [ShellWords.bytes(subject.hasSuffix("*") ? String(subject.dropLast()) : subject)]
    }

    /// Returns the changes that the command asks for, and any sentences about how we interpreted it.
    private static func search(_ command: DrawCommand) throws(Failure) -> (StoredKeyspace, remarks: [String]) {
        let prefixBytes = prefixes(of: command).isEmpty ? [[]] : prefixes(of: command)

        let meter = ProgressMeter()
        defer { meter.finish() }
        do throws(CommandFailure) {
            let source = try open(command, firstKey: prefixBytes[0], meter)
            let revisions = command.filter.revisions

            // `mvcc a` means the key `a`, unless there's no such key. Then it's a prefix.
            guard let subject = command.subject, !subject.isEmpty, !subject.hasSuffix("*") else {
                return (try source.changes(to: .prefixes(prefixBytes), in: revisions), [])
            }

            // The second search can fail for a user who may only read that one key. The first one's answer stands.
            let exact = try source.changes(to: .key(prefixBytes[0]), in: revisions)
            guard exact.isEmpty, let others = try? source.changes(to: .prefixes(prefixBytes), in: revisions) else {
                return (exact, [])
            }
            let name = KeyNames().name(prefixBytes[0], limit: KeyNames.sentenceLimit)
            return (
                others,
                subject.hasSuffix("/") ? [] : ["No key `\(name)` was found, so these are the keys that start with it."]
            )
        } catch {
            throw failure(error, command)
        }
    }

    private static func open(
        _ command: DrawCommand, firstKey: ByteSlice, _ meter: ProgressMeter
    ) throws(CommandFailure) -> any KeySource {
        guard let path = command.sources.first else {
            return try KeyWatcher(clientSettings(command), firstKey: firstKey, progress: meter.update)
        }
        return try KeyReader(path, memberDirectory: memberDirectory(of: path), progress: meter.update)
    }

    /// The directory with the member's `snap` and `wal`, if the path is a data directory or its database.
    private static func memberDirectory(of path: String) -> String? {
        if case .dataDirectory(let member) = SourceKind(of: path) { return member }
        return path.hasSuffix("snap/db") ? parentPath(of: parentPath(of: path)) : nil
    }

    // MARK: - Errors

    private static func failure(_ error: CommandFailure, _ command: DrawCommand) -> Failure {
        let path = command.sources.first ?? ""
        switch error.underlyingError as? SavedDatabase.Fault {
        case .inUse:
            return Failure(
                reason: "\(path) is in use by a running server, so its database could change while we read it.\n"
                    + "Ask that server instead, with --endpoints URL, or draw a snapshot from `etcdctl snapshot save`.")
        case .checksumMismatch:
            return Failure(reason: "the checksum of \(path) is wrong.\n\(error.hint ?? "")")
        default: return Failure(reason: [error.message, error.hint].compactMap(\.self).joined(separator: "\n"))
        }
    }

    /// Says what we searched, since the key may have existed outside of that.
    private static func noChangesFailure(_ stored: StoredKeyspace, _ command: DrawCommand) -> Failure {
        let names = (command.subject.map { [$0] } ?? command.filter.keys).map { "`\(Typography.printable($0))`" }
        let keys = names.isEmpty ? "any key" : names.joined(separator: " or ")
        let first = stored.searched.lowerBound
        let last = stored.searched.upperBound

        // We say "between", because some versions of etcd discard a deletion in the very revision that they compact.
        var lines: [String]
        if first <= stored.compacted {
            lines = [
                "found no change to \(keys) between the compaction at revision \(stored.compacted) and revision \(last)."
            ]
            lines.append("An older backup may have earlier changes.")
        } else {
            lines = ["found no change to \(keys) in revisions \(first) to \(last)."]
            if first > 1, command.filter.revisions == nil {
                lines.append(
                    "`--revisions 1-` searches the whole history, which can be a heavy load on a large Go etcd.")
            }
        }
        switch stored.source {
        case .dataDirectory(_, let laterRequests): lines += StoredKeys.walSentences(laterRequests)
        case .cluster: lines.append("To list keys that exist but haven't changed, use `etcdctl get --prefix`.")
        case .snapshot: break
        }
        return Failure(reason: lines.joined(separator: "\n"))
    }

    // MARK: - Reading a value in full

    private static func readAdvice(
        for read: StoredKeys.SuggestedRead, from stored: StoredKeyspace, _ command: DrawCommand
    ) -> [String] {
        var get = "get --rev=\(read.revision) "
        if read.isKubernetesObject { get += "-w yaml " }

        let prefixes = prefixes(of: command)
        let readsPrefix = read.isOneOfMany && prefixes.count == 1
        get += readsPrefix ? "--prefix \(shellArgument(prefixes[0]))" : shellArgument(read.key)
        let purpose = readsPrefix ? "To read all the old values" : "To read the value in full"

        switch stored.source {
        case .cluster(let endpoints):
            // Leave out the password, since this may be pasted into a ticket.
            var words = ["etcdctl", "--endpoints", endpoints.joined(separator: ",")]
            for option in DrawOption.credentials {
                guard let value = command[option] else { continue }
                words += [option.flag, option == .user ? String(value.prefix { $0 != ":" }) : value]
            }
            return ["\(purpose):", "  \(commandLine(words)) \(get)"]
        case .snapshot(let path), .dataDirectory(let path, _):
            // This may be the machine that runs the real member, so the copy gets its own ports. It also gets an empty
            // environment, since a variable such as ETCD_WAL_DIR would point it at the real member's files.
            let url = "http://127.0.0.1:24379"
            let database = memberDirectory(of: path).map { joinPath($0, "snap/db") } ?? path
            let size = (try? FileSystem().status(of: database))?.size ?? 0
            let skipCheck = SavedDatabase.hasDigest(fileSize: size) ? "" : " --skip-hash-check"
            return [
                "\(purpose), start a temporary copy:",
                "  copy=$(mktemp -d)",
                "  etcdutl snapshot restore \(commandLine([database])) --data-dir $copy/data\(skipCheck)",
                "  env -i PATH=\"$PATH\" etcd --data-dir $copy/data \\",
                "    --listen-peer-urls http://127.0.0.1:24380 \\",
                "    --listen-client-urls \(url) \\",
                "    --advertise-client-urls \(url) &> $copy/log &",
                "  env -i PATH=\"$PATH\" etcdctl --endpoints \(url) \\",
                "    \(stored.hasAuth ? "--user root " : "")\(get)",
                "Then stop and remove it:",
                "  kill $!; wait $!; rm -r $copy",
            ]
        }
    }

    /// Quotes a key for a shell. One with control characters or binary data is written as escape sequences.
    private static func shellArgument(_ key: ByteSlice) -> String {
        let text = key.lossyText
        let separator = text.hasPrefix("-") ? "-- " : ""
        if Typography.printable(key, limit: .max) == text { return separator + commandLine([text]) }

        let escapes = key.array.map { "\\x" + ($0 < 16 ? "0" : "") + String($0, radix: 16) }
        return separator + "$'\(escapes.joined())'"
    }
}
