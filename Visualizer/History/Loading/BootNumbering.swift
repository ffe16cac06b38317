// BootNumbering.swift: keeping boots apart when they come from different trace directories.
//
// A member counts its boots in its trace directory. If a restored cluster has the old one's IDs but traces to a new
// directory, the count starts over, and two different boots are both "n1, boot 1".
//
// Every trace file begins with its boot's `member-started` event, whose timestamp tells the two apart. So when a number
// is already taken, we move that boot and the ones that follow it past the boots that we've seen.
//
// READ NEXT  BootLayout.swift

import Identifiers
import Trace

/// Gives different boots of a member different epochs. It has to see each file's records in order.
struct BootNumbering {
    private struct NumberedBoot {
        /// Its `member-started` event, as it appears in the file.
        let header: TraceRecord
        let epoch: BootEpoch
    }

    private var boots: [MemberID: [NumberedBoot]] = [:]
    /// What to add to the epochs in each member's current file.
    private var offsets: [MemberID: UInt64] = [:]

    mutating func renumber(_ record: inout TraceRecord) {
        if record.sequence.rawValue == 1, case .memberStarted = record.event {
            offsets[record.member] = epoch(ofBoot: record).rawValue &- record.epoch.rawValue
        }
        record.epoch.rawValue &+= offsets[record.member] ?? 0
    }

    private mutating func epoch(ofBoot header: TraceRecord) -> BootEpoch {
        let known = boots[header.member] ?? []
        if let same = known.first(where: { $0.header.epoch == header.epoch && $0.header.time == header.time }) {
            return same.epoch
        }

        var epoch = BootEpoch(rawValue: header.epoch.rawValue &+ (offsets[header.member] ?? 0))
        if known.contains(where: { $0.epoch == epoch }), let highest = known.map(\.epoch).max() {
            epoch = BootEpoch(rawValue: highest.rawValue &+ 1)
        }
        boots[header.member, default: []].append(NumberedBoot(header: header, epoch: epoch))
        return epoch
    }
}
