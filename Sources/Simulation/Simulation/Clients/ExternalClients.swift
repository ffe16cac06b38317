// ExternalClients.swift: clients that can send any request, such as a person at the prompt of the sandbox.
//
// The clients of Clients.swift send only what the simulator can check. A visitor receives the bytes of its response,
// and judges them itself. If its member crashes, it receives nothing.

package import Bytes
package import Identifiers
package import Member
package import Watch

/// What a member replies to a visitor.
package enum ExternalClientReply {
    case response(ByteSlice)
    case error(String)
}

struct ExternalClients {
    var calls: [UInt64: (ExternalClientReply) -> Void] = [:]
    var watches: [WatchStreamID: (ByteSlice) -> Void] = [:]
}

extension Cluster {
    /// Passes an encoded request to a member, if it runs. Returns the ID that the request has in the trace. The
    /// response to a request for a snapshot is the whole database.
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

    /// Opens a stream with an encoded `WatchRequest`. `receive` must not start a turn.
    package func watch(_ request: ByteSlice, at id: MemberID, receive: @escaping (ByteSlice) -> Void) -> WatchStreamID {
        let stream = allocateStreamID()
        externalClients.watches[stream] = receive
        turn(member(id)) { process, output in
            process.openWatch(stream)
            process.watchRequest(stream, request.view, from: .server, into: &output)
        }
        return stream
    }

    package func endWatch(_ stream: WatchStreamID, at id: MemberID) {
        externalClients.watches[stream] = nil
        turn(member(id)) { process, _ in process.closeWatch(stream) }
    }
}
