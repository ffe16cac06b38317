// TraceRoundTripTests.swift: all events can be written and read back, as compact records and as JSON.

import Bytes
import Identifiers
import JSON
import RandomGenerator
import Testing
import Trace

/// A visitor that assigns a random value to every field. New kinds of events are therefore tested automatically.
struct RandomFiller: FieldVisiting {
    private var random: RandomGenerator

    init(seed: UInt64) { random = RandomGenerator(seed: seed) }

    /// 64 random bits. Callers shift them for a smaller range: by 63 for a coin flip, by 60 for 0 to 15.
    mutating func next() -> UInt64 { random.next() }

    /// Numbers of all sizes, often the smallest and largest ones.
    private mutating func number() -> UInt64 {
        switch next() >> 60 {
        case 0: 0
        case 1: .max
        case 2: 1 << 63
        default: next() >> (next() % 64)
        }
    }

    mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) { value = number() }
    mutating func signed(_ name: StaticString?, _ value: inout Int64) { value = Int64(bitPattern: number()) }
    mutating func identifier(_ name: StaticString?, _ value: inout UInt64) { value = number() }
    mutating func bool(_ name: StaticString?, _ value: inout Bool) { value = next() >> 63 == 1 }
    mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {
        // Up to 63 bytes. TraceBytes stores up to 40 without an allocation.
        value = TraceBytes(ByteSlice((0..<(next() >> 58)).map { _ in UInt8(truncatingIfNeeded: next() >> 20) }))
    }
    mutating func text(_ name: StaticString?, _ value: inout String) {
        let letters = Array("ab\"\\\n\u{0}é😀</>")
        value = String((0..<(next() >> 60)).map { _ in letters[Int(next() >> 20) % letters.count] })
    }
    mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
        // Draw raw values until one is a case of the enum.
        while true {
            guard let word = Word(rawValue: UInt8(truncatingIfNeeded: next() >> 20)) else { continue }
            value = word
            return
        }
    }
    mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        values = Array(repeating: blank, count: Int(next() >> 61))
        for index in values.indices { element(&values[index], &self) }
    }
    mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { body(&self) }
}

/// Collects the names of an event's top-level fields.
struct NameCollector: FieldVisiting {
    var names: [String] = []
    private mutating func add(_ name: StaticString?) { if let name { names.append("\(name)") } }
    mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) { add(name) }
    mutating func signed(_ name: StaticString?, _ value: inout Int64) { add(name) }
    mutating func identifier(_ name: StaticString?, _ value: inout UInt64) { add(name) }
    mutating func bool(_ name: StaticString?, _ value: inout Bool) { add(name) }
    mutating func data(_ name: StaticString?, _ value: inout TraceBytes) { add(name) }
    mutating func text(_ name: StaticString?, _ value: inout String) { add(name) }
    mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) { add(name) }
    mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) { add(name) }
    mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { add(name) }
}

/// Has a field of every type that a visitor supports.
struct AllFieldTypes: FieldGroup {
    enum Word: UInt8, TraceWord {
        case red, green, darkBlue
        static let names: [StaticString] = ["red", "green", "darkBlue"]
    }
    struct Inner: FieldGroup {
        var text = ""
        var members: [MemberID] = []
        mutating func fields(_ visitor: inout some FieldVisitor) {
            visitor.field("text", &text)
            visitor.field("members", &members)
        }
    }
    var unsigned: UInt64 = 0
    var integer: Int = 0
    var flag: Bool = false
    var term: Term = 0
    var index: LogIndex = 0
    var revision: Revision = 0
    var lease: LeaseID = 0
    var member: MemberID = 0
    var cluster: ClusterID = 0
    var hash: UInt64 = 0
    var text: String = ""
    var key: TraceBytes = TraceBytes()
    var word: Word = .red
    var inner: Inner = Inner()
    var inners: [Inner] = []
    var members: [MemberID] = []

    static func == (left: AllFieldTypes, right: AllFieldTypes) -> Bool { left.line == right.line }
    func hash(into hasher: inout Hasher) { hasher.combine(line) }

    /// The fields as a JSON object.
    var line: String {
        var json = JSONWriter()
        var copy = self
        json.object { copy.fields(&$0) }
        let written = json.finish()
        return written.view.lossyText
    }

    mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("unsigned", &unsigned)
        visitor.field("integer", &integer)
        visitor.field("flag", &flag)
        visitor.field("term", &term)
        visitor.field("index", &index)
        visitor.field("revision", &revision)
        visitor.field("lease", &lease)
        visitor.field("member_id", &member)
        visitor.field("cluster", &cluster)
        visitor.field(hex: "hash", &hash)
        visitor.field("text", &text)
        visitor.field("key", &key)
        visitor.field("word", &word)
        visitor.field("inner", &inner)
        visitor.field("inners", &inners)
        visitor.field("members", &members)
    }
}

@Suite("Encoding and decoding events")
struct TraceRoundTripTests {
    static let origin = TraceOrigin(member: 0x8e9e_05c5_2164_694d, epoch: BootEpoch(rawValue: 3))

    @Test("a line has the documented format")
    func lineHasDocumentedFormat() throws {
        let record = TraceRecord(
            member: Self.origin.member, epoch: Self.origin.epoch, sequence: .init(rawValue: 17),
            causes: [.init(rawValue: 15)], message: MessageName(ConnectionID(rawValue: 0x5c1f_0a8b_7d3e_2f10), 4),
            time: TraceTime(monotonic: 812, wall: 1_795_169_656_000_000_250),
            event: .gap(.init(first: .init(rawValue: 15), last: .init(rawValue: 17))))
        var json = JSONWriter()
        json.traceLine(record)
        let written = json.finish()
        #expect(
            written.view.lossyText == """
                {"wall":"2026-11-20T10:14:16.000000250Z","mono":812,"member":"8e9e05c52164694d","epoch":3,"seq":17,\
                "causes":[15],"conn":"5c1f0a8b7d3e2f10","ord":4,"event":"gap","first":15,"last":17}

                """)
    }

    /// Emits an event of the given kind with random fields, and returns its record.
    private func emitted(_ row: EventRow, _ filler: inout RandomFiller) throws -> TraceRecord {
        let memory = MemoryTraceSink()
        let tracer = Tracer(to: TraceRecorder(Self.origin, sink: memory))
        // A cause must be an earlier event, so emit events 1 to 4 for ours to refer to.
        for _ in 0..<4 { tracer.emit(MemberStopped(reason: "earlier")) }
        if filler.next() >> 63 == 1 { tracer.cause = EventSequence(rawValue: 2) }
        let message =
            filler.next() >> 63 == 1 ? MessageName(ConnectionID(rawValue: filler.next()), filler.next() >> 3) : nil
        var payload = row.blank
        payload.fields(&filler)
        /// Makes the existential a concrete type.
        func emit<Payload: EventPayload>(_ payload: Payload) {
            tracer.emit(payload, because: [.init(rawValue: 4), .init(rawValue: 1)], message: message)
        }
        emit(payload)
        let record = try #require(memory.records.last)
        #expect(record.event == row.event(payload), "the compact form changed the event")
        #expect(record.causes.map(\.rawValue) == (tracer.cause == .none ? [4, 1] : [2, 4, 1]))
        #expect(record.message == message)
        #expect(record.sequence.rawValue == 5)
        return record
    }

    @Test(
        "a timestamp that doesn't exist, doesn't fit or has another format is rejected",
        arguments: [
            "2026-02-29T10:14:16.000000250Z", "2026-13-01T10:14:16.000000250Z", "2026-11-00T10:14:16.000000250Z",
            "2026-11-20T24:00:00.000000000Z", "2026-11-20T10:60:00.000000000Z", "2026-11-20T10:14:60.000000000Z",
            "9999-11-20T10:14:16.000000250Z", "2026-11-20 10:14:16.000000250Z", "2026-11-20T10:14:16.00000025aZ", "",
        ])
    func invalidTimestamp(text: String) { #expect(wallClock(parsing: text) == nil) }

    @Test("every kind of event round-trips through the compact and JSON formats", arguments: 0..<50)
    func everyEventRoundTrips(seed: UInt64) throws {
        var filler = RandomFiller(seed: seed)
        for row in Event.table.rows {
            var record = try emitted(row, &filler)
            if seed % 2 == 0 { record.time = TraceTime(monotonic: filler.next(), wall: Int64(filler.next() >> 2)) }
            var json = JSONWriter()
            json.traceLine(record)
            json.traceLine(record)
            let lines = json.finish()
            #expect(lines.view.array.count { $0 == UInt8(ascii: "\n") } == 2)
            // The reader must find both records when it receives one byte at a time.
            var reader = TraceLines()
            var records: [TraceRecord] = []
            for offset in 0..<lines.view.count {
                reader.feed(lines.view[offset..<(offset + 1)])
                while let next = try reader.next() { records.append(next) }
            }
            #expect(records == [record, record], "\(row.kind.name)")
            #expect(reader.unfinishedBytes == 0 && reader.lineCount == 2)
        }
    }

    /// Compares `names` with the cases of every enum that an event uses.
    struct WordCollector: FieldVisiting {
        var mismatches: [String] = []
        var enumNames: Set<String> = []
        mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
            enumNames.insert("\(Word.self)")
            for raw in UInt8.min...UInt8.max {
                let caseName = Word(rawValue: raw).map { "\($0)" }
                let listedName = Int(raw) < Word.names.count ? "\(Word.names[Int(raw)])" : nil
                if caseName != listedName {
                    mismatches.append("\(Word.self), case \(raw): \(caseName ?? "-"), \(listedName ?? "-")")
                }
            }
        }
        mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) {}
        mutating func signed(_ name: StaticString?, _ value: inout Int64) {}
        mutating func identifier(_ name: StaticString?, _ value: inout UInt64) {}
        mutating func bool(_ name: StaticString?, _ value: inout Bool) {}
        mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {}
        mutating func text(_ name: StaticString?, _ value: inout String) {}
        mutating func list<Element>(
            _ name: StaticString?, _ values: inout [Element], blank: Element,
            _ element: (inout Element, inout Self) -> Void
        ) {
            var one = blank
            element(&one, &self)
        }
        mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { body(&self) }
    }

    @Test("each traced enum's `names` list matches its cases")
    func enumNamesMatchCases() {
        var collector = WordCollector()
        for row in Event.table.rows {
            var payload = row.blank
            payload.fields(&collector)
        }
        #expect(collector.mismatches.isEmpty)

        // Make sure the test didn't pass by visiting nothing.
        #expect(collector.enumNames.count >= 8)
    }

    @Test(
        "the fast and the general writer write the same lines",
        arguments: 0..<50)
    func fastWriterMatchesStrictWriter(seed: UInt64) throws {
        var filler = RandomFiller(seed: seed)
        for row in Event.table.rows {
            var record = try emitted(row, &filler)
            if seed % 2 == 0 {
                record.time = TraceTime(monotonic: filler.next(), wall: Int64(bitPattern: filler.next()))
            }
            var json = JSONWriter()
            json.traceLine(record)
            let strict = json.finish()
            var compact = CompactWriter()
            compact.write(record)
            var fast = LineTranscoder(Self.origin)
            #expect(try fast.line(compact.view, at: record.time) == record.sequence)
            #expect(fast.buffer.view == strict.view, "\(row.kind.name)")
        }
    }

    @Test("a corrupt line never makes the reader trap", arguments: 0..<60)
    func corruptLinesNeverTrap(seed: UInt64) throws {
        var filler = RandomFiller(seed: seed)
        let syntaxBytes = Array("\"\\{}[],:0a-x ".utf8)
        for row in Event.table.rows {
            var record = try emitted(row, &filler)
            record.time = TraceTime(monotonic: filler.next(), wall: Int64(filler.next() >> 2))
            var json = JSONWriter()
            json.traceLine(record)
            let validLine = json.finish()
            var bytes = validLine.view.array
            // Drop the newline, then overwrite a byte, truncate the line or insert a byte.
            bytes.removeLast()
            let offset = Int(filler.next() % UInt64(bytes.count))
            switch filler.next() % 4 {
            case 0: bytes[offset] = UInt8(truncatingIfNeeded: filler.next())
            case 1: bytes.removeSubrange(offset...)
            case 2: bytes[offset] = syntaxBytes[Int(filler.next() % UInt64(syntaxBytes.count))]
            default: bytes.insert(syntaxBytes[Int(filler.next() % UInt64(syntaxBytes.count))], at: offset)
            }
            let corrupt = ByteSlice(bytes)
            _ = try? TraceRecord(line: corrupt.view)
        }
    }

    @Test("frequent events are recorded identically by the inlined and the general form of `emit`", arguments: 0..<50)
    func inlinedEmitMatchesGeneralEmit(seed: UInt64) throws {
        var filler = RandomFiller(seed: seed)
        let fast = MemoryTraceSink()
        let general = MemoryTraceSink()
        let tracers = [fast, general].map { Tracer(to: TraceRecorder(Self.origin, sink: $0)) }
        for tracer in tracers { for _ in 0..<4 { tracer.emit(MemberStopped(reason: "earlier")) } }
        /// Calls the general form of `emit`.
        func emit<Payload: EventPayload>(_ payload: Payload, because cause: EventSequence) {
            tracers[1].emit(payload, because: cause)
        }
        /// The constraint selects the inlined form of `emit`.
        func emitBothWays<Payload: FrequentEvent>(_ blank: Payload) {
            var payload = blank
            payload.fields(&filler)
            for tracer in tracers { tracer.cause = EventSequence(rawValue: filler.next() >> 62) }
            tracers[1].cause = tracers[0].cause
            let other = EventSequence(rawValue: filler.next() >> 62)
            let sequence = tracers[0].emit(payload, because: other)
            emit(payload, because: other)
            #expect(sequence.rawValue == UInt64(fast.records.count))
        }
        emitBothWays(RequestReceived())
        emitBothWays(RequestProposed())
        emitBothWays(EntryApplied())
        emitBothWays(RevisionWritten())
        emitBothWays(RequestCompleted())
        // Both sinks hold the four earlier events and the five frequent ones.
        #expect(fast.records == general.records && fast.records.count == 9)
        #expect(Event.table.rows.filter { $0.blank is any FrequentEvent }.count == 5, "test every frequent event above")
    }

    @Test(
        "a key passed as a view produces the same record as a copied key",
        arguments: 0...70)
    func borrowedKeyMatchesCopiedKey(length: Int) {
        let padded = ByteSlice((0..<90).map { UInt8($0 + 1) })
        let key = padded.view[3..<(3 + length)]
        let other = padded.view[length..<70]
        let memories = [MemoryTraceSink(), MemoryTraceSink()]
        let tracers = memories.map { Tracer(to: TraceRecorder(Self.origin, sink: $0)) }
        tracers[0].emit(RequestReceivedOf<ByteView>(method: .range, call: 7, key: key, rangeEnd: other, sizeBytes: 1))
        tracers[1].emit(
            RequestReceived(
                method: .range, call: 7, key: TraceBytes(key), rangeEnd: TraceBytes(other), sizeBytes: 1))
        tracers[0].emit(
            RevisionWrittenOf<ByteView>(
                key: key, change: .put, main: 5, sub: 0, create: 5, version: 1, generation: 1, value: other,
                valueBytes: 300))
        tracers[1].emit(
            RevisionWritten(
                key: TraceBytes(key), change: .put, main: 5, sub: 0, create: 5, version: 1, generation: 1,
                value: TraceBytes(other), valueBytes: 300))
        #expect(memories[0].records == memories[1].records && memories[0].records.count == 2)
    }

    @Test("an event that outgrows the record buffer is recorded exactly once")
    func largeEventsAreRecordedOnce() throws {
        let memory = MemoryTraceSink()
        let tracer = Tracer(to: TraceRecorder(Self.origin, sink: memory))
        var expected: [Event] = []
        // Emit longer and longer events, so the block has to grow and the record is written again.
        for length in [0, 900, 960, 961, 1000, 1024, 3000, 3000, 100_000, 5] {
            let reason = String(repeating: "x", count: length)
            tracer.emit(MemberStopped(reason: reason))
            expected.append(.memberStopped(.init(reason: reason)))
            // A key that is too long for TraceBytes to store without an allocation, in a frequent event.
            let key = TraceBytes(ByteSlice([UInt8](repeating: 7, count: 2 * length)))
            tracer.emit(RequestReceived(method: .put, call: 1, key: key, sizeBytes: length))
            expected.append(.requestReceived(.init(method: .put, call: 1, key: key, sizeBytes: length)))
        }

        // Causes must be earlier events, so pad the trace with gaps until there are enough of them.
        for causes in [126, 127, 128, 2000] {
            while expected.count < causes {
                tracer.emit(Gap())
                expected.append(.gap(Gap()))
            }
            let all = (1...UInt64(causes)).map(EventSequence.init(rawValue:))
            tracer.emit(MemberStopped(reason: "many"), because: all)
            expected.append(.memberStopped(.init(reason: "many")))
            #expect(memory.records.last?.causes == all)
            var compact = CompactWriter()
            compact.write(try #require(memory.records.last))
            var lines = LineTranscoder(Self.origin)
            try lines.line(compact.view, at: nil)
            let line = lines.buffer.view
            #expect(try TraceRecord(line: line.prefix(line.count - 1)) == memory.records.last)
        }
        #expect(memory.events == expected)
        #expect(memory.records.map(\.sequence.rawValue) == Array(1...UInt64(expected.count)))
    }

    @Test("both writers escape every byte of a key in the same way", arguments: 0..<9)
    func writersEscapeKeysAlike(offset: Int) throws {
        let times: [TraceTime?] = [
            nil, TraceTime(monotonic: 0, wall: 0), TraceTime(monotonic: 999_999, wall: -1),
            TraceTime(monotonic: 1_000_000, wall: 999_999), TraceTime(monotonic: .max, wall: .max),
        ]
        var fast = LineTranscoder(Self.origin)
        var strict = JSONWriter()
        for byte in UInt8.min...UInt8.max {
            var key = Array("exactly9.".utf8)
            key[offset] = byte
            // Surround the byte with spaces or "#", which are next to the values that need escaping.
            for number in 1..<9 where number != offset { key[number] = byte % 3 == 0 ? 0x20 : 0x23 }
            let record = TraceRecord(
                member: Self.origin.member, epoch: Self.origin.epoch, sequence: .init(rawValue: 1),
                time: times[Int(byte) % times.count],
                event: .requestReceived(.init(method: .put, call: 1, key: TraceBytes(ByteSlice(key)), sizeBytes: 1)))
            var compact = CompactWriter()
            compact.write(record)
            try fast.line(compact.view, at: record.time)
            strict.traceLine(record)
        }
        let written = strict.finish()
        #expect(fast.buffer.view == written.view)
    }

    @Test("both writers produce the same timestamps, however the clocks move between lines")
    func writersFormatTimesAlike() throws {
        var fast = LineTranscoder(Self.origin)
        var strict = JSONWriter()
        let monotonics: [UInt64] = [
            0, 1, 999_999, 1_000_000, 1_000_001, 1_999_999, 2_000_000, 60_000_123_456, 60_000_123_457,
        ]
        let walls: [Int64] = [
            -1, 0, 1_795_169_656_000_000_250, 1_795_169_656_000_999_999, 1_795_169_656_001_000_000, 86_400_000_000_000,
        ]
        // Use every pair of times one after the other. Between two lines, either clock, both or neither may have
        // changed.
        for first in 0..<(monotonics.count * walls.count) {
            for second in 0..<(monotonics.count * walls.count) {
                for index in [first, second] {
                    let record = TraceRecord(
                        member: Self.origin.member, epoch: Self.origin.epoch, sequence: .init(rawValue: 1),
                        time: TraceTime(
                            monotonic: monotonics[index % monotonics.count], wall: walls[index / monotonics.count]),
                        event: .memberStopped(.init(reason: "done")))
                    var compact = CompactWriter()
                    compact.write(record)
                    try fast.line(compact.view, at: record.time)
                    strict.traceLine(record)
                }
            }
        }
        let written = strict.finish()
        #expect(fast.buffer.view == written.view)
    }

    @Test("every type of field can be read back from JSON", arguments: 0..<50)
    func everyFieldTypeRoundTrips(seed: UInt64) throws {
        var filler = RandomFiller(seed: seed)
        var everything = AllFieldTypes()
        everything.fields(&filler)
        let tree = try JSONValue(parsing: everything.line)
        var reader = LineReader(tree)
        var read = AllFieldTypes()
        read.fields(&reader)
        try reader.finish()
        #expect(read == everything)
        #expect(tree["word"]?.string == "\(everything.word)")
        #expect(tree["member_id"]?.string == "\(everything.member)")
    }

    @Test("field names are unique within an event and the envelope, and contain only lowercase letters, digits and `_`")
    func fieldNamesAreUniqueAndLowercase() {
        func isLowercaseOrDigit(_ byte: UInt8) -> Bool { "abcdefghijklmnopqrstuvwxyz0123456789".utf8.contains(byte) }
        for row in Event.table.rows {
            var collector = NameCollector()
            var payload = row.blank
            payload.fields(&collector)
            #expect(Set(collector.names).count == collector.names.count, "\(row.kind.name): \(collector.names)")
            #expect(Set(collector.names).isDisjoint(with: envelopeNames), "\(row.kind.name): \(collector.names)")
            for name in collector.names {
                #expect(
                    name.utf8.allSatisfy { isLowercaseOrDigit($0) || $0 == UInt8(ascii: "_") }, "\(name)")
            }
            #expect(
                "\(row.kind.name)".utf8.allSatisfy { isLowercaseOrDigit($0) || $0 == UInt8(ascii: "-") })
        }
    }

    @Test(
        "an invalid line is reported with the reason, and the next line can be read",
        arguments: [
            (#"{"#, "line 1: JSON, byte 1: unexpected end of JSON input"),
            (
                #"{"member":"1","epoch":1,"seq":1}"#,
                "line 1: the field \"event\" is missing or has an invalid value"
            ),
            (
                #"{"member":"1","epoch":1,"seq":1,"event":"tea-time"}"#,
                "line 1: the event \"tea-time\" is unknown; the trace was probably written by a newer version of this binary"
            ),
            (
                #"{"member":1,"epoch":1,"seq":1,"event":"gap","first":1,"last":1}"#,
                "line 1: the field \"member\" is missing or has an invalid value"
            ),
            (
                #"{"member":"1","epoch":1,"seq":1,"event":"gap","first":1}"#,
                "line 1: the field \"last\" is missing or has an invalid value"
            ),
            (
                #"{"member":"1","epoch":1,"seq":1,"event":"gap","first":1,"last":18446744073709551616}"#,
                "line 1: the field \"last\" is missing or has an invalid value"
            ),
            (
                #"{"wall":"yesterday","mono":1,"member":"1","epoch":1,"seq":1,"event":"gap","first":1,"last":1}"#,
                "line 1: the field \"wall\" is missing or has an invalid value"
            ),
            (#"[]"#, "line 1: the field \"member\" is missing or has an invalid value"),
        ])
    func reportsInvalidLineAndContinues(line: String, reason: String) throws {
        var lines = TraceLines()
        let input = ByteSlice(
            utf8: line + "\n\n" + #"{"last":2,"seq":1,"x":[{}],"event":"gap","epoch":1,"member":"a","first":1}"#
                + "\n{\"mem")
        withExtendedLifetime(input) { lines.feed(input.view) }
        var message = ""
        do { _ = try lines.next() } catch { message = error.description }
        #expect(message == reason)
        // Fields in another order and unknown fields are allowed.
        let record = try lines.next()
        #expect(record?.member == 0xa)
        #expect(record?.event == .gap(Gap(first: .init(rawValue: 1), last: .init(rawValue: 2))))
        #expect(try lines.next() == nil)

        // The input ends with the first five bytes of another line.
        #expect(lines.unfinishedBytes == 5)
    }

    @Test("a line above the length limit is an error")
    func rejectsOverlongLine() {
        var lines = TraceLines(lineLimitBytes: 100)
        let input = ByteSlice([UInt8](repeating: UInt8(ascii: " "), count: 101))
        withExtendedLifetime(input) { lines.feed(input.view) }
        #expect(throws: TraceReadError.self) { try lines.next() }
        #expect(lines.unfinishedBytes == 0)
    }

    @Test("corrupt compact records cause errors, never traps", arguments: 0..<200)
    func corruptRecordsNeverTrap(seed: UInt64) throws {
        var filler = RandomFiller(seed: seed)
        for row in Event.table.rows {
            final class CapturingSink: TraceSink {
                var bytes: [UInt8] = []
                func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
                    bytes = record.array
                }
            }
            let sink = CapturingSink()
            let tracer = Tracer(to: TraceRecorder(Self.origin, sink: sink))
            var payload = row.blank
            payload.fields(&filler)
            /// Makes the existential a concrete type.
            func emit<Payload: EventPayload>(_ payload: Payload) { tracer.emit(payload) }
            emit(payload)
            var bytes = sink.bytes
            let offset = Int(filler.next() % UInt64(bytes.count))
            switch filler.next() % 3 {
            case 0: bytes[offset] = UInt8(truncatingIfNeeded: filler.next())
            case 1: bytes.removeSubrange(offset...)
            default: bytes.insert(UInt8(truncatingIfNeeded: filler.next()), at: offset)
            }
            let corrupt = ByteSlice(bytes)
            withExtendedLifetime(corrupt) {
                // The decoder and the transcoder must agree on whether the record is still valid.
                let record = try? TraceRecord(compact: corrupt.view, from: Self.origin)
                var lines = LineTranscoder(Self.origin)
                do {
                    try lines.line(corrupt.view, at: nil)
                    #expect(record != nil, "a line was written for a corrupt record")
                } catch {
                    #expect(lines.buffer.view.isEmpty, "an incomplete line was left")
                    #expect(record == nil)
                }
            }
        }
    }

    @Test(
        "times are written in RFC 3339 format and can be read back",
        arguments: [
            (Int64(0), "1970-01-01T00:00:00.000000000Z"), (-1, "1969-12-31T23:59:59.999999999Z"),
            (951_782_400_000_000_000, "2000-02-29T00:00:00.000000000Z"),
            (4_107_542_399_123_456_789, "2100-02-28T23:59:59.123456789Z"),
            (4_107_542_400_000_000_000, "2100-03-01T00:00:00.000000000Z"),
            (1_709_164_800_000_000_001, "2024-02-29T00:00:00.000000001Z"),
            (1_735_689_599_999_999_999, "2024-12-31T23:59:59.999999999Z"),
            (Int64.max, "2262-04-11T23:47:16.854775807Z"),
        ])
    func timestampsRoundTrip(nanoseconds: Int64, text: String) throws {
        let record = TraceRecord(
            member: 1, epoch: .init(rawValue: 1), sequence: .init(rawValue: 1),
            time: .init(monotonic: 0, wall: nanoseconds),
            event: .memberStopped(.init(reason: "")))
        var json = JSONWriter()
        json.traceLine(record)
        let line = json.finish()
        #expect(line.view.lossyText.contains(text))
        #expect(try TraceRecord(line: line.view.prefix(line.view.count - 1)) == record)
    }
}
