// NetworkDecoders.swift: decoders of HTTP and gRPC.
//
// Other decoders process an input in one step. Here the input is a series of the peer's frames, because the state of an
// HTTP/2 session changes with each frame and with what our handlers do in between. Our side responds to every request,
// and takes all output from the session.
//
//     http2-server   frames of a client, after the preface that every client sends first
//     http2-client   frames of a server, while a request of ours is waiting for a response
//
// HTTP/1.1 and the framing of gRPC are simpler. For them, we check that the result does not depend on how the input is
// split into parts.
//
//     http1-request  the head of a request
//     http1-response the head of a response
//     http1-chunks   a chunked body, complete and in parts
//     websocket      the frames of a WebSocket, complete and in parts
//     grpc-frames    the messages of a stream, complete and in parts, plain and compressed with gzip
//     grpc-fields    timeouts and status messages
//     peer-frames    both streams of Raft messages between members, complete and in parts
//
// READ NEXT  Seeds.swift: the first inputs.

import Bytes
import GRPC
import HTTP
import HTTP2Session
import Identifiers
import Peers
import RaftMessages

extension Decoder {
    /// The size limit that we give the HTTP/1.1 parser for a head: the first line and the header fields.
    private static let maxHeadBytes = 4096
    /// The message size limit for WebSocket and gRPC. It's small so that fuzzed inputs can exceed it.
    private static let maxMessageBytes = 10_000

    /// The fuzz targets. Those that check splitting decode the input twice: in one piece, and split at an arbitrary
    /// point (after a third).
    static var network: [Decoder] {
        [
            Decoder("http2-server") { input in
                let driver = SessionDriver(isClient: false)
                driver.receive("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
                driver.receive(ByteSlice(copying: input))
                driver.finish()
            },
            // Send a request first, so the fuzzed frames have an open stream to respond on.
            Decoder("http2-client") { input in
                let driver = SessionDriver(isClient: true)
                let head = HeaderList([
                    (":method", "GET"), (":scheme", "http"), (":authority", "test"), (":path", "/x"),
                ])
                _ = try? driver.session.request(head, hasBody: false, handler: driver)
                driver.receive(ByteSlice(copying: input))
                driver.finish()
            },
            Decoder("http1-request") { input in
                checkHead(input, isRequest: true)

                // The seeds contain no HTTP heads, so also try the input between a valid first line and a valid end.
                // That gets it to the header field parser.
                var head = ByteBuffer()
                head.append(literal: "POST /x HTTP/1.1\r\nHost: a\r\n")
                head.append(input)
                head.append(literal: "\r\n\r\n")
                checkHead(head.view, isRequest: true)
            },
            Decoder("http1-response") { input in
                checkHead(input, isRequest: false)
                var head = ByteBuffer()
                head.append(literal: "HTTP/1.1 200 OK\r\n")
                head.append(input)
                head.append(literal: "\r\n\r\n")
                checkHead(head.view, isRequest: false)
            },
            Decoder("http1-chunks") { input in
                let unsplit = chunkedBody(input, splitAt: 0)
                let split = chunkedBody(input, splitAt: input.count / 3)
                precondition(unsplit == split, "the result depends on how the input was split")
            },
            Decoder("websocket") { input in
                let unsplit = webSocketEvents(input, splitAt: 0)
                let split = webSocketEvents(input, splitAt: input.count / 3)
                precondition(unsplit == split, "the result depends on how the input was split")
            },
            Decoder("grpc-frames") { input in
                for encoding in [GRPCEncoding.identity, .gzip] {
                    let unsplit = grpcMessages(input, encoding, splitAt: 0)
                    let split = grpcMessages(input, encoding, splitAt: input.count / 3)
                    precondition(unsplit == split, "the result depends on how the input was split")
                }
            },
            Decoder("peer-frames") { input in
                for kind in StreamKind.allCases {
                    let unsplit = raftMessages(input, kind, splitAt: 0)
                    let split = raftMessages(input, kind, splitAt: input.count / 3)
                    precondition(unsplit == split, "the result depends on how the input was split")
                }
            },
            Decoder("grpc-fields") { input in
                // Formatting may round a timeout up, but never down.
                if let timeout = GRPCTimeout.parse(input) {
                    let written = ByteSlice(utf8: GRPCTimeout.format(timeout))
                    precondition(
                        GRPCTimeout.parse(written.view)! >= timeout,
                        "a timeout became shorter when it was written and read again")
                }

                // A status message must survive percent-encoding.
                let text = ByteSlice(utf8: PercentCoding.encode(PercentCoding.decode(input)))
                precondition(PercentCoding.decode(text.view) == PercentCoding.decode(input), "a text changed")
            },
        ]
    }

    /// Parses an HTTP/1.1 head. The result must be either well formed, or an error with a 4xx or 5xx status.
    private static func checkHead(_ input: ByteView, isRequest: Bool) {
        var finder = HTTP1HeadFinder()
        let fields = HeaderList()
        do {
            // Find the empty line that ends the head. The finder doesn't count the final line feed toward the limit.
            guard let end = try finder.end(in: input, limit: maxHeadBytes) else { return }
            precondition(
                end <= input.count && end <= maxHeadBytes + 1, "the end of a head is after the input or the limit")
            let head = input.prefix(end)
            if isRequest {
                _ = try HTTP1Parser.request(head, into: fields)
                precondition(fields[":path"] != nil && fields[":method"] != nil, "a request has no method or no path")
            } else {
                let reply = try HTTP1Parser.response(head, into: fields)
                precondition(reply.status >= 100 && reply.status <= 999, "a status does not have three digits")
            }

            // The parsed size must be linear in the input. The bound is loose: it leaves room for 32 bytes of overhead
            // per field, and for the pseudo-headers that the parser adds.
            precondition(fields.listBytes <= 64 * end + 1000, "the header fields use too much memory")
        } catch {
            precondition((400...599).contains(error.status), "an error has an invalid status")
        }
    }

    /// What has been decoded of a chunked body, and whether its end was reached.
    private struct ChunkedBody: Equatable {
        let bytes: [UInt8]
        let isComplete: Bool
    }

    /// Decodes a chunked body in two parts. Returns nil if it is invalid.
    private static func chunkedBody(_ input: ByteView, splitAt offset: Int) -> ChunkedBody? {
        var decoder = ChunkDecoder()
        var body: [UInt8] = []
        do {
            for piece in [input.prefix(offset), input.dropFirst(offset)] where !decoder.isDone {
                let consumed = try decoder.decode(piece) { body += $0.array }
                precondition(
                    consumed == piece.count || decoder.isDone, "the decoder stopped before the end of the body")
            }
        } catch {
            return nil
        }
        return ChunkedBody(bytes: body, isComplete: decoder.isDone)
    }

    /// Reads the frames of a client in two parts. If reading fails, the last element contains the error.
    private static func webSocketEvents(_ input: ByteView, splitAt offset: Int) -> [WebSocketEvent] {
        var reader = WebSocketReader(limit: maxMessageBytes)
        var buffer = ByteBuffer()
        var decoded: [WebSocketEvent] = []
        do throws(WebSocketCloseReason) {
            for piece in [input.prefix(offset), input.dropFirst(offset)] {
                buffer.append(piece)
                while let event = try reader.next(from: &buffer) {
                    if case .message(let message) = event {
                        precondition(message.count <= maxMessageBytes, "a message exceeds the limit")
                    }
                    decoded.append(event)
                }
            }
        } catch {
            precondition(WebSocketCloseReason.isSendable(error.code), "a close frame would have a reserved code")
            decoded.append(.close(payload: ByteSlice(utf8: "\(error.code) \(error.reason)")))
        }
        return decoded
    }

    /// Decodes a peer stream in two parts. Returns the Raft messages before the first error.
    private static func raftMessages(_ input: ByteView, _ kind: StreamKind, splitAt offset: Int) -> [Message] {
        var reader = FrameReader(kind, from: 1, to: 2)
        var decoded: [Message] = []
        for piece in [input.prefix(offset), input.dropFirst(offset)] {
            guard (try? reader.read(piece, { message, _ in decoded.append(message) })) != nil else { break }
        }
        return decoded
    }

    /// Decodes the messages of a stream in two parts. If decoding fails, the last element is the error.
    private static func grpcMessages(_ input: ByteView, _ encoding: GRPCEncoding, splitAt offset: Int) -> [[UInt8]] {
        var deframer = GRPCDeframer(limit: maxMessageBytes, encoding: encoding)
        var decoded: [[UInt8]] = []
        do {
            for piece in [input.prefix(offset), input.dropFirst(offset)] {
                try deframer.take(piece) { message in
                    precondition(message.count <= maxMessageBytes, "a message exceeds the limit")
                    decoded.append(message.array)
                    return true
                }
            }
        } catch {
            decoded.append(Array("\(error)".utf8))
        }
        return decoded
    }
}

/// Drives our side of an HTTP/2 session. It reads every head, responds to every request, and discards the output.
private final class SessionDriver: HTTP2SessionDelegate, HTTP2StreamHandler {
    private(set) var session: HTTP2Session!
    private let isClient: Bool
    private var output = ByteBuffer()
    /// The streams that the peer has opened and that haven't closed yet.
    private var openStreams: [HTTP2Stream] = []
    /// The total size of the fields and bodies received. Nothing checks it: it only consumes what the session delivers.
    private var receivedBytes = 0

    init(isClient: Bool) {
        self.isClient = isClient
        var options = HTTP2Session.Options()
        options.isClient = isClient
        options.maxConcurrentStreams = 100
        session = HTTP2Session(options, delegate: self)
    }

    /// Processes input in two parts, because a network can split it anywhere.
    func receive(_ bytes: ByteSlice) {
        let offset = bytes.count / 3
        for piece in [bytes.prefix(offset), bytes.dropFirst(offset)] {
            do {
                try session.receive(piece.view)
            } catch {
                precondition(!error.reason.isEmpty, "an error has no explanation")
            }

            // Drain the output 16 KiB at a time. A batch may overshoot that, but we treat 4 MiB as runaway output.
            var hasMoreOutput = true
            while hasMoreOutput {
                hasMoreOutput = session.produce(into: &output, limit: 16_384)
                precondition(output.count < 1 << 22, "the session produces too much output")
                output.removeAll()
            }
        }
    }

    /// Closes the connection. Every stream must be notified, so that it releases its handler.
    func finish() {
        session.closeAllStreams(.cancel)
        precondition(openStreams.isEmpty, "a stream is still open after the connection was closed")
    }

    /// Reads every field, so a bad pointer or length is detected.
    private func readFields(_ head: HeaderList?) {
        for field in head?.pairs ?? [] { receivedBytes += field.name.utf8.count + field.value.utf8.count }
    }

    func session(_ session: HTTP2Session, opened stream: HTTP2Stream, head: HeaderList) {
        stream.handler = self
        openStreams.append(stream)
        readFields(head)
    }
    func sessionHasOutput(_ session: HTTP2Session) {}
    func session(_ session: HTTP2Session, beganFrame frame: HTTP2FrameHead) {}
    func session(_ session: HTTP2Session, exceededHeaderLimit stream: HTTP2Stream) {}
    func session(_ session: HTTP2Session, receivedPing payload: UInt64, isReply: Bool) {}
    func sessionReceivedSettings(_ session: HTTP2Session) {}
    func session(_ session: HTTP2Session, receivedGoAway code: HTTP2ErrorCode, lastStream: Int32, debug: ByteView) {
        _ = debug.lossyText
    }
    func stream(_ stream: HTTP2Stream, receivedHead headers: HeaderList, isEnd: Bool) { readFields(headers) }
    func stream(_ stream: HTTP2Stream, receivedBody bytes: ByteView) { receivedBytes += bytes.count }
    func stream(_ stream: HTTP2Stream, receivedEnd trailers: HeaderList?) {
        readFields(trailers)
        if !isClient { stream.respond(HeaderList([(":status", "200"), ("a", "b")]), isEnd: true) }
    }
    func streamDrained(_ stream: HTTP2Stream) {}
    func stream(_ stream: HTTP2Stream, closed code: HTTP2ErrorCode) {
        openStreams.removeAll { $0 === stream }
    }
}
