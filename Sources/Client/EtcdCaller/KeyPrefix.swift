// KeyPrefix.swift: a request for all keys that begin with the same bytes.
//
// etcd has no directories, only keys in the order of their bytes. "Everything in /config/" is a range, from the prefix
// itself to the first key that can no longer have it:
//
//     /config/   /config/host   /config/port   /config0         0 is the character after /
//     [------------- in the range ------------)
//
// READ NEXT  ClientSettings.swift

package import Bytes

/// The `key` and the `rangeEnd` of such a request. An end of one zero byte means "no upper limit".
package func prefixRange(_ prefix: ByteSlice) -> (key: ByteSlice, end: ByteSlice) {
    var bytes = prefix.array
    while let last = bytes.popLast() {
        if last < UInt8.max { return (prefix, ByteSlice(bytes + [last + 1])) }
    }

    return (prefix.isEmpty ? [0] : prefix, [0])
}
