// DNSLookups.swift: DNS lookups that block neither the event loop nor each other.
//
// The system's resolver blocks its thread until a name server answers or it times out, which can take half a minute.
// It can't be canceled. In a thread pool, the names of a few dead members would soon occupy every thread, and we could
// no longer connect to the healthy ones. So each name gets a thread of its own, which everyone who asks for that name
// in the meantime shares:
//
//     m4.example    thread 1    .......................................... timed out --> 300 callers
//     m5.example    thread 2      ........................................ timed out --> 300 callers
//     m1.example    thread 3          .. 10.0.0.1 --> 1 caller
//
// The number of threads therefore depends on the number of names, not on how often we reconnect. Answers aren't cached,
// because a member that restarts may come back at another address.
//
// SHOWN BY  Tests/Processes/Cluster/test_peer_dns.py
// READ NEXT  SystemError.swift

internal import Bytes
internal import CUV
internal import Files

/// A loop's lookups in progress.
struct DNSLookups {
    /// Far more names than a cluster has. Further lookups fail immediately, and their callers retry as usual.
    fileprivate static let limit = 500

    /// The callers that are waiting for the answer to each question.
    fileprivate var waiting: [ByteSlice: [((any Sendable)?) -> Void]] = [:]
    /// Created on first use, since a loop that only dials IP addresses doesn't need it.
    fileprivate var replies: Mailbox<LookupReply>?
}

/// What a lookup thread sends back to the loop. The answer's type is erased so all lookups can share a mailbox.
private struct LookupReply: Sendable {
    let question: ByteSlice
    let answer: (any Sendable)?
}

extension EventLoop {
    /// Looks up an endpoint's addresses. Calls `done` on this loop, but never before returning.
    package func resolve(_ endpoint: Endpoint, done: @escaping (Result<[SocketAddress], SystemError>) -> Void) {
        if let address = endpoint.numericAddress { return offload({ .success([address]) }, then: done) }
        lookUp("addresses of \(endpoint)") {
            Result { () throws(SystemError) in try endpoint.resolve() }
        } then: { result in
            done(result ?? .failure(SystemError(call: "lookup", subject: "\(endpoint)", code: UV_EAGAIN.rawValue)))
        }
    }

    /// Runs `performLookup` on a new thread, unless another caller is already waiting for the same `question`. Passes
    /// the answer to `done` on this loop, or nil if no thread was available. `close` abandons unanswered questions.
    package func lookUp<Answer: Sendable>(
        _ question: String, _ performLookup: @escaping @Sendable () -> Answer?, then done: @escaping (Answer?) -> Void
    ) {
        let question = question.exact
        let isNew = lookups.waiting[question] == nil
        lookups.waiting[question, default: []].append { done($0 as? Answer) }
        guard isNew else { return }

        // We're the first to ask, so start a thread. If we can't, the failure also goes through the mailbox, so `done`
        // is never called before we return.
        let replies = lookups.replies ?? Mailbox(on: self) { [unowned self] in deliver($0) }
        lookups.replies = replies
        let work: @Sendable () -> Void = { replies.post(LookupReply(question: question, answer: performLookup())) }
        let hasStarted = lookups.waiting.count <= DNSLookups.limit && WorkerThread.detach(named: "etcd-dns", work)
        if !hasStarted { replies.post(LookupReply(question: question, answer: nil)) }
    }

    /// Passes each answer to every caller that's waiting for it.
    private func deliver(_ replies: [LookupReply]) {
        for reply in replies {
            for done in lookups.waiting.removeValue(forKey: reply.question) ?? [] { done(reply.answer) }
        }
    }
}
