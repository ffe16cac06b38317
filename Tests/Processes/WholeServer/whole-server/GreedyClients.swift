// GreedyClients.swift: a client that requests far more than the budget of a server, and reads it slowly.
//
// Its responses are in progress for seconds, while others write, compact and defragment, and while snapshots replace
// the database. Each call must end once, and each response must be right for its revision (History.swift).
//
// READ NEXT  V2Calls.swift

import Bytes
import EtcdAPI
import EtcdCaller
import SimulatedKernel

extension Client {
    /// One time in five, starts up to 40 large reads at once and stalls while their responses arrive.
    func requestTooMuch() {
        guard chance(200) else { return }
        var pendingCalls = 0
        for _ in 0..<roll(2...40) {
            let request = randomLargeRead()
            let checkResult = checker(of: request)
            var hasEnded = false
            pendingCalls += 1
            etcd.call(request) { [self] result in
                require(!exchange(&hasEnded, with: true), "a long call has ended twice")
                pendingCalls -= 1
                checkResult(result)
                switch result {
                case .success: run.count("long responses")
                case .failure(let status): check(status, of: TxnRequest.path)
                }
            }
        }

        // Alternate between reading briefly and not reading at all. The 8-second stall is long enough for the server to
        // abort a response that's holding up a compaction.
        for _ in 0..<3 where pendingCalls > 0 {
            pause(roll(1...20) * millisecond)
            kernel.sleep(pick([1, 100, 500, chance(200) ? 8_000 : 1]) * millisecond)
        }
        pause(600 * second) { pendingCalls == 0 }
    }

    /// Returns a transaction with one or two prefix reads, sometimes preceded by a put.
    private func randomLargeRead() -> TxnRequest {
        let ranges = (0..<roll(1...2)).map { _ in
            var range =
                chance(600) ? RangeRequest(key: "big/", rangeEnd: "big0") : RangeRequest(key: "k/", rangeEnd: "k0")
            if chance(300) { range.limit = Int64(roll(1...5)) }
            if chance(200) { range.sortOrder = .descend }
            return RequestOp(request: .requestRange(range))
        }
        return TxnRequest(success: (chance(200) ? [putOperation("k/pair")] : []) + ranges)
    }
}
