// GatewayBatch.swift: converts the JSON requests in a gateway call's body to Protobuf, a limited number at a time.
//
// Most methods take one request, but the body of a bidirectional stream such as a watch can hold any number of JSON
// values in a row. A batch converts the first few and keeps the remainder, which becomes the next batch. Converting is
// a pure function of the body, so it can run on a background thread.
//
// READ NEXT  GatewayOutput.swift

internal import Bytes
internal import EtcdAPI
internal import Protobuf

/// The next messages of a request body, converted to Protobuf: up to `limit` for a bidirectional stream, otherwise one.
struct GatewayBatch: Sendable {
    /// Bounds how many requests one client can hand to the event loop at once.
    private static let limit = 500

    private(set) var messages: [ByteSlice] = []
    /// The unparsed remainder of the body, if we stopped because we reached `limit`.
    private(set) var rest: GatewayStream?
    /// Why the value after `messages` couldn't be parsed. The client only sees this error if it's about the call's
    /// first message. As in etcd, a later one just ends the request stream.
    private(set) var error: GatewayRejection?

    init(from stream: GatewayStream, _ method: CallSchema) {
        var values = stream
        let streamsRequests = method.kind == .bidirectional
        do throws(GatewayRejection) {
            while messages.count < (streamsRequests ? Self.limit : 1) {
                guard let next = try GatewayJSON.api.read(from: &values, as: method.request) else {
                    // If the call takes a single request, an empty body means a request with no fields set.
                    if !streamsRequests { messages = [ByteSlice()] }
                    return
                }
                messages.append(next)
            }
            if streamsRequests { rest = values }
        } catch {
            self.error = error
        }
    }
}
