// TraceFollower.swift: the newest events of a running cluster, without reading its traces again and again.
//
// Under `load`, the members write megabytes of events per second, and the live page wants them twice per second. The
// follower stores how far it has read each file, and reads only what was added. It keeps two things:
//
//     ...s....r.v.r......f....k....[..............]
//        landmarks                  the newest events, all of them
//
// LANDMARKS are the last few starts, roles, votes, faults, entries and changes of keys. They say who leads and which
// member is down, and they keep an election on the page when the writes after it have replaced everything else.
//
// This compares the clocks of the members, which run on one machine.
//
// READ NEXT  LivePage.swift

import Bytes
import Diagrams
import Disk
import Files
import Prompts
import Trace
import TraceModel

struct TraceFollower {
    /// A line of a trace. Each begins with its time of day, so sorting the lines as text sorts them by time.
    private struct Line {
        let member: Substring
        let text: ByteSlice
    }

    private let cluster: Cluster
    private var directory: String { cluster.traceDirectory }
    private let limit: Int
    /// For each file, the last line that was read, and where the next one begins.
    private var places: [String: (line: ByteSlice, end: Int)] = [:]
    /// At most `limit` lines, oldest first.
    private var newest: [Line] = []
    /// Older lines, by member and kind of event.
    private var landmarks: [Substring: [ByteSlice: [ByteSlice]]] = [:]
    private var hasDropped = false

    /// `limit` is the number of the newest events to keep.
    init(_ cluster: Cluster, keeping limit: Int) {
        self.cluster = cluster
        self.limit = limit
    }

    /// Reads what the members have added. A file that cannot be read is skipped: members delete their oldest ones.
    mutating func update() {
        let names = ((try? FileSystem().list(directory)) ?? []).filter { $0.hasSuffix(".ndjson") }.sorted()
        places = places.filter { names.contains($0.key) }
        for name in names { try? read(name) }
    }

    /// What has been read. The keys of `load` are hidden, because they would displace all others.
    func request(titled title: String) -> PictureRequest {
        var loader = HistoryLoader()
        (loader.isExcerpt, loader.running) = (hasDropped, cluster.running)
        for text in landmarks.values.flatMap(\.values).joined() + newest.map(\.text) {
            do { try loader.add(line: text.view) } catch { loader.note("a line cannot be read: \(error)") }
        }
        var request = PictureRequest(loader.finish(), title: title)
        request.filter.hiddenKeys = [LoadRequest.prefix]
        return request
    }

    private mutating func read(_ name: String) throws(DiskError) {
        let (disk, path) = (FileSystem(), joinPath(directory, name))
        let (known, end) = places[name] ?? (ByteSlice(), 0)
        guard let size = try disk.status(of: path)?.size, size != end else { return }
        var added = ByteBuffer()
        var offset = max(0, end - known.count - 1)
        _ = try disk.open(path, .reading).read(max(0, size - offset), at: offset, into: &added)
        // The member has removed the heartbeats from the file, so all lines have moved.
        if !added.view.starts(with: known.view) {
            added.removeAll()
            offset = 0
            _ = try disk.open(path, .reading).read(size, at: 0, into: &added)
        }
        let (text, member) = (added.view, name.prefix { $0 != "-" })
        var (start, last) = (0, known)
        // The last line may be incomplete. It is read again next time.
        while let length = text.dropFirst(start).firstIndex(of: UInt8(ascii: "\n")) {
            last = ByteSlice(copying: text[start..<start + length])
            let isKnown = offset > 0 ? start == 0 : last <= known
            if !isKnown { newest.append(Line(member: member, text: last)) }
            start += length + 1
        }
        places[name] = (last, offset + start)
        newest.sort { $0.text < $1.text }
        let excess = max(0, newest.count - limit)
        for line in newest.prefix(excess) { keepIfLandmark(line) }
        newest.removeFirst(excess)
        if excess > 0 { hasDropped = true }
    }

    // MARK: Landmarks

    /// How many events of each kind are kept for each member.
    private static let landmarkLimits = Dictionary(
        uniqueKeysWithValues: (storyKinds.map { ($0, 30) } + progressKinds.map { ($0, 1) })
            .map { (ByteSlice(utf8: $0.name.description), $1) })
    private static let storyKinds = [
        MemberStarted.kind, MemberStopped.kind, MemberNamed.kind, FaultInjected.kind, RaftStarted.kind,
        RoleChanged.kind, LeaderKnown.kind, TimeoutFired.kind, QuorumLost.kind, VoteDecided.kind, VoteCounted.kind,
        ConfigurationChanged.kind, StoreRestored.kind, RevisionWritten.kind, DiskOverdue.kind, TransferChanged.kind,
        EntriesAppended.kind, EntriesTruncated.kind, SnapshotRestored.kind,
    ]
    /// Without these, a member that is down would seem to have the indexes with which it started.
    private static let progressKinds = [WriteDurable.kind, CommitAdvanced.kind, EntriesApplied.kind]
    private static let (eventField, keyField) = (ByteSlice(utf8: #""event":""#), ByteSlice(utf8: #""key":""#))
    private static let loadPrefix = ByteSlice(utf8: LoadRequest.prefix)

    private mutating func keepIfLandmark(_ line: Line) {
        guard let kind = Self.text(after: Self.eventField, in: line.text), let limit = Self.landmarkLimits[kind]
        else { return }
        if let key = Self.text(after: Self.keyField, in: line.text), key.view.starts(with: Self.loadPrefix.view) {
            return
        }
        var kept = landmarks[line.member]?[kind] ?? []
        // Each file repeats the first event of its run.
        if !kept.contains(line.text) { kept.append(line.text) }
        landmarks[line.member, default: [:]][kind] = kept.suffix(limit)
    }

    /// The text from the end of `field` to the next quotation mark. Decoding each line would cost much more.
    private static func text(after field: ByteSlice, in line: ByteSlice) -> ByteSlice? {
        let (view, wanted) = (line.view, field.view)
        for start in 0..<max(0, view.count - wanted.count)
        where view[start + 1] == wanted[1] && view.dropFirst(start).starts(with: wanted) {
            let rest = line.dropFirst(start + wanted.count)
            return rest.view.firstIndex(of: UInt8(ascii: "\"")).map(rest.prefix)
        }
        return nil
    }
}
