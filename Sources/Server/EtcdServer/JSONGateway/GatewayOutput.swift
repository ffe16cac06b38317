// GatewayOutput.swift: sends a gateway call's responses as JSON, in order and without blocking the event loop.
//
// A watch response can run to hundreds of megabytes, far too much to convert on the event loop. So we convert a large
// message on a background thread and send its JSON in parts, only as fast as the client reads. Later messages queue up
// behind it, even small ones, or the client would see events out of order:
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

/// The outgoing message queue for one HTTP response.
package final class GatewayOutput {
    /// Produces a message's JSON text. It may run on any thread.
    package typealias Conversion = @Sendable () -> ByteSlice

    /// We stop sending parts while the send buffer holds at least this many bytes.
    private static let sendBufferLimit = threshold(1 << 20, atLeast: 100)
    private static let defaultPartBytes = 256 << 10

    private unowned let exchange: HTTPExchange
    private let loop: EventLoop
    /// The size of one part. It's unlimited on a WebSocket, where each part would turn into a separate message.
    private let partBytes: Int
    /// The messages waiting to be converted, oldest first.
    private var messages = Queue<(bytes: Int, convert: Conversion)>()
    /// The total size of `messages`, plus the one being converted.
    private var unconvertedBytes = 0
    private var isConverting = false
    /// The JSON we're currently sending, and how many of its bytes have been sent.
    private var text = ByteSlice()
    private var sentBytes = 0
    /// What to do after the last message.
    private var finished: (() -> Void)?

    package init(_ exchange: HTTPExchange, on loop: EventLoop, sendsParts: Bool) {
        self.exchange = exchange
        self.loop = loop
        partBytes = sendsParts ? Self.defaultPartBytes : .max
    }

    /// Whether every message so far has been handed to the connection.
    var isIdle: Bool { !isConverting && sentBytes == text.count && messages.isEmpty }

    /// Sends the next message of a stream. `bytes` is its size before conversion.
    func send(bytes: Int, _ convert: @escaping Conversion) {
        // In the common case the message is small and has nothing to overtake, so it can skip the queue.
        if isIdle, bytes <= GatewayCall.offloadBytes {
            let text = convert()
            return exchange.send(text.view)
        }
        messages.append((bytes, convert))
        unconvertedBytes += bytes
        countMemory()
        convertNext()
    }

    /// Sends a unary call's only message and ends the response.
    package func respond(bytes: Int, _ fields: [(String, String)], _ convert: @escaping Conversion) {
        guard bytes > GatewayCall.offloadBytes else {
            let text = convert()
            return exchange.respond(200, fields, body: text.view)
        }

        // Convert a large message in the background. The headers have to wait for that, because we don't know the
        // content length until we have the JSON.
        unconvertedBytes += bytes
        countMemory()
        convertInBackground(bytes, convert) { [self] in
            let headers = HeaderList()
            headers.append(":status", number: 200)
            for (name, value) in fields { headers.append(name, value) }
            headers.append("content-length", number: text.count)
            exchange.start(headers)
            finished = { [exchange] in exchange.finish() }
        }
    }

    /// Calls `body` once all queued messages have been sent.
    func finish(_ body: @escaping () -> Void) {
        if isIdle { return body() }
        finished = body
    }

    /// Discards everything that hasn't been sent. Call this when the client disconnects.
    package func cancel() {
        messages = Queue()
        finished = nil
        text = ByteSlice()
        sentBytes = 0
    }

    /// Resumes sending. Call this whenever the connection's send buffer drains.
    package func sendMore() {
        // Top up the send buffer one part at a time, and pause when it's full. Sending everything at once would make a
        // second copy of the whole text, on the event loop.
        while sentBytes < text.count {
            guard exchange.outgoingBytes < Self.sendBufferLimit else { return }
            let end = sentBytes + min(partBytes, text.count - sentBytes)
            exchange.send(text.view[sentBytes..<end])
            sentBytes = end
        }
        if !isConverting { convertNext() }
    }

    /// Starts converting the next queued message, or calls `finished` if there are none left.
    private func convertNext() {
        // Wait until the previous message has been both converted and sent. Handling one at a time keeps them in order,
        // however long each conversion takes.
        guard !isConverting, sentBytes == text.count else { return }
        text = ByteSlice()
        sentBytes = 0
        countMemory()
        if let (bytes, convert) = messages.popFirst() { return convertInBackground(bytes, convert) {} }
        guard let finished else { return }
        self.finished = nil
        finished()
    }

    /// Charges the client's connection for the JSON we hold and the memory that the pending conversions will need.
    private func countMemory() {
        exchange.hold(LongReplies.conversionFactor * unconvertedBytes + text.count, for: .conversions)
    }

    /// Runs `convert` on a background thread. Back on the event loop, calls `begin` and starts sending the result.
    private func convertInBackground(_ bytes: Int, _ convert: @escaping Conversion, then begin: @escaping () -> Void) {
        isConverting = true
        let exchange = self.exchange
        loop.offloadConversion(of: exchange.connection, convert) { [self] text in
            isConverting = false
            // The client may have disconnected in the meantime.
            guard !exchange.isEnded else { return }
            self.text = text
            sentBytes = 0
            unconvertedBytes -= bytes
            countMemory()
            begin()
            sendMore()
        }
    }
}
