// KeyPrefix.swift: converts a key prefix to a key range.
//
// etcd has no directories, only keys sorted by their bytes. "Everything in /config/" is a range, from the prefix itself
// up to the first key that sorts after everything with that prefix:
//
//     /config/   /config/host   /config/port   /config0         0 is the character after /
//     [------------- in the range ------------)
//
// READ NEXT  ClientSettings.swift

package import Bytes

/// Returns the `key` and `rangeEnd` that select all keys with a prefix. An end of one zero byte means "no upper bound".
package func prefixRange(_ prefix: ByteSlice) -> (key: ByteSlice, end: ByteSlice) {
    // Increment the last byte. A trailing 0xFF can't be incremented, so drop it and try the byte before.
    var bytes = prefix.array
    while let last = bytes.popLast() {
        if last < UInt8.max { return (prefix, ByteSlice(bytes + [last + 1])) }
    }

    // The prefix is empty or all 0xFF, so there's no upper bound. Keys can't be empty, so the lowest is a zero byte.
    return (prefix.isEmpty ? [0] : prefix, [0])
}
