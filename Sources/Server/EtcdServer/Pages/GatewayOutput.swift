// GatewayOutput.swift: sends the responses of a gateway call as JSON.
//
// Because a watch event can have hundreds of megabytes, a long message is converted on another thread, and its text is
// sent in parts, as fast as the client reads. Later messages wait, to keep the order:
//
//     messages   m1 (short)   m2 (long)                      m3 (short)      end
//     sent       m1           ...... m2 m2 m2 m2 m2 ......   m3              end
//                             convert   in parts
//
// READ NEXT  GatewaySocket.swift

package import Bytes
import Containers
package import EventLoop
package import HTTP
internal import HTTP2Session
internal import Work

package final class GatewayOutput {
    /// Returns the text of a message.
    package typealias Conversion = @Sendable () -> ByteSlice

    /// No more text is added while this much is waiting to be sent.
    private static let waitingBytes = threshold(1 << 20, atLeast: 100)

    private unowned let exchange: HTTPExchange
    private let loop: EventLoop
    /// The size of one part. On a WebSocket, each part would be a message of its own, so a text is sent at once.
    private let partBytes: Int
    private var messages = Queue<(bytes: Int, convert: Conversion)>()
    /// The size of those messages, and of the one that is being converted.
    private var unconvertedBytes = 0
    private var isConverting = false
    /// The text that is being sent, and how much of it was sent.
    private var text = ByteSlice()
    private var sent = 0
    /// What to do after the last message.
    private var finished: (() -> Void)?

    package init(_ exchange: HTTPExchange, on loop: EventLoop, sendsParts: Bool) {
        self.exchange = exchange
        self.loop = loop
        partBytes = sendsParts ? 256 << 10 : .max
    }

    /// Whether everything was sent.
    var isIdle: Bool { !isConverting && sent == text.count && messages.isEmpty }

    /// Sends a message of a stream. `bytes` is its size before the conversion.
    func send(bytes: Int, _ convert: @escaping Conversion) {
        if isIdle, bytes <= GatewayCall.longBytes {
            let text = convert()
            return exchange.send(text.view)
        }
        messages.append((bytes, convert))
        unconvertedBytes += bytes
        countMemory()
        convertNext()
    }

    /// Sends the only message of a call, and ends the response.
    package func respond(bytes: Int, _ fields: [(String, String)], _ convert: @escaping Conversion) {
        guard bytes > GatewayCall.longBytes else {
            let text = convert()
            return exchange.respond(200, fields, body: text.view)
        }
        unconvertedBytes += bytes
        countMemory()
        convertElsewhere(bytes, convert) { [self] in
            let headers = HeaderList()
            headers.append(":status", number: 200)
            for (name, value) in fields { headers.append(name, value) }
            headers.append("content-length", number: text.count)
            exchange.start(headers)
            finished = { [exchange] in exchange.finish() }
        }
    }

    /// Calls `body` when everything was sent.
    func finish(_ body: @escaping () -> Void) {
        if isIdle { return body() }
        finished = body
    }

    /// Forgets everything, because the client has disconnected.
    package func cancel() {
        (messages, finished) = (Queue(), nil)
        (text, sent) = (ByteSlice(), 0)
    }

    /// Call this when the connection has sent everything it had.
    package func sendMore() {
        while sent < text.count {
            guard exchange.outgoingBytes < Self.waitingBytes else { return }
            let end = partBytes < text.count - sent ? sent + partBytes : text.count
            exchange.send(text.view[sent..<end])
            sent = end
        }
        if !isConverting { convertNext() }
    }

    private func convertNext() {
        guard !isConverting, sent == text.count else { return }
        (text, sent) = (ByteSlice(), 0)
        countMemory()
        if let (bytes, convert) = messages.popFirst() { return convertElsewhere(bytes, convert) {} }
        guard let finished else { return }
        self.finished = nil
        finished()
    }

    private func countMemory() {
        exchange.hold(LongReplies.conversionFactor * unconvertedBytes + text.count, for: .conversions)
    }

    private func convertElsewhere(_ bytes: Int, _ convert: @escaping Conversion, then begin: @escaping () -> Void) {
        isConverting = true
        let exchange = self.exchange
        loop.offloadConversion(of: exchange.connection, convert) { [self] text in
            isConverting = false
            // The client may have disconnected in the meantime.
            guard !exchange.isEnded else { return }
            (self.text, sent) = (text, 0)
            unconvertedBytes -= bytes
            countMemory()
            begin()
            sendMore()
        }
    }
}
