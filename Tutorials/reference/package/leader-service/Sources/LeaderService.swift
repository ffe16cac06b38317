// LeaderService.swift: a service whose copies elect a leader and follow their configuration.
//
//     swift run leader-service anna http://127.0.0.1:2379      start several, with different names
//     etcdctl put config/color blue                            all of them print the change

import EtcdClient
import Foundation

@main
struct LeaderService {
    let name: String
    let etcd: EtcdClient

    static func main() async throws {
        let arguments = CommandLine.arguments
        guard arguments.count > 2 else { return print("usage: leader-service NAME ENDPOINT...") }
        let service = LeaderService(name: arguments[1], etcd: try EtcdClient(endpoints: Array(arguments[2...])))
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await service.forever(service.followConfiguration) }
            group.addTask { try await service.forever(service.followLeaders) }
            group.addTask { try await service.forever(service.lead) }
        }
    }

    /// The client survives the loss of a member by itself. After a longer outage, a job begins again.
    func forever(_ job: () async throws -> Void) async throws {
        while true {
            do {
                try await job()
            } catch let error as EtcdError where [.unavailable, .compacted, .leaseLost].contains(error.kind) {
                say("beginning again: \(error)")
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    /// Reads all settings, and then watches from that revision on, so that no change falls in between.
    func followConfiguration() async throws {
        let settings = try await etcd.list(.prefix("config/"))
        for entry in settings.entries { say("\(entry.key) = \(entry.value)") }
        for try await change in etcd.watch(.prefix("config/"), after: settings.revision) {
            switch change {
            case .put(let entry): say("\(entry.key) = \(entry.value)")
            case .delete(let entry): say("\(entry.key) was deleted")
            }
        }
    }

    func followLeaders() async throws {
        for try await leader in etcd.leaders(of: "service") { say("the leader is \(leader?.value ?? "missing")") }
    }

    /// Waits for its turn, and then works until it loses the leadership.
    func lead() async throws {
        try await etcd.withLeadership(of: "service", as: name, ttl: .seconds(5)) { leadership in
            say("I lead")
            // The condition rejects the write of a leader that was replaced and does not know it yet.
            while try await etcd.transaction(if: [.holds(leadership)], then: [.put("last-report", name)]).succeeded {
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    /// Unlike `print`, this does not hold lines back when the output is a file.
    func say(_ line: String) { FileHandle.standardOutput.write(Data("\(line)\n".utf8)) }
}
