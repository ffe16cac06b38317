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
    static var network: [Decoder] {
        [
            Decoder("http2-server") { input in
                let end = SessionEnd(isClient: false)
                end.take("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
                end.take(ByteSlice(copying: input))
                end.finish()
            },
            Decoder("http2-client") { input in
                let end = SessionEnd(isClient: true)
                let head = HeaderList([
                    (":method", "GET"), (":scheme", "http"), (":authority", "test"), (":path", "/x"),
                ])
                _ = try? end.session.request(head, hasBody: false, handler: end)
                end.take(ByteSlice(copying: input))
                end.finish()
            },
            Decoder("http1-request") { input in
                checkHead(input, isRequest: true)
                // There are no golden data for heads, so add a valid beginning and end.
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
                let whole = chunks(input, cutAt: 0)
                let cut = chunks(input, cutAt: input.count / 3)
                precondition(whole == cut, "the result depends on how the input was split")
            },
            Decoder("websocket") { input in
                let whole = webSocketEvents(input, cutAt: 0)
                let cut = webSocketEvents(input, cutAt: input.count / 3)
                precondition(whole == cut, "the result depends on how the input was split")
            },
            Decoder("grpc-frames") { input in
                for encoding in [GRPCEncoding.identity, .gzip] {
                    let whole = messages(input, encoding, cutAt: 0)
                    let cut = messages(input, encoding, cutAt: input.count / 3)
                    precondition(whole == cut, "the result depends on how the input was split")
                }
            },
            Decoder("peer-frames") { input in
                for kind in StreamKind.allCases {
                    let whole = raftMessages(input, kind, cutAt: 0)
                    let cut = raftMessages(input, kind, cutAt: input.count / 3)
                    precondition(whole == cut, "the result depends on how the input was split")
                }
            },
            Decoder("grpc-fields") { input in
                if let timeout = GRPCTimeout.parse(input) {
                    let written = ByteSlice(utf8: GRPCTimeout.format(timeout))
                    precondition(
                        GRPCTimeout.parse(written.view)! >= timeout,
                        "a timeout became shorter when it was written and read again")
                }
                let text = ByteSlice(utf8: PercentCoding.encode(PercentCoding.decode(input)))
                precondition(PercentCoding.decode(text.view) == PercentCoding.decode(input), "a text changed")
            },
        ]
    }

    private static func checkHead(_ input: ByteView, isRequest: Bool) {
        var finder = HTTP1HeadFinder()
        let fields = HeaderList()
        do {
            guard let end = try finder.end(in: input, limit: 4096) else { return }
            precondition(end <= input.count && end <= 4096 + 1, "the end of a head is after the input or the limit")
            let head = input.prefix(end)
            if isRequest {
                _ = try HTTP1Parser.request(head, into: fields)
                precondition(fields[":path"] != nil && fields[":method"] != nil, "a request has no method or no path")
            } else {
                let reply = try HTTP1Parser.response(head, into: fields)
                precondition(reply.status >= 100 && reply.status <= 999, "a status does not have three digits")
            }
            precondition(fields.listBytes <= 64 * end + 1000, "the header fields use too much memory")
        } catch {
            precondition((400...599).contains(error.status), "an error has an invalid status")
        }
    }

    /// Decodes a chunked body in two parts. Returns nil if it is invalid.
    private static func chunks(_ input: ByteView, cutAt cut: Int) -> [UInt8]? {
        var decoder = ChunkDecoder()
        var body: [UInt8] = []
        do {
            for piece in [input.prefix(cut), input.dropFirst(cut)] where !decoder.isDone {
                let used = try decoder.decode(piece) { body += $0.array }
                precondition(used == piece.count || decoder.isDone, "the decoder stopped before the end of the body")
            }
        } catch {
            return nil
        }
        return body + (decoder.isDone ? [1] : [0])
    }

    /// Reads the frames of a client in two parts. If reading fails, the last element contains the error.
    private static func webSocketEvents(_ input: ByteView, cutAt cut: Int) -> [WebSocketEvent] {
        var reader = WebSocketReader(limit: 10_000)
        var buffer = ByteBuffer()
        var found: [WebSocketEvent] = []
        do throws(WebSocketCloseReason) {
            for piece in [input.prefix(cut), input.dropFirst(cut)] {
                buffer.append(piece)
                while let event = try reader.next(from: &buffer) {
                    if case .message(let message) = event {
                        precondition(message.count <= 10_000, "a message exceeds the limit")
                    }
                    found.append(event)
                }
            }
        } catch {
            precondition(WebSocketCloseReason.isSendable(error.code), "a close frame would have a reserved code")
            found.append(.close(payload: ByteSlice(utf8: "\(error.code) \(error.reason)")))
        }
        return found
    }

    /// Decodes the messages of a stream between members in two parts.
    private static func raftMessages(_ input: ByteView, _ kind: StreamKind, cutAt cut: Int) -> [Message] {
        var reader = FrameReader(kind, from: 1, to: 2)
        var found: [Message] = []
        for piece in [input.prefix(cut), input.dropFirst(cut)] {
            guard (try? reader.read(piece, { message, _ in found.append(message) })) != nil else { break }
        }
        return found
    }

    /// Decodes the messages of a stream in two parts. If decoding fails, the last element is the error.
    private static func messages(_ input: ByteView, _ encoding: GRPCEncoding, cutAt cut: Int) -> [[UInt8]] {
        var deframer = GRPCDeframer(limit: 10_000, encoding: encoding)
        var found: [[UInt8]] = []
        do {
            for piece in [input.prefix(cut), input.dropFirst(cut)] {
                try deframer.take(piece) { message in
                    precondition(message.count <= 10_000, "a message exceeds the limit")
                    found.append(message.array)
                    return true
                }
            }
        } catch {
            found.append(Array("\(error)".utf8))
        }
        return found
    }
}

/// Our side of a session. Reads every head and body, responds to every request, and takes all output.
private final class SessionEnd: HTTP2SessionDelegate, HTTP2StreamHandler {
    private(set) var session: HTTP2Session!
    private let isClient: Bool
    private var output = ByteBuffer()
    private var openStreams: [HTTP2Stream] = []
    private var headBytes = 0

    init(isClient: Bool) {
        self.isClient = isClient
        var options = HTTP2Session.Options()
        options.isClient = isClient
        options.maxConcurrentStreams = 100
        session = HTTP2Session(options, delegate: self)
    }

    /// Processes input in two parts, because a network can split it anywhere.
    func take(_ bytes: ByteSlice) {
        let cut = bytes.count / 3
        for piece in [bytes.prefix(cut), bytes.dropFirst(cut)] {
            do {
                try session.receive(piece.view)
            } catch {
                precondition(!error.reason.isEmpty, "an error has no explanation")
            }
            var more = true
            while more {
                more = session.produce(into: &output, limit: 16_384)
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

    private func note(_ head: HeaderList?) {
        for field in head?.pairs ?? [] { headBytes += field.name.utf8.count + field.value.utf8.count }
    }

    func session(_ session: HTTP2Session, opened stream: HTTP2Stream, head: HeaderList) {
        stream.handler = self
        openStreams.append(stream)
        note(head)
    }
    func sessionHasOutput(_ session: HTTP2Session) {}
    func session(_ session: HTTP2Session, beganFrame frame: HTTP2FrameHead) {}
    func session(_ session: HTTP2Session, exceededHeaderLimit stream: HTTP2Stream) {}
    func session(_ session: HTTP2Session, receivedPing payload: UInt64, isReply: Bool) {}
    func sessionReceivedSettings(_ session: HTTP2Session) {}
    func session(_ session: HTTP2Session, receivedGoAway code: HTTP2ErrorCode, lastStream: Int32, debug: ByteView) {
        _ = debug.lossyText
    }
    func stream(_ stream: HTTP2Stream, receivedHead headers: HeaderList, isEnd: Bool) { note(headers) }
    func stream(_ stream: HTTP2Stream, receivedBody bytes: ByteView) { headBytes += bytes.count }
    func stream(_ stream: HTTP2Stream, receivedEnd trailers: HeaderList?) {
        note(trailers)
        if !isClient { stream.respond(HeaderList([(":status", "200"), ("a", "b")]), isEnd: true) }
    }
    func streamDrained(_ stream: HTTP2Stream) {}
    func stream(_ stream: HTTP2Stream, closed code: HTTP2ErrorCode) {
        openStreams.removeAll { $0 === stream }
    }
}
