// StoreError.swift: rejected requests, and fatal errors.
//
// If a request is rejected, nothing has been changed, and every member rejects it in the same way. The client
// receives the error. If the file is damaged or cannot be written, this member cannot execute an entry that the
// cluster has committed. It must stop, because continuing would make its data differ from that of the other
// members.
//
// This is the last file of the module. Watch/Watch.swift continues: it sends the changes to clients.

package import BoltFile
import Bytes
package import EtcdAPI
import Protobuf

package enum StoreError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The request is invalid. Return this error to the client.
    case rejected(APIError)
    /// The budget of a slice is spent. This never leaves the module (Reader.swift).
    case paused
    /// The file cannot be read or written. Stop the member.
    case file(BoltError)
    /// An entry of the log puts a key of this length, which etcd rejects before it proposes the entry. Stop the member.
    case impossibleKey(bytes: Int)
    /// The bucket `key` contains something that etcd does not write. Stop the member.
    case corrupt(revision: KeyRevision?, why: String)

    package var description: String {
        switch self {
        case .rejected(let error): error.description
        case .paused: "a read has paused"
        case .file(let error): error.description
        case .impossibleKey(let count):
            "an entry of the log puts a key of \(count) bytes, which no etcd accepts from a client. The log is damaged: "
                + "restore this member from a snapshot, or remove it and add it again."
        case .corrupt(let revision, let why):
            "bucket \"key\"\(revision.map { ", revision \($0)" } ?? ""): \(why). The history of the keys is damaged: "
                + "restore this member from a snapshot, or remove it and add it again."
        }
    }
}

/// Accesses the file. An error stops the member.
@inline(__always)
@discardableResult
func onFile<Result>(_ body: () throws(BoltError) -> Result) throws(StoreError) -> Result {
    do throws(BoltError) { return try body() } catch { throw .file(error) }
}

extension KeyValue.View {
    /// Decodes a stored pair as a view, without copying it.
    @inline(__always)
    init(stored bytes: ByteView, at revision: KeyRevision) throws(StoreError) {
        do throws(WireError) { try self.init(decoding: bytes) } catch {
            throw .corrupt(revision: revision, why: "its value is not a key-value pair: \(error)")
        }
    }
}
