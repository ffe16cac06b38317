// HTTP1Server.swift: an HTTP/1.1 connection on the server, which handles one request after the other.
//
//            +--------------------- keep-alive ----------------------+
//            v                                                       |
//     waiting for a head --> head received --> body ... --> response and request complete
//            |                                  |                    |
//     idleTime, headTime, wholeHeadTime      bodyTime              close, if either side wants it
//
// A client may send more requests without waiting for responses (pipelining). Responses must be sent in order, so those
// requests wait in `input` until the earlier responses are complete. If too many bytes pile up, we stop reading.
//
// After a response with status 101, the connection switches to another protocol, such as WebSocket. The service
// receives that protocol's bytes as the request body and sends its own as the response body. The body timeout doesn't
// apply, because either side may be silent for days.
//
// RULES    HTTP-N1  The next request is parsed only after the response is complete and the body of its request was read
//              to the end. Otherwise, the rest of the body would be parsed as a request. If too much of the body is
//              missing, the connection is closed instead.
//          HTTP-N2  Responses to HEAD, and those with status 204 or 304, consist of the head only.
//
// SHOWN BY  HTTP1ServerTests, Tests/Processes/Net/test_http_clients.py
// READ NEXT  HTTP1Parser.swift

internal import Bytes
internal import EventLoop
internal import HTTP2Session
internal import Work

final class HTTP1ServerConnection: ExchangeCarrier {
    /// The connection stops reading when this many bytes of pipelined requests wait.
    private static let pipelineBytes = 128 * 1024
    /// An endless response keeps this much memory, so that the next message needs no allocation.
    private static let keptBytes = threshold(16 << 10, atLeast: 0)

    private unowned let owner: ServerConnection
    private let limits: HTTPLimits
    private let info: ConnectionInfo
    private var input = ByteBuffer()
    private var output = ByteBuffer()
    /// The data of the next chunk. It follows everything in `output`.
    private var chunk = ByteBuffer()
    /// Charges the three buffers above to the client's memory budget.
    private var charge: MemoryCharge
    private var finder = HTTP1HeadFinder()
    private var head = HTTP1Head()
    private var exchange: HTTPExchange?
    /// The request body bytes still to come, according to its Content-Length.
    private var bodyLeft = 0
    /// Non-nil if the request body is chunked.
    private var chunks: ChunkDecoder?
    /// Whether the connection carries another protocol until it closes (status 101).
    private var isSwitched = false
    /// Whether the rest of the body is not read, because the connection closes after the response.
    private var abandonsBody = false
    private var sendsChunks = false
    /// Whether the response consists of the head only (HTTP-N2).
    private var suppressesBody = false
    /// How many bytes of the response are missing according to its `content-length`. Nil without that field.
    private var responseBytesLeft: Int?
    private var isResponseComplete = false
    /// Whether the connection is closed after the current response.
    private var closesAfterResponse = false
    private var isEnded = false
    /// Whether the client has closed its sending side.
    private var clientEnded = false
    private var isProcessing = false
    /// Bytes of the body that the service has received but not processed yet (`holdsBody`).
    private var heldBytes = 0
    /// When the current timeout started: when the client last sent something, when the last response was complete, or
    /// when the service last accepted more of the body.
    private var progressAt: UInt64
    /// When the first byte of the current head arrived, or the response before it was complete.
    private var headBeganAt: UInt64

    init(owner: ServerConnection, limits: HTTPLimits, info: ConnectionInfo) {
        self.owner = owner
        self.limits = limits
        self.info = info
        charge = MemoryCharge(on: info.account)
        progressAt = info.loop.now
        headBeganAt = progressAt
    }

    // MARK: Bytes in

    func receive(_ bytes: ByteView) {
        guard !isEnded else { return }
        progressAt = info.loop.now
        if input.isEmpty, exchange == nil { headBeganAt = progressAt }
        input.append(bytes)
        processInput()
        applyBackpressure()
    }

    /// Processes as much of the input as possible. A service may respond immediately, which calls this method again;
    /// `isProcessing` prevents the recursion.
    private func processInput() {
        guard !isProcessing else { return }
        isProcessing = true
        defer { isProcessing = false }
        do throws(HTTP1Error) {
            while !isEnded, try parseMore() {}
        } catch {
            reject(error)
        }
        if input.isEmpty { input.shrink(to: 0) }
        chargeBuffers()
        if clientEnded, exchange == nil, !isEnded { end() }
    }

    /// Updates the client's memory account with the current size of our buffers.
    private func chargeBuffers() {
        charge[.requests] = input.capacity
        charge[.responses] = output.capacity + chunk.capacity
    }

    /// Takes one step in the cycle shown in the file header. Returns false if it can't continue for now.
    private func parseMore() throws(HTTP1Error) -> Bool {
        if exchange == nil { return try beginRequest() }
        if isResponseComplete, bodyIsRead { return finishExchange() }
        return try readBody()
    }

    /// Parses the next request's head and hands it to the service. Returns false if it hasn't fully arrived.
    private func beginRequest() throws(HTTP1Error) -> Bool {
        // Some old clients send an empty line before a request (RFC 9112, 2.2).
        if input.count >= 2, input.view[0] == UInt8(ascii: "\r"), input.view[1] == UInt8(ascii: "\n") {
            input.consume(2)
        }
        guard let end = try finder.end(in: input.view, limit: limits.headerListBytes) else { return false }
        let fields = HeaderList()
        head = try HTTP1Parser.request(input.view.prefix(end), into: fields)
        fields.append(":scheme", info.isTLS ? "https" : "http")
        input.consume(end)
        owner.countRequest()

        // Reset the state left by the previous request.
        sendsChunks = false
        suppressesBody = false
        responseBytesLeft = nil
        isResponseComplete = false
        closesAfterResponse = !head.keepsAlive || closesAfterResponse
        bodyLeft = 0
        chunks = nil
        abandonsBody = false
        heldBytes = 0
        switch head.framing {
        case .length(let length): bodyLeft = length
        case .chunked: chunks = ChunkDecoder()
        case .none, .untilClose: break
        }

        let exchange = HTTPExchange(carrier: self, head: fields, version: head.version, connection: info)
        self.exchange = exchange
        if exchange.isRefusedMemory() { owner.service.refuse(exchange) } else { owner.service.serve(exchange) }

        // The client is waiting for permission to send its body. Grant it unless the service has already responded.
        if head.expectsContinue, !exchange.hasStarted, !exchange.isEnded, !bodyIsRead {
            output.append(literal: "HTTP/1.1 100 Continue\r\n\r\n")
            owner.wantsFlush()
        }
        if bodyIsRead { exchange.deliverEnd(trailers: nil) }
        return true
    }

    /// Whether we're done with the request body, because it's either complete or abandoned.
    private var bodyIsRead: Bool {
        if abandonsBody { return true }
        return !isSwitched && bodyLeft == 0 && (chunks?.isDone ?? true)
    }

    /// Passes buffered body bytes to the service. Returns false if there are none, or the service is too far behind.
    private func readBody() throws(HTTP1Error) -> Bool {
        guard let exchange, !bodyIsRead, !input.isEmpty, heldBytes < Self.pipelineBytes else { return false }
        let available = input.slice()
        var used = 0
        if isSwitched {
            used = available.count
            deliver(available.view, to: exchange)
        } else if bodyLeft > 0 {
            used = min(bodyLeft, available.count)
            bodyLeft -= used
            deliver(available.view.prefix(used), to: exchange)
        } else if var decoder = chunks {
            used = try decoder.decode(available.view) { deliver($0, to: exchange) }
            chunks = decoder
        }
        input.consume(used)
        if bodyIsRead, !abandonsBody { exchange.deliverEnd(trailers: chunks?.trailers) }
        return true
    }

    private func deliver(_ bytes: ByteView, to exchange: HTTPExchange) {
        if exchange.holdsBody { heldBytes += bytes.count }
        exchange.deliver(body: bytes)
    }

    func consume(_ exchange: HTTPExchange, _ count: Int) {
        heldBytes = max(0, heldBytes - count)
        // The client could not send while the service was busy, so its time limit begins now.
        progressAt = info.loop.now
        if exchange === self.exchange {
            processInput()
            applyBackpressure()
        }
    }

    /// Stops reading while too many bytes wait to be processed.
    private func applyBackpressure() {
        guard !isEnded else { return }
        if input.count > Self.pipelineBytes || heldBytes >= Self.pipelineBytes {
            owner.transport.pauseReading()
        } else {
            owner.transport.resumeReading()
        }
    }

    func reachedEnd() {
        clientEnded = true
        // A client may close its sending side and still wait for the response, but only if its request is complete. A
        // chunked response is aborted, because it may be endless, like a stream of Raft messages, which nothing reads
        // any more if the other member has restarted.
        if exchange == nil || !bodyIsRead {
            end()
        } else if sendsChunks, !isResponseComplete {
            isEnded = true
            owner.close()
        } else if !isResponseComplete {
            exchange?.deliverClientClosed()
        }
    }

    // MARK: The response

    /// The client finds the end of a response by its `content-length`. Without that field, the body is sent in chunks.
    /// Everything that the service sends in one turn becomes one chunk, whose size is written at the end of the turn.
    /// HTTP/1.0 has no chunks, so there the body ends when the connection is closed.
    func start(_ exchange: HTTPExchange, _ headers: HeaderList, isEnd: Bool) {
        guard exchange === self.exchange else { return }
        let status = headers[":status"]?.decimal ?? 500
        let length = headers["content-length"]?.decimal
        isSwitched = status == 101
        suppressesBody = exchange.method.equals("HEAD") || status == 204 || status == 304

        // If much of the request body may still be coming, we'll close the connection instead of reading it (HTTP-N1).
        if !bodyIsRead, chunks != nil || bodyLeft > Self.pipelineBytes { closesAfterResponse = true }
        // A client that has closed its sending side still receives the responses to its pipelined requests.
        if clientEnded, input.isEmpty { closesAfterResponse = true }

        // Write the status line and the headers, leaving out pseudo-headers such as ":status".
        output.append(literal: "HTTP/1.1 ")
        output.append(decimal: status)
        output.append(UInt8(ascii: " "))
        output.append(HTTPStatus.phrase(status))
        output.append(literal: "\r\n")
        for field in headers where field.name.isEmpty || field.name[0] != UInt8(ascii: ":") {
            append(name: field.name, value: field.value)
        }
        if isSwitched {
            // The service has added its own `connection` field, and an `upgrade` field that names the protocol.
            closesAfterResponse = true
            output.append(literal: "\r\n")
            return owner.wantsFlush()
        }
        if headers["date"] == nil { append(name: ByteView(literal: "date"), text: EventLoop.httpDate()) }
        appendFramingHeaders(contentLength: length, isEnd: isEnd)
        output.append(literal: "\r\n")
        owner.wantsFlush()
        if isEnd { completeResponse() }
    }

    /// Decides how the response body ends and whether the connection stays open, and tells the client.
    private func appendFramingHeaders(contentLength length: Int?, isEnd: Bool) {
        if let length {
            responseBytesLeft = length
        } else if isEnd, !suppressesBody {
            append(name: ByteView(literal: "content-length"), text: "0")
        } else if !suppressesBody {
            if head.version == .http11 {
                sendsChunks = true
                append(name: ByteView(literal: "transfer-encoding"), text: "chunked")
            } else {
                closesAfterResponse = true
            }
        }
        if closesAfterResponse {
            append(name: ByteView(literal: "connection"), text: "close")
        } else if head.version == .http10 {
            append(name: ByteView(literal: "connection"), text: "keep-alive")
        }
    }

    /// Writes a field with a capitalized name, such as Content-Type or X-Etcd-Index.
    private func append(name: ByteView, value: ByteView) {
        var startsWord = true
        for index in 0..<name.count {
            let byte = name[index]
            let needsCapital = startsWord && byte >= UInt8(ascii: "a") && byte <= UInt8(ascii: "z")

            // Clearing bit 0x20 converts an ASCII letter to uppercase.
            output.append(needsCapital ? byte & ~0x20 : byte)
            startsWord = byte == UInt8(ascii: "-")
        }
        output.append(literal: ": ")
        output.append(value)
        output.append(literal: "\r\n")
    }

    private func append(name: ByteView, text: String) {
        let value = ByteSlice(utf8: text)
        append(name: name, value: value.view)
    }

    func send(_ exchange: HTTPExchange, _ write: (inout ByteBuffer) -> Void) {
        guard exchange === self.exchange, !isResponseComplete, !suppressesBody else { return }
        if sendsChunks {
            write(&chunk)
        } else {
            let before = output.count
            write(&output)
            if let left = responseBytesLeft {
                // The client would parse bytes beyond the announced length as the next response.
                let allowed = min(output.count - before, left)
                output.truncate(to: before + allowed)
                responseBytesLeft = left - allowed
            }
        }
        chargeBuffers()
        owner.wantsFlush()
    }

    /// Writes up to `limit` bytes of the waiting data as one chunk.
    private func writeChunk(into buffer: inout ByteBuffer, limit: Int) {
        let part = chunk.view.prefix(min(chunk.count, limit))
        guard !part.isEmpty else { return }
        buffer.append(hex: UInt64(part.count))
        buffer.append(literal: "\r\n")
        buffer.append(part)
        buffer.append(literal: "\r\n")
        chunk.consume(part.count)
    }

    func finish(_ exchange: HTTPExchange, trailers: HeaderList?) {
        guard exchange === self.exchange, !isResponseComplete else { return }
        if sendsChunks, !suppressesBody {
            // Flush the remaining data, then end the body with an empty chunk and the trailers.
            writeChunk(into: &output, limit: .max)
            chunk = ByteBuffer()
            output.append(literal: "0\r\n")
            for field in trailers ?? HeaderList() { append(name: field.name, value: field.value) }
            output.append(literal: "\r\n")
            owner.wantsFlush()
        }
        completeResponse()
    }

    private func completeResponse() {
        isResponseComplete = true
        // The client waits for the announced length. Closing the connection is the only way to end this wait.
        if let left = responseBytesLeft, left > 0, !suppressesBody { closesAfterResponse = true }

        // The service responded before the request body was complete. Reusing the connection means reading the rest
        // (HTTP-N1), so we close it instead if the rest is large or may never be sent.
        if !bodyIsRead, bodyLeft > Self.pipelineBytes || closesAfterResponse || head.expectsContinue {
            closesAfterResponse = true
            abandonsBody = true
        }
        processInput()
        applyBackpressure()
    }

    /// Ends the completed exchange. Returns whether the connection stays open for another request.
    private func finishExchange() -> Bool {
        let done = exchange
        exchange = nil
        progressAt = info.loop.now
        headBeganAt = progressAt
        done?.end(because: .noError)
        if closesAfterResponse {
            end()
            return false
        }
        return true
    }

    func reset(_ exchange: HTTPExchange, _ code: HTTP2ErrorCode) {
        guard exchange === self.exchange else { return }
        // In HTTP/1.1, only closing the connection aborts a response.
        isEnded = true
        owner.close()
    }

    func outgoingBytes(_ exchange: HTTPExchange) -> Int {
        output.count + chunk.count + owner.transport.socket.queuedBytes
    }

    // MARK: Sending and closing

    /// Moves pending output into `buffer`, followed by the current chunk. Returns whether there's more to send.
    func produce(into buffer: inout ByteBuffer, limit: Int) -> Bool {
        defer { chargeBuffers() }
        let part = output.view.prefix(min(output.count, limit))
        buffer.append(part)
        output.consume(part.count)
        guard output.isEmpty else { return true }
        output.shrink(to: 0)
        writeChunk(into: &buffer, limit: limit - part.count)
        guard chunk.isEmpty else { return true }
        chunk.shrink(to: Self.keptBytes)
        // Notify the service even if its response hasn't started. With pipelining, it may be waiting for an earlier
        // response to be sent.
        if let exchange, !isResponseComplete { exchange.deliverDrained() }
        return !output.isEmpty || !chunk.isEmpty
    }

    /// The request is malformed or too slow. Responds with an error, if possible, and closes the connection.
    private func reject(_ error: HTTP1Error) {
        owner.reached(error.status == 431 ? .headerList : .malformed, "\(error.reason); responded with \(error.status)")
        if let exchange, exchange.hasStarted {
            isEnded = true
            owner.close()
            return
        }
        let body = "\(error.status) \(HTTPStatus.phrase(error.status)): \(error.reason)\n"
        output.append("HTTP/1.1 \(error.status) \(HTTPStatus.phrase(error.status))\r\n")
        output.append("Content-Type: text/plain; charset=utf-8\r\nConnection: close\r\n")
        output.append("Content-Length: \(body.utf8.count)\r\n\r\n\(body)")
        end()
    }

    /// Stops processing requests, and closes the connection once its output has been sent.
    private func end() {
        guard !isEnded else { return }
        isEnded = true
        owner.wantsFlush()
        owner.finish()
    }

    /// Closes the connection after the current request, or now if it's idle.
    func drain() {
        closesAfterResponse = true
        if exchange == nil { end() }
    }

    /// Enforces the timeouts. The owner calls this regularly.
    func check(at now: UInt64) {
        guard !isEnded else { return }
        if exchange == nil {
            if !input.isEmpty, now - progressAt > limits.headTime || now - headBeganAt > limits.wholeHeadTime {
                reject(HTTP1Error(status: 408, reason: "the request's head did not arrive in time"))
                owner.count(.headTime)
            } else if input.isEmpty, now - progressAt > limits.idleTime {
                owner.count(.idleTime)
                end()
            }
        } else if !bodyIsRead, !isSwitched, heldBytes == 0, now - progressAt > limits.bodyTime {
            owner.count(.bodyTime)
            reject(HTTP1Error(status: 408, reason: "the request's body did not arrive in time"))
        }
    }

    func closed() {
        isEnded = true
        let open = exchange
        exchange = nil
        open?.end(because: .cancel)
    }
}
