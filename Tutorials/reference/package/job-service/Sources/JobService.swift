// JobService.swift: workers that elect one of themselves to hand out jobs.
//
//     swift run job-service anna http://127.0.0.1:2379       start several, with different names
//     etcdctl put service/waiting/1 '{"number": 12}'         one of them writes service/done/1
//
// All state is in etcd, so any worker can take over at any time. A job is always in exactly one of three places,
// because a transaction moves it:
//
//     service/waiting/ID --the leader--> service/assigned/WORKER/ID --that worker--> service/done/ID
//
// A worker is registered as service/workers/WORKER while its lease lasts. When that key disappears, the leader assigns
// the worker's jobs to others. A job can therefore be computed twice, but only one result is ever recorded.

import EtcdClient
import Foundation

struct Job: Codable {
    let number: Int
}

struct Report: Codable {
    let square: Int
    let worker: String
}

enum Prefix {
    static let all = "service/"
    static let workers = "service/workers/"
    static let waiting = "service/waiting/"
    static let assigned = "service/assigned/"
    static let done = "service/done/"
    static let election = "service/leader"
}

extension EtcdClient.Entry {
    /// The ID of a job, or the name of a worker.
    var lastPart: String { String(key.split(separator: "/").last ?? "") }
}

@main
actor JobService {
    private let name: String
    private let etcd: EtcdClient
    private let ttl = Duration.seconds(5)
    private var assignments = 0

    init(name: String, endpoints: [String]) throws {
        self.name = name
        etcd = try EtcdClient(endpoints: endpoints, timeout: .seconds(3)) { say("\($0)") }
    }

    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count > 2 else { return print("usage: job-service NAME ENDPOINT...") }
        let service = try JobService(name: arguments[1], endpoints: Array(arguments[2...]))
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await forever(service.work) }
            group.addTask { try await forever(service.lead) }
            group.addTask { try await forever(service.followLeaders) }
            group.addTask { try await service.etcd.followMembers() }
        }
    }

    // MARK: Every worker

    /// Reads its jobs, and then watches from that revision on, so that no job falls in between.
    private func work() async throws {
        try await etcd.withLease(ttl: ttl) { lease in
            try await insisting { try await etcd.put(Prefix.workers + name, "", lease: lease) }
            say("registered")
            let own = EtcdClient.Keys.prefix(Prefix.assigned + name + "/")
            let listing = try await insisting { try await etcd.list(own, options: [.sorted(by: .createRevision)]) }
            for entry in listing.entries { try await finish(entry) }
            for try await change in etcd.watch(own, after: listing.revision).onlyPuts { try await finish(change.entry) }
        }
    }

    private func finish(_ entry: EtcdClient.Entry) async throws {
        let result: Data
        if let job: Job = try? entry.json(), (-1_000_000...1_000_000).contains(job.number) {
            result = try .json(Report(square: job.number * job.number, worker: name))
        } else {
            result = try .json(["error": "a job needs a number of at most a million"])
        }
        // The condition fails if the job was given to another worker, or if an earlier attempt has succeeded.
        try await insisting {
            try await etcd.transaction(
                if: [.isUnchanged(entry)], then: [.delete(.key(entry.key)), .put(Prefix.done + entry.lastPart, result)])
        }
    }

    private func followLeaders() async throws {
        for try await leader in etcd.leaders(of: Prefix.election) { say("the leader is \(leader?.value ?? "missing")") }
    }

    // MARK: The leader

    /// Waits for its turn. As the leader, it looks at the whole state again after each change.
    private func lead() async throws {
        try await etcd.withLeadership(of: Prefix.election, as: name, ttl: ttl) { leadership in
            say("I lead")
            while true {
                let prefixes = [Prefix.workers, Prefix.assigned, Prefix.waiting]
                let state = try await insisting { try await etcd.transaction(then: prefixes.map { .get(.prefix($0)) }) }
                let workers = state.entries.filter { $0.key.hasPrefix(Prefix.workers) }.map(\.lastPart)
                for job in state.entries where !workers.isEmpty && needsWorker(job, among: workers) {
                    try await assign(job, to: workers[assignments % workers.count], as: leadership)
                    assignments += 1
                }
                _ = try await etcd.watch(.prefix(Prefix.all), after: state.revision).revisions.first { @Sendable _ in
                    true
                }
            }
        }
    }

    private func needsWorker(_ entry: EtcdClient.Entry, among workers: [String]) -> Bool {
        guard entry.key.hasPrefix(Prefix.assigned) else { return entry.key.hasPrefix(Prefix.waiting) }
        return !workers.contains { entry.key.hasPrefix(Prefix.assigned + $0 + "/") }
    }

    /// The first condition rejects the write of a leader that was replaced and does not know it yet.
    private func assign(_ job: EtcdClient.Entry, to worker: String, as leadership: EtcdClient.Lock) async throws {
        try await insisting {
            try await etcd.transaction(
                if: [.holds(leadership), .isUnchanged(job), .exists(Prefix.workers + worker)],
                then: [.delete(.key(job.key)), .put(Prefix.assigned + worker + "/" + job.lastPart, job.data)])
        }
    }

    // MARK: Failures

    /// Repeats a call until the cluster answers. It must do no harm if it is executed twice.
    @discardableResult
    private func insisting<Value>(_ call: () async throws -> Value) async throws -> Value {
        while true {
            do {
                return try await call()
            } catch let error as EtcdError where error.kind == .unavailable || error.mayHaveHappened {
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    /// The client survives the loss of a member by itself. After a longer outage, a part of the service begins again.
    private static func forever(_ part: () async throws -> Void) async throws {
        while true {
            do {
                try await part()
            } catch let error as EtcdError where [.unavailable, .compacted, .leaseLost].contains(error.kind) {
                say("beginning again: \(error)")
                try await Task.sleep(for: .seconds(1))
            }
        }
    }
}

/// Unlike `print`, this does not hold lines back when the output is a file.
func say(_ line: String) { FileHandle.standardOutput.write(Data("\(line)\n".utf8)) }
