// ExternalClients.swift: lets code outside the simulator send arbitrary requests to a simulated member.
//
// The simulator's own clients (Clients.swift) only send requests that it knows how to check. Someone typing commands
// into the sandbox needs more than that. So an external client passes in an encoded request and a callback, and gets
// the encoded response back unchecked. If the member crashes before responding, the callback is never called.

package import Bytes
package import Identifiers
package import Member
package import Watch

/// The outcome of an external client's request: a protobuf-encoded response or an error message.
package enum ExternalClientReply {
    case response(ByteSlice)
    case error(String)
}

/// The callbacks that external clients have registered.
struct ExternalClients {
    /// One for each pending request, by request number. It's removed when the reply arrives.
    var calls: [UInt64: (ExternalClientReply) -> Void] = [:]
    /// One for each open watch stream.
    var watches: [WatchStreamID: (ByteSlice) -> Void] = [:]
}

extension Cluster {
    /// Sends an encoded request to a member with full permissions, and returns the ID it has in the trace. If the
    /// member is down or paused, the request is lost. A snapshot request gets the whole database file as its response.
    package func call(
        _ method: Member.Method, _ request: ByteSlice, at id: MemberID, reply: @escaping (ExternalClientReply) -> Void
    ) -> RequestID {
        let number = allocateRequestNumber()
        externalClients.calls[number] = reply
        let requestID = RequestID(number: number)
        turn(member(id)) { process, output in
            // For a snapshot, the member only pins a version of its database. `respondWithDatabase` then copies it.
            if method == .snapshot { return process.pin(as: requestID) }
            process.request(method, request.view, as: requestID, from: .server, into: &output)
        }
        return requestID
    }

    /// Opens a watch stream with an encoded `WatchRequest`, and calls `receive` with each encoded response. That
    /// happens in the middle of the member's turn, so `receive` must not start another, for example by sending a
    /// request.
    package func watch(_ request: ByteSlice, at id: MemberID, receive: @escaping (ByteSlice) -> Void) -> WatchStreamID {
        let stream = allocateStreamID()
        externalClients.watches[stream] = receive
        turn(member(id)) { process, output in
            process.openWatch(stream)
            process.watchRequest(stream, request.view, from: .server, into: &output)
        }
        return stream
    }

    /// Closes a watch stream. Its callback won't be called again.
    package func endWatch(_ stream: WatchStreamID, at id: MemberID) {
        externalClients.watches[stream] = nil
        turn(member(id)) { process, _ in process.closeWatch(stream) }
    }
}
