// LiveCluster.swift: collects evidence by querying a running cluster.
//
// We ask each endpoint for its status, member list and metrics, and record the responses as the same kinds of events
// that a log would produce. Then we compare hashes of the members' keys to find out whether their data has diverged.
//
// All requests are read-only. Certificates and credentials come from etcdctl's environment variables, such as
// ETCDCTL_CACERT.
//
// READ NEXT  SourceKind.swift

import Bytes
import EtcdAPI
import EtcdCaller
import Files
import GRPC
import HTTP
import Identifiers
import KnownMessages
import TLS

extension Evidence {
    /// A member that responded to our status request.
    private struct LiveMember {
        let client: EtcdCaller
        let process: LoggedProcess
        let revision: Revision
    }

    /// Queries each endpoint. Only invalid client settings throw, since an unresponsive endpoint is itself evidence.
    mutating func queryEndpoints(_ endpoints: [String]) throws(ClientSettingsError) {
        let cluster = try EtcdCaller(Self.clientSettings(for: endpoints))
        defer { cluster.close() }

        var liveMembers: [LiveMember] = []
        for endpoint in endpoints {
            let client = try cluster.only(endpoint)
            do {
                let status = try client.call(StatusRequest())
                let process = addProcess(for: status, at: endpoint)
                addMemberList(from: client, at: endpoint, to: process)
                addMetrics(from: client, at: endpoint)
                liveMembers.append(
                    LiveMember(client: client, process: process, revision: status.header?.revision ?? .zero))
            } catch {
                addFailure("\(error)", at: endpoint)
            }
        }
        Self.compareHashes(of: liveMembers)
    }

    private static func clientSettings(for endpoints: [String]) -> ClientSettings {
        let environment = ThisProcess.environment
        func variable(_ name: String) -> String { environment.first { $0.name == "ETCDCTL_" + name }?.value ?? "" }

        var settings = ClientSettings(endpoints: endpoints)
        settings.tls = TLSFiles(certificate: variable("CERT"), key: variable("KEY"), trustedCA: variable("CACERT"))
        settings.requestTimeout = settings.connectTimeout

        // The user is either "name:password", or just a name with the password in its own variable.
        let login = variable("USER").split(separator: ":", maxSplits: 1).map(String.init)
        if let name = login.first {
            let password = login.count > 1 ? login[1] : variable("PASSWORD")
            settings.user = (name, password)
        }
        return settings
    }

    /// Records a mismatch for each member whose hash isn't shared by a majority of the comparable members.
    private static func compareHashes(of members: [LiveMember]) {
        // Some members may be lagging, so hash the keys at the newest revision that all of them have.
        var request = HashKVRequest()
        request.revision = members.map(\.revision).min() ?? .zero
        var results: [(process: LoggedProcess, response: HashKVResponse)] = []
        for member in members {
            if let response = try? member.client.call(request) { results.append((member.process, response)) }
        }

        for (process, response) in results {
            // Hashes are only comparable within one cluster, between members that compacted to the same revision.
            let comparable = results.map(\.response).filter {
                $0.compactRevision == response.compactRevision && $0.header?.clusterID == response.header?.clusterID
            }
            let agreeingCount = comparable.count { $0.hash == response.hash }
            if agreeingCount * 2 > comparable.count { continue }

            // The "own" field says that this member's data differs, rather than a peer's that it's reporting on.
            let text = "hash \(response.hash) at revision \(request.revision) differs from the majority's"
            process.addEvent(.hashMismatch, text, ["own": "true"], from: process.events[0].file)
        }
    }

    /// Records a failed status request, along with the catalog's explanation of the error.
    private mutating func addFailure(_ error: String, at endpoint: String) {
        let text = "no response: \(error)"
        let errorBytes = ByteSlice(utf8: error)
        let event = LoggedEvent(.status, text, ["error": text], file: endpoint, time: Timestamp.now, member: endpoint)
        externalEvents.append(event)
        warnings.append(event.classified(as: KnownMessages.entry(for: errorBytes.view, isAboutEtcd: true)))
    }

    /// Adds and returns a process that holds the member's identity, Raft state and active alarms.
    private mutating func addProcess(for status: StatusResponse, at endpoint: String) -> LoggedProcess {
        let process = LoggedProcess()
        process.id = "\(status.header?.memberID ?? .none)"
        process.member = endpoint
        process.end = Timestamp.now

        let cluster = "\(status.header?.clusterID ?? .none)"
        process.addEvent(
            .identified, "member \(process.id) of cluster \(cluster)", ["cluster-id": cluster], from: endpoint)

        let leader = status.leader == .none ? "no leader" : "leader \(status.leader)"
        let fields: KeyValuePairs = [
            "term": "\(status.raftTerm)",
            "index": "\(status.raftIndex)",
            "is-learner": "\(status.isLearner)",
            "has-leader": "\(status.leader != .none)",
        ]
        process.addEvent(
            .status, "\(leader), term \(status.raftTerm), index \(status.raftIndex)", fields, from: endpoint)

        // etcd's status API reports alarms as strings.
        for error in status.errors {
            if error.containsAny("NOSPACE") {
                process.addEvent(.noSpace, error, from: endpoint)
            } else if error.containsAny("CORRUPT") {
                process.addEvent(.hashMismatch, error, from: endpoint)
            }
        }

        statuses.append(MemberStatus(status, from: endpoint))
        processes.append(process)
        return process
    }

    /// Records the cluster's membership as this endpoint sees it, unless the request fails.
    private mutating func addMemberList(from client: EtcdCaller, at endpoint: String, to process: LoggedProcess) {
        guard let members = try? client.call(MemberListRequest()).members else { return }

        // List the voters the way Raft logs them, as decimal IDs.
        let voters = members.filter { !$0.isLearner }.map { "\($0.id.rawValue)" }.joined(separator: " ")
        if !voters.isEmpty {
            process.addEvent(.configuration, "lists \(members.count) members", ["voters": voters], from: endpoint)
        }

        for member in members where !member.name.isEmpty {
            let urls = member.peerURLs.joined(separator: ",")
            let fields: KeyValuePairs = ["peer": "\(member.id)", "name": member.name, "added-peer-peer-urls": urls]
            process.addEvent(.memberAdded, "lists \(member.name)", fields, from: endpoint)
            clientURLs[member.name] = member.clientURLs.first
        }
    }

    /// Scrapes /metrics, which is served over HTTP at the same address as the gRPC API.
    private mutating func addMetrics(from client: EtcdCaller, at endpoint: String) {
        let tls = try? client.settings.tlsContext(for: "http/1.1")
        let http = HTTPClient(to: client.channel.addresses[0], tls: tls, on: client.loop)
        defer { http.close() }

        let result = client.wait { http.fetch("GET", "/metrics", timeout: client.settings.requestTimeout, done: $0) }
        if case .reply(_, _, let body) = result, let scrape = MetricsScrape(body, file: endpoint + "/metrics") {
            metrics.append(scrape)
        } else {
            sourceErrors.append("\(endpoint) did not return its metrics")
        }
    }
}

extension LoggedProcess {
    /// Appends an event that cites the endpoint and carries the time of its status response.
    fileprivate func addEvent(
        _ kind: LoggedEvent.Kind, _ text: String, _ fields: KeyValuePairs<String, String> = [:], from endpoint: String
    ) {
        events.append(LoggedEvent(kind, text, fields, file: endpoint, time: end))
    }
}
