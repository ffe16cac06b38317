// LoggedRequest.swift: decodes a client's request after etcd has logged or stored it.
//
// Any version of etcd may have written these bytes, so we read them leniently (Protobuf/WireOptions.swift). Only tools
// decode a whole entry this way. A running member does it piece by piece (Apply/Command.swift).
//
// READ NEXT  LockQueue.swift

package import Bytes
package import Protobuf

extension InternalRaftRequest {
    /// Decodes the data of a log entry. Throws if it's corrupt, or holds a `V2Request` instead.
    package init(logged data: ByteSlice) throws(WireError) {
        // etcd 3.7 can log a client's request with a wrong wire type in it. At the top level, though, that's how we
        // tell the two kinds of entry apart. If we call `merge` directly, only nested messages skip such fields.
        self.init()
        var reader = WireReader(data.view, levels: WireReader.storedDepthLimit, options: .skipsWrongWireTypes)
        defer { withExtendedLifetime(data) {} }
        try merge(from: &reader, in: data)
    }
}

extension AuthUser {
    /// Decodes a user's record in the database. etcd copies the `options` from the request, however they're encoded.
    package init(stored record: ByteView) throws(WireError) {
        try self.init(decoding: record, options: .skipsWrongWireTypes)
    }
}
