// RequestCheckTests.swift: requests that are rejected without looking at the store, as in etcd.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import TestSupport
import Testing

private func put(_ key: String) -> RequestOp {
    RequestOp(request: .requestPut(PutRequest(key: ByteSlice(utf8: key))))
}

private func delete(_ key: String, _ end: ByteSlice = ByteSlice()) -> RequestOp {
    RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: ByteSlice(utf8: key), rangeEnd: end)))
}

private func range(_ key: String, serializable: Bool = false) -> RequestOp {
    RequestOp(request: .requestRange(RangeRequest(key: ByteSlice(utf8: key), serializable: serializable)))
}

private func txn(_ then: [RequestOp], else otherwise: [RequestOp] = []) -> RequestOp {
    RequestOp(request: .requestTxn(TxnRequest(success: then, failure: otherwise)))
}

/// Validates a transaction with these two branches. Returns nil if it's accepted.
private func check(_ then: [RequestOp], else otherwise: [RequestOp] = [], limit: Int = 128) throws -> APIError? {
    let bytes = TxnRequest(success: then, failure: otherwise).encoded()
    return RequestCheck.check(try TxnRequest.View(decoding: bytes.view), maximumOperations: limit)
}

@Suite("Requests rejected before they are proposed")
struct RequestCheckTests {
    @Test("empty keys, conflicting put options and unknown sort options are rejected")
    func rejectsInvalidFields() throws {
        func check(_ request: PutRequest) throws -> APIError? {
            let bytes = request.encoded()
            return RequestCheck.check(try PutRequest.View(decoding: bytes.view))
        }
        func check(_ request: RangeRequest) throws -> APIError? {
            let bytes = request.encoded()
            return RequestCheck.check(try RangeRequest.View(decoding: bytes.view))
        }
        #expect(try check(PutRequest()) == .emptyKey)
        #expect(try check(PutRequest(key: "k", value: "v", ignoreValue: true)) == .valueProvided)
        #expect(try check(PutRequest(key: "k", lease: 1, ignoreLease: true)) == .leaseProvided)
        #expect(try check(PutRequest(key: "k")) == nil)
        #expect(try check(PutRequest(key: "k", lease: 1, ignoreValue: true)) == nil)
        #expect(try check(PutRequest(key: "k", value: "v", ignoreLease: true)) == nil)
        #expect(try check(RangeRequest(rangeEnd: "a")) == .emptyKey)
        #expect(try check(RangeRequest(key: "k", sortTarget: .unrecognized(9))) == .invalidSortOption)
        #expect(try check(RangeRequest(key: "k", sortOrder: .unrecognized(7))) == .invalidSortOption)
        let empty = DeleteRangeRequest().encoded()
        #expect(RequestCheck.check(try DeleteRangeRequest.View(decoding: empty.view)) == .emptyKey)
    }

    @Test("a key too long for the index is rejected, since applying it would stop every member")
    func hugeKey() throws {
        // Field 1 with a length of 256 MiB. Nothing reads the key itself, so its pages are never touched.
        let start = ByteSlice([0x0A, 0x80, 0x80, 0x80, 0x80, 0x01])
        let message = StableBytes(zeros: start.count + 1 << 28)
        defer { withExtendedLifetime(message) {} }
        message.write(start.view, at: 0)
        let error = RequestCheck.check(try PutRequest.View(decoding: message.view))
        #expect(error == .requestTooLarge)
    }

    @Test("a streamed range can't be sorted or filtered")
    func rejectsSortedOrFilteredStreams() throws {
        let cases: [(RangeRequest, APIError?)] = [
            (RangeRequest(key: "k", sortOrder: .ascend), nil),
            (RangeRequest(key: "k", sortOrder: .descend), .sortedStream),
            (RangeRequest(key: "k", sortOrder: .ascend, sortTarget: .mod), .sortedStream),
            (RangeRequest(key: "k", limit: 1), nil),
            (RangeRequest(key: "k", sortTarget: .mod), nil),
            (RangeRequest(key: "k", limit: -1, sortTarget: .mod), nil),
            (RangeRequest(key: "k", limit: 1, sortTarget: .mod), .sortedStream),
            (RangeRequest(key: "k", minModRevision: 2), .filteredStream),
        ]
        for (request, error) in cases {
            let bytes = request.encoded()
            #expect(RequestCheck.checkStream(try RangeRequest.View(decoding: bytes.view)) == error)
        }
    }

    @Test("a transaction must not write a key twice, with etcd's special cases")
    func rejectsDuplicateKeys() throws {
        let openEnd = ByteSlice([0])
        let rejected: [[RequestOp]] = [
            [put("a"), put("a")],
            [put("a"), txn([put("a")])],
            [txn([put("a")]), txn([put("a")])],
            [txn([put("a")]), txn([], else: [put("a")])],
            [delete("a"), put("a")],
            [put("b"), delete("a", "c")],
            [delete("a", "c"), txn([put("b")])],
            [txn([delete("a", "c")]), put("b")],
            [txn([delete("a", "c")]), txn([put("b")])],
            [txn([put("a"), put("a")])],
            [txn([], else: [put("a"), put("a")])],
            [delete("a"), txn([], else: [put("a")])],
            [delete("a", "c"), delete("b", "e"), put("d")],
            [delete("a", "e"), delete("b", "c"), put("d")],
            [txn([txn([put("a")])]), put("a")],
            [delete("a", openEnd), put("b")],
            [delete("a", "c"), delete("b", openEnd), delete("d", "e"), put("f")],
            [txn([delete("a", openEnd)]), txn([put("b")])],
        ]
        for operations in rejected {
            #expect(try check(operations) == .duplicateKey, "\(operations)")
            #expect(try check([], else: operations) == .duplicateKey, "\(operations)")
            // More than eight operations are checked by different code.
            #expect(try check(operations + (0..<9).map { put("other \($0)") }) == .duplicateKey, "\(operations)")
        }
        let accepted: [[RequestOp]] = [
            [put("a"), put("b")],
            [delete("a"), delete("a"), delete("a", "c")],
            [txn([put("a")], else: [put("a")])],
            [txn([put("b")]), txn([delete("a", "c")])],
            [delete("z", openEnd), delete("a"), put("b")],
            [delete("c", "a"), put("b")],
            [delete("a", "b"), put("b")],
            [delete("a", "b"), delete("d", "e"), put("c")],
            [range("a"), put("a")],
        ]
        for operations in accepted {
            #expect(try check(operations) == nil, "\(operations)")
            #expect(try check(operations + (0..<9).map { put("other \($0)") }) == nil, "\(operations)")
        }
        #expect(try check([put("a")], else: [put("a")]) == nil)
    }

    @Test("the limit on operations includes nested transactions")
    func limitsNestedOperations() async throws {
        func puts(_ count: Int) -> [RequestOp] { (0..<count).map { put("key \($0)") } }
        #expect(try check(puts(128)) == nil)
        #expect(try check(puts(129)) == .tooManyOperations)
        #expect(try check(puts(3), limit: 2) == .tooManyOperations)
        // The 41 outer operations leave 87 for the nested transaction.
        let outside = (0..<40).map { range("key \($0)") }
        #expect(try check(outside + [txn(puts(87))]) == nil)
        #expect(try check(outside + [txn(puts(100))]) == .tooManyOperations)
        // Each list is short enough, but there are 42 * 42 * 42 puts.
        let many = (0..<42).map { one in
            txn((0..<42).map { two in txn((0..<42).map { put("\(one) \(two) \($0)") }) })
        }
        #expect(try check(many) == .tooManyOperations)
        #expect(try check(Array(many.prefix(6))) == nil)
        // Each of a hundred levels would hash this key.
        let long = String(repeating: "k", count: 100_000)
        #expect(try check([txn([put(long)])]) == nil)
        let deepError = try await withLargeStack {
            try check((0..<100).reduce([put(long)]) { inner, _ in [txn(inner)] })
        }
        #expect(deepError == .tooManyOperations)
        #expect(try check([RequestOp()]) == .keyNotFound)
        #expect(try check([put("")]) == .emptyKey)
        #expect(try check([], else: [txn([put("")])]) == .emptyKey)
    }

    @Test("duplicate keys are found among thousands of nested puts and deletions")
    func findsDuplicatesInLargeTransaction() throws {
        // 64 nested transactions with 63 deletions or puts each: 4,032 operations without overlaps.
        let inner = (0..<64).map { number in
            txn(
                (0..<63).map { index in
                    index % 2 == 0
                        ? put("\(number)/\(index)")
                        : delete("\(number)/\(index)", ByteSlice(utf8: "\(number)/\(index)!"))
                })
        }
        #expect(try check(inner) == nil)
        #expect(try check(inner + [txn([put("5/0")])]) == .duplicateKey)
        #expect(try check(inner + [txn([put("5/1")])]) == .duplicateKey)
    }

    @Test("read-only and serializable transactions are recognized")
    func classifiesReadOnlyTransactions() throws {
        /// Returns whether the transaction is read-only, and whether it's serializable.
        func classify(_ then: [RequestOp], _ otherwise: [RequestOp] = []) throws -> [Bool] {
            let bytes = TxnRequest(success: then, failure: otherwise).encoded()
            let view = try TxnRequest.View(decoding: bytes.view)
            return [RequestCheck.isReadOnly(view), RequestCheck.isSerializable(view)]
        }
        #expect(try classify([]) == [true, false])
        #expect(try classify([], [range("a", serializable: true)]) == [true, true])
        #expect(try classify([range("a")]) == [true, false])
        #expect(try classify([range("a", serializable: true)], [range("b")]) == [true, false])
        #expect(try classify([range("a", serializable: true)], [range("b", serializable: true)]) == [true, true])
        #expect(try classify([range("a")], [put("b")]) == [false, false])
        #expect(try classify([txn([range("a")])]) == [false, false])
    }
}

@Suite("API errors")
struct APIErrorTests {
    @Test("every error has a unique message with one of etcd's prefixes")
    func messagesAreUnique() {
        let texts = APIError.allCases.map { "\($0)" }
        #expect(Set(texts).count == texts.count)
        for (error, text) in zip(APIError.allCases, texts) {
            let known = ["etcdserver: ", "context ", "auth: ", "bcrypt: ", "RangeStream "]
            #expect(known.contains { text.hasPrefix($0) }, "\(error)")
        }
        // gRPC status code 11 is OUT_OF_RANGE.
        #expect(APIError.compacted.code.rawValue == 11 && APIError.tooManyRequests.code == .unknown)
    }
}
