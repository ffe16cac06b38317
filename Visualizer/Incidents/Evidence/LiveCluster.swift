// LiveCluster.swift: asking the members of a running cluster.
//
// This file requests the status, the list of members and the metrics of each endpoint, and then the hash of its keys at
// the newest revision that all of them have. It writes nothing. Certificates and the user come from the variables of
// etcdctl, such as ETCDCTL_CACERT.
//
// READ NEXT  SourceLoader.swift

import Bytes
import Catalogue
import EtcdAPI
import EtcdCaller
import Files
import GRPC
import HTTP
import Identifiers
import TLS

extension Evidence {
    mutating func queryEndpoints(_ endpoints: [String]) throws(ClientSettingsError) {
        let variables = Dictionary(ThisProcess.environment.map { ($0.name, $0.value) }) { first, _ in first }
        let variable = { (name: String) in variables["ETCDCTL_" + name] ?? "" }
        var settings = ClientSettings(endpoints: endpoints)
        settings.tls = TLSFiles(certificate: variable("CERT"), key: variable("KEY"), trustedCA: variable("CACERT"))
        settings.requestTimeout = settings.connectTimeout
        let login = variable("USER").split(separator: ":", maxSplits: 1).map(String.init)
        if let name = login.first { settings.user = (name, login.count > 1 ? login[1] : variable("PASSWORD")) }
        let cluster = try EtcdCaller(settings)
        defer { cluster.close() }
        var answering: [(client: EtcdCaller, run: ProcessRun, revision: Revision)] = []
        for endpoint in endpoints {
            let client = try cluster.only(endpoint)
            do {
                let status = try client.call(StatusRequest())
                answering.append((client, add(status, from: client, at: endpoint), status.header?.revision ?? .zero))
            } catch {
                let text = "no response: \(error)"
                let words = ByteSlice(utf8: "\(error)")
                let fact = Fact(.status, text, ["error": text], file: endpoint, time: Self.now, member: endpoint)
                externalFacts.append(fact)
                warnings.append(fact.classified(as: Catalogue.entry(for: words.view, isAboutEtcd: true)))
            }
        }
        var request = HashKVRequest()
        request.revision = answering.map(\.revision).min() ?? .zero
        let hashes = answering.compactMap { member in (try? member.client.call(request)).map { (member.run, $0) } }
        // Hashes are comparable only within one cluster, and if the members have compacted up to the same revision.
        for (run, reply) in hashes {
            let comparable = hashes.filter {
                $0.1.compactRevision == reply.compactRevision && $0.1.header?.clusterID == reply.header?.clusterID
            }
            guard comparable.count(where: { $0.1.hash == reply.hash }) * 2 <= comparable.count else { continue }
            let text = "hash \(reply.hash) at revision \(request.revision) differs from the majority's"
            run.facts.append(Fact(.hashMismatch, text, ["own": "true"], file: run.facts[0].file, time: run.end))
        }
    }

    private static var now: Double { Double(SystemClock.wallNanoseconds) / 1e9 }

    private mutating func add(_ status: StatusResponse, from client: EtcdCaller, at endpoint: String) -> ProcessRun {
        let run = ProcessRun()
        run.id = "\(status.header?.memberID ?? .none)"
        run.member = endpoint
        run.end = Self.now
        func add(_ kind: Fact.Kind, _ text: String, _ fields: KeyValuePairs<String, String> = [:]) {
            run.facts.append(Fact(kind, text, fields, file: endpoint, time: run.end))
        }
        let leader = status.leader == .none ? "no leader" : "leader \(status.leader)"
        let cluster = "\(status.header?.clusterID ?? .none)"
        add(.identified, "member \(run.id) of cluster \(cluster)", ["cluster-id": cluster])
        add(
            .status, "\(leader), term \(status.raftTerm), index \(status.raftIndex)",
            [
                "term": "\(status.raftTerm)", "index": "\(status.raftIndex)", "is-learner": "\(status.isLearner)",
                "has-leader": "\(status.leader != .none)",
            ])
        statuses.append(MemberStatus(status, from: endpoint))
        for error in status.errors where error.containsAny("NOSPACE", "CORRUPT") {
            add(error.containsAny("NOSPACE") ? .noSpace : .hashMismatch, error)
        }
        let members = (try? client.call(MemberListRequest()))?.members ?? []
        let voters = members.filter { !$0.isLearner }.map { "\($0.id.rawValue)" }.joined(separator: " ")
        if !voters.isEmpty { add(.configuration, "lists \(members.count) members", ["voters": voters]) }
        for member in members where !member.name.isEmpty {
            let urls = member.peerURLs.joined(separator: ",")
            add(
                .memberAdded, "lists \(member.name)",
                ["peer": "\(member.id)", "name": member.name, "added-peer-peer-urls": urls])
            clientURLs[member.name] = member.clientURLs.first
        }
        let tls = try? client.settings.tlsContext(for: "http/1.1")
        let pages = HTTPClient(to: client.channel.addresses[0], tls: tls, on: client.loop)
        defer { pages.close() }
        let reply = client.wait { pages.fetch("GET", "/metrics", timeout: client.settings.requestTimeout, done: $0) }
        if case .reply(_, _, let body) = reply, let page = MetricsScrape(body, file: endpoint + "/metrics") {
            metrics.append(page)
        } else {
            sourceErrors.append("\(endpoint) did not return its metrics")
        }
        runs.append(run)
        return run
    }
}
