// SegmentSize.swift: how large a WAL segment is.
//
// A member preallocates its current segment and the next one, so even an empty member takes twice this much disk space.
// Tutorials, labs and playgrounds run dozens of members on one disk, so they choose a smaller size. The server reads it
// from `--wal-file-bytes` or ETCD_WAL_FILE_BYTES, and a restore from the variable.
//
// The size isn't stored anywhere. It only decides when to start the next segment, so it can change at any restart.

package enum SegmentSize {
    /// The same size as in etcd.
    package static let defaultBytes = 64_000_000
    /// What `isValid` accepts, for error messages.
    package static let requirement = "expected a multiple of 4096 from 64 KiB to 1 GiB"

    /// Whether a user may choose this size. Tests use smaller ones.
    package static func isValid(_ bytes: UInt64) -> Bool {
        bytes >= 64 << 10 && bytes <= 1 << 30 && bytes.isMultiple(of: 4096)
    }
}
