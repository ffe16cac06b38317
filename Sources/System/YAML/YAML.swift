// YAML.swift: parses a YAML configuration file into a tree.
//
// etcd's `--config-file` is written in YAML. libyaml parses the text into a stream of events, such as "a list starts
// here", and this file builds a tree from them. ServerSettings/ConfigFile.swift then turns the tree into the server's
// configuration.
//
//     listen-client-urls: http://a:1,http://b:2          map(
//     client-transport-security:                            "listen-client-urls": text,
//       cert-file: /etc/cert.pem                            "client-transport-security": map(...)
//     cipher-suites: [A, B]                                 "cipher-suites": list(...))
//
// YAML distinguishes `10` from `"10"`, but parsers disagree about what counts as a number, so we don't guess. A node
// keeps the original text and whether it was quoted, and code that needs a number does its own conversion.
//
// RULES    YAML-F1  Every node records its line number, for error messages.
//          YAML-F2  As in etcd, only the first document counts, and only the last value of a repeated key. Unlike etcd,
//              we tell the caller what was skipped.
//          YAML-F3  A tree has at most 100,000 nodes. An alias (`*name`) counts as all the nodes it expands to, because
//              a short file with nested aliases can expand to billions (the "billion laughs" attack).
//          YAML-F4  Input is limited to 64 levels of nesting and 1 MiB, which is plenty for a configuration file.

package import Bytes
internal import CYAML

/// A value in the file.
package struct YAMLNode: Hashable, Sendable {
    package enum Content: Hashable, Sendable {
        /// A scalar. A key without a value, as in `key:`, has an empty text that is not quoted.
        case text(String, isQuoted: Bool)
        /// Written as `[a, b]`, or as lines that begin with a dash.
        case list([YAMLNode])
        /// Keys and values, in the order of the file.
        case map([Entry])
    }

    package struct Entry: Hashable, Sendable {
        package let key: String
        package let value: YAMLNode
    }

    package let content: Content
    /// Counted from 1.
    package let line: Int

    /// Nil if the node is not a map or does not have the key.
    package subscript(key: String) -> YAMLNode? {
        guard case .map(let entries) = content else { return nil }
        return entries.first { $0.key == key }?.value
    }

    /// Whether the node stands for no value at all, as in `key:` or `key: null`.
    package var isNull: Bool {
        guard case .text(let text, isQuoted: false) = content else { return false }
        return ["", "~", "null", "Null", "NULL"].contains(text)
    }

    /// Nil if the node is not a scalar.
    package var text: String? {
        guard case .text(let text, _) = content else { return nil }
        return text
    }
}

/// Why the text, or a part of it, cannot be used.
package struct YAMLError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Counted from 1.
    package let line: Int
    package let reason: String
    package var description: String { "line \(line): \(reason)" }
}

package enum YAML {
    fileprivate static let depthLimit = 64
    fileprivate static let nodeLimit = 100_000
    private static let sizeLimit = 1 << 20

    /// Nil if the text contains no document, for example only comments. Calls `warn` for each part that it skips.
    package static func parse(_ bytes: ByteView, warn: (YAMLError) -> Void = { _ in }) throws(YAMLError) -> YAMLNode? {
        guard bytes.count <= sizeLimit else {
            throw YAMLError(
                line: 1, reason: "the file has \(bytes.count) bytes; a configuration has at most \(sizeLimit)")
        }
        // libyaml does not accept a null pointer, which an empty view would give it.
        guard !bytes.isEmpty else { return nil }
        return try YAMLReader(bytes).document(warn: warn)
    }
}

/// Reads libyaml's events and builds a tree from them.
///
/// SAFETY (`@safe`): the parser is allocated, initialized and freed only here. It reads only the view, which exists
/// until `YAML.parse` returns.
@safe
private struct YAMLReader: ~Copyable {
    enum Event: Equatable {
        case documentStart, listStart, listEnd, mapStart, mapEnd, end
        case text(String, isQuoted: Bool)
        /// Repeats the node with this name.
        case alias(String)
    }

    /// An event, with its line number and anchor.
    struct Item {
        let event: Event
        let line: Int
        /// The name that later aliases use for this node. Empty without one.
        var anchor = ""
    }

    /// What we've parsed so far, for resolving aliases and enforcing the node limit.
    struct ParseState {
        /// The nodes that have an anchor, each with the number of nodes it expands to.
        var anchors: [String: (node: YAMLNode, size: Int)] = [:]
        /// The number of nodes so far, with aliases expanded.
        var nodeCount = 0
        var warnings: [YAMLError] = []
    }

    private let parser: UnsafeMutablePointer<yaml_parser_t>

    init(_ bytes: ByteView) {
        // SAFETY: `deinit` frees the parser. libyaml keeps a pointer to the text, which exists until then.
        unsafe parser = .allocate(capacity: 1)
        guard unsafe yaml_parser_initialize(parser) == 1 else { preconditionFailure("libyaml has no memory") }
        unsafe bytes.withUnsafeBytes { raw in
            unsafe yaml_parser_set_input_string(parser, raw.bindMemory(to: UInt8.self).baseAddress, raw.count)
        }
    }

    deinit {
        // SAFETY: initialized in `init`, and not used after this.
        unsafe yaml_parser_delete(parser)
        unsafe parser.deallocate()
    }

    /// Returns the next event, skipping the start of the stream and the ends of documents. libyaml counts lines from 0.
    private func next() throws(YAMLError) -> Item {
        var event = unsafe yaml_event_t()
        guard unsafe yaml_parser_parse(parser, &event) == 1 else {
            // SAFETY: the message is a constant string of libyaml, or nil.
            let problem = unsafe parser.pointee.problem.map { unsafe String(cString: $0) } ?? "this is not YAML"
            throw YAMLError(line: unsafe Int(parser.pointee.problem_mark.line) + 1, reason: problem)
        }
        // SAFETY: libyaml has filled the event. Its texts are copied before its memory is freed.
        defer { unsafe yaml_event_delete(&event) }
        let line = unsafe Int(event.start_mark.line) + 1
        switch unsafe event.type {
        case YAML_DOCUMENT_START_EVENT: return Item(event: .documentStart, line: line)
        case YAML_SEQUENCE_START_EVENT:
            return Item(event: .listStart, line: line, anchor: unsafe Self.name(event.data.sequence_start.anchor))
        case YAML_SEQUENCE_END_EVENT: return Item(event: .listEnd, line: line)
        case YAML_MAPPING_START_EVENT:
            return Item(event: .mapStart, line: line, anchor: unsafe Self.name(event.data.mapping_start.anchor))
        case YAML_MAPPING_END_EVENT: return Item(event: .mapEnd, line: line)
        case YAML_ALIAS_EVENT: return Item(event: .alias(unsafe Self.name(event.data.alias.anchor)), line: line)
        case YAML_STREAM_END_EVENT: return Item(event: .end, line: line)
        case YAML_SCALAR_EVENT:
            // SAFETY: libyaml provides the length of the text.
            let scalar = unsafe event.data.scalar
            let text = unsafe String(
                decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
            let isQuoted = unsafe scalar.style != YAML_PLAIN_SCALAR_STYLE
            return Item(
                event: .text(text, isQuoted: isQuoted), line: line, anchor: unsafe Self.name(scalar.anchor))
        default: return try next()
        }
    }

    /// Returns an anchor's name, or an empty string if there's no anchor.
    ///
    /// SAFETY: the name is nil, or a C string of libyaml.
    private static func name(_ anchor: UnsafeMutablePointer<yaml_char_t>?) -> String {
        unsafe anchor.map { unsafe String(cString: $0) } ?? ""
    }

    /// Parses the first document. Returns nil if there's none.
    func document(warn: (YAMLError) -> Void) throws(YAMLError) -> YAMLNode? {
        guard try next().event == .documentStart else { return nil }
        var state = ParseState()
        let root = try node(try next(), depth: 0, &state)
        for warning in state.warnings { warn(warning) }
        if let line = lineOfFurtherContent() {
            warn(YAMLError(line: line, reason: "the first YAML document has ended; the rest of the file is ignored"))
        }
        return root
    }

    /// Returns where the text continues after the first document, or nil if only empty documents follow, as after a
    /// final `---`. The rest doesn't have to be valid YAML.
    private func lineOfFurtherContent() -> Int? {
        do throws(YAMLError) {
            var item = try next()
            while item.event == .documentStart || item.event == .text("", isQuoted: false) { item = try next() }
            return item.event == .end ? nil : item.line
        } catch { return error.line }
    }

    /// Parses the node that starts with `item`, including its children.
    private func node(_ item: Item, depth: Int, _ state: inout ParseState) throws(YAMLError) -> YAMLNode {
        let line = item.line
        guard depth < YAML.depthLimit else {
            throw YAMLError(line: line, reason: "nested deeper than \(YAML.depthLimit) levels")
        }
        let nodesBefore = state.nodeCount
        state.nodeCount += 1
        let content: YAMLNode.Content
        switch item.event {
        case .text(let text, let isQuoted): content = .text(text, isQuoted: isQuoted)
        case .listStart:
            var items: [YAMLNode] = []
            while case let item = try next(), item.event != .listEnd {
                items.append(try node(item, depth: depth + 1, &state))
            }
            content = .list(items)
        case .mapStart: content = .map(try entries(depth, &state))
        case .alias(let name):
            guard let (node, size) = state.anchors[name] else {
                throw YAMLError(line: line, reason: "unknown anchor '\(name)' referenced")
            }
            // Count everything that the alias expands to (YAML-F3).
            state.nodeCount += size
            content = node.content
        case .documentStart, .listEnd, .mapEnd, .end: preconditionFailure("libyaml reported an end without a beginning")
        }
        guard state.nodeCount <= YAML.nodeLimit else {
            throw YAMLError(line: line, reason: "more than \(YAML.nodeLimit) values, including repeated ones")
        }
        let node = YAMLNode(content: content, line: line)
        // Remember an anchored node (`&name`) and its size for later aliases.
        if !item.anchor.isEmpty { state.anchors[item.anchor] = (node, state.nodeCount - nodesBefore) }
        return node
    }

    /// Parses a map's entries, up to and including its end event.
    private func entries(_ depth: Int, _ state: inout ParseState) throws(YAMLError) -> [YAMLNode.Entry] {
        var entries: [YAMLNode.Entry] = []
        var seenKeys: Set<String> = []
        while case let item = try next(), item.event != .mapEnd {
            guard case .text(let key, let isQuoted) = item.event else {
                throw YAMLError(line: item.line, reason: "a key must be a plain word")
            }
            let value = try node(try next(), depth: depth + 1, &state)
            if key == "<<", !isQuoted {
                entries += try Self.entries(toMerge: value)
                continue
            }
            if !seenKeys.insert(key).inserted {
                let reason = "the key \(key) is repeated; its earlier value is ignored"
                state.warnings.append(YAMLError(line: item.line, reason: reason))
            }
            entries.append(YAMLNode.Entry(key: key, value: value))
        }

        // Keep the last entry for each key. As in etcd, a merge therefore overrides the keys that come before it.
        var keptKeys: Set<String> = []
        return entries.reversed().filter { keptKeys.insert($0.key).inserted }.reversed()
    }

    /// Returns the entries that the merge key `<<` brings in from one or more other maps. The first map takes
    /// precedence, so its entries come last.
    private static func entries(toMerge value: YAMLNode) throws(YAMLError) -> [YAMLNode.Entry] {
        switch value.content {
        case .map(let entries): return entries
        case .list(let maps):
            var entries: [YAMLNode.Entry] = []
            for map in maps.reversed() { entries += try Self.entries(toMerge: map) }
            return entries
        case .text: throw YAMLError(line: value.line, reason: "map merge requires map or sequence of maps as the value")
        }
    }
}
