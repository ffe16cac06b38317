// RequestLimitTests.swift: the flags that limit requests reach the member.

import Bytes
import EtcdAPI
import GRPC
import Protobuf
import ServerProcess
import TestSupport
import Testing

extension Processes {
    @Suite("Request limits", .needsOtherPrograms)
    struct RequestLimitTests {
        private func put(bytes count: Int = 1) -> PutRequest {
            PutRequest(key: "a", value: ByteSlice([UInt8](repeating: 7, count: count)))
        }

        private func transaction(of count: Int) -> TxnRequest {
            TxnRequest(
                success: (0..<count).map {
                    RequestOp(request: .requestPut(PutRequest(key: ByteSlice(utf8: "key\($0)"))))
                })
        }

        @Test("requests that exceed --max-txn-ops or --max-request-bytes are rejected")
        func limitsAreEnforced() throws {
            let server = try ServerProcess(
                Program.ours, flags: ["--max-txn-ops", "130", "--max-request-bytes", "9000"])
            let client = try Client(server)
            let _: TxnResponse = try client.ask("KV/Txn", transaction(of: 130))
            var error = #expect(throws: GRPCStatus.self) {
                let _: TxnResponse = try client.ask("KV/Txn", transaction(of: 131))
            }
            #expect(error?.message == "etcdserver: too many operations in txn request")
            let _: PutResponse = try client.ask("KV/Put", put(bytes: 8900))
            error = #expect(throws: GRPCStatus.self) { let _: PutResponse = try client.ask("KV/Put", put(bytes: 9001)) }
            #expect(error?.message == "etcdserver: request is too large")
        }
    }
}
