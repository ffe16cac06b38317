// OtherCalls.swift: leases, locks, elections, maintenance and users.
//
// READ NEXT  Contenders.swift

import Bytes
import EtcdAPI
import EtcdCaller
import GRPC
import HTTP2Session
import Identifiers
import Protobuf
import SimulatedKernel
import Simulator

extension Client {
    /// Holds a lease for a while and uses it. Sometimes the client then leaves it to expire.
    func useLease() {
        let sent = kernel.now
        guard let grant = call(LeaseGrantRequest(ttl: Int64(roll(2...3)))), case let lease = grant.id else { return }
        history.recordGuarantee(lease, until: sent + Int(grant.ttl) * second)

        // Either keep it alive automatically for a lock or an election, or attach a key and renew it by hand.
        if chance(500) {
            let keeper = etcd.keepAlive(lease) { [self] result in
                if case .failure(let status) = result { check(status, of: "LeaseKeepAlive") }
            }
            pick([lock, campaign])(lease)
            keeper.cancel()
        } else if put(ByteSlice(utf8: "lease/\(lease)"), lease: lease) {
            for _ in 0..<roll(1...3) {
                pause(roll(0...1_500) * millisecond)
                if case let sent = kernel.now, let ttl = renew(lease), ttl > 0 {
                    history.recordGuarantee(lease, until: sent + Int(ttl) * second)
                }
            }
            listKeys(of: lease)
        }
        if chance(600) { call(LeaseRevokeRequest(id: lease)) }
    }

    /// Renews a lease once. Returns the new TTL, 0 if the lease doesn't exist, or nil if the call fails.
    @discardableResult
    func renew(_ lease: LeaseID) -> Int64? {
        let start = start
        var ttl: Int64?
        _ = stream("/etcdserverpb.Lease/LeaseKeepAlive", LeaseKeepAliveRequest(id: lease)) {
            (response: LeaseKeepAliveResponse) in ttl = response.ttl
        }
        if ttl == 0, history.steps[start.index...].allSatisfy({ $0.model.leases[lease] != nil }) {
            fail(.leasesNeverExpireEarly, "lease \(lease) exists, but cannot be renewed")
        }
        return ttl
    }

    func listKeys(of lease: LeaseID) {
        let start = start
        guard let response = call(LeaseTimeToLiveRequest(id: lease, keys: true)) else { return }
        history.check(response, of: lease, since: start)
    }

    private func lock(_ lease: LeaseID) {
        guard let owner = call(LockRequest(name: "lock", lease: lease)) else { return }
        pause(roll(0...500) * millisecond)
        call(UnlockRequest(key: owner.key))
    }

    /// Wins an election, proclaims values and resigns, while observing the same election.
    private func campaign(_ lease: LeaseID) {
        let observing = OpenStream("/v3electionpb.Election/Observe", LeaderRequest(name: "office"), of: self)
        defer { observing.call.cancel() }
        guard let won = call(CampaignRequest(name: "office", lease: lease, value: "first")), let key = won.leader else {
            return
        }
        let usesLargeValues = run.hasLargeValues && chance(500)
        if usesLargeValues { pause(second) }
        for _ in 0..<(usesLargeValues ? 4 : 1) {
            call(ProclaimRequest(leader: key, value: .dots(usesLargeValues ? 200_000 : 10)))
        }
        call(LeaderRequest(name: "office"))
        call(ResignRequest(leader: key))
    }

    /// Makes one random maintenance call.
    func maintain() {
        switch roll(0...(run.hasUsers ? 11 : 10)) {
        case 0: checkStatus()
        case 1: call(HashRequest())
        case 2: for _ in 0..<3 { checkHash() }
        case 3: call(AlarmRequest(alarm: pick([.noAlarm, .nospace, .corrupt])))
        case 4: checkMembers()
        case 5: listLeases()
        case 6: call(HealthCheckRequest())
        case 7: call(DowngradeRequest(action: .validate, version: "3.4.0"))
        case 8: call(DefragmentRequest())
        case 9, 10: backUp()
        default: checkRevokedAccess()
        }
    }

    /// Checks the lease list. The member may lag, so any state at the response's revision is acceptable.
    private func listLeases() {
        guard let response = call(LeaseLeasesRequest()) else { return }
        let listed = response.leases.map(\.id).sorted()
        let revision = response.header?.revision
        let isKnown = history.steps.contains { $0.revision == revision && $0.model.leases.keys.sorted() == listed }
        if !isKnown { fail(.readsAreCorrect, "at the revision of the response, the leases were not \(listed)") }
    }

    /// Changes or reads one of a few users and roles. Many of these calls are rejected.
    func manageUsers() {
        let user = "user\(roll(0...2))"
        let role = "role\(roll(0...2))"
        let permission = run.randomPermission()
        switch roll(0...13) {
        case 0...4:
            call(AuthUserAddRequest(name: user, password: "secret"))
            call(AuthRoleAddRequest(name: role))
            call(AuthRoleGrantPermissionRequest(name: role, perm: permission))
            call(AuthUserGrantRoleRequest(user: user, role: role))
        case 5: call(AuthUserDeleteRequest(name: user))
        case 6: call(AuthRoleDeleteRequest(role: role))
        case 7: call(AuthUserRevokeRoleRequest(name: user, role: role))
        case 8, 9: call(AuthRoleRevokePermissionRequest(role: role, key: permission.key, rangeEnd: permission.rangeEnd))
        case 10: call(AuthUserGetRequest(name: user))
        case 11: call(AuthRoleGetRequest(role: role))
        case 12: _ = (call(AuthUserListRequest()), call(AuthRoleListRequest()))
        default: call(AuthStatusRequest())
        }
    }

    /// Sends random requests as one of the users from `manageUsers`, whether or not it has permission.
    func actAsUser() {
        let userClient = Client(run, as: "user\(roll(0...2))", usesProxy: usesProxy)
        defer { userClient.etcd.close() }
        for _ in 0..<4 { pick([userClient.useAnyField, userClient.useAnyField, userClient.useSharedLease])() }
        if chance(200) { userClient.manageUsers() }
        if chance(200) { userClient.shareStream() }
        if chance(100), call(AuthenticateRequest(name: userClient.user, password: "guess")) != nil {
            fail(.deletedUsersCanDoNothing, "\(userClient.user) has logged in with a wrong password")
        }
    }

    /// Creates a user who writes a key, then revokes that access in one of four ways. The user's existing connection
    /// must not be able to write again.
    private func checkRevokedAccess() {
        let name = "guest\(run.newNumber())"
        let key = ByteSlice(utf8: name)
        let permission = AuthPermission(permType: .readwrite, key: key)
        guard call(AuthRoleAddRequest(name: name)) != nil,
            call(AuthRoleGrantPermissionRequest(name: name, perm: permission)) != nil,
            call(AuthUserAddRequest(name: name, password: "secret")) != nil,
            call(AuthUserGrantRoleRequest(user: name, role: name)) != nil
        else { return }
        let guest = Client(run, as: name)
        defer { guest.etcd.close() }
        guest.put(key)
        call(AuthUserChangePasswordRequest(name: name, password: "secret"))
        let isRevoked =
            switch roll(0...3) {
            case 0: call(AuthUserDeleteRequest(name: name)) != nil
            case 1: call(AuthRoleDeleteRequest(role: name)) != nil
            case 2: call(AuthUserRevokeRoleRequest(name: name, role: name)) != nil
            default: call(AuthRoleRevokePermissionRequest(role: name, key: key)) != nil
            }
        if isRevoked, guest.put(key) { fail(.deletedUsersCanDoNothing, "\(name) has written without a permission") }
    }
}

/// A call that stays open while the client does other things.
final class OpenStream: GRPCClientHandler {
    private(set) var call: GRPCClientCall!
    /// The number of responses received.
    private(set) var messages = 0
    /// Nil until the call ends.
    private(set) var status: GRPCStatus?
    private let receive: (ByteView) -> Void

    init(
        _ path: String, _ request: some WireMessage, of client: Client, sendsMore: Bool = false,
        _ receive: @escaping (ByteView) -> Void = { _ in }
    ) {
        self.receive = receive

        // This call goes straight to the channel, so it has to fetch its own token.
        let logIn = client.run.hasUsers ? client.call(AuthenticateRequest(name: client.user, password: "secret")) : nil
        let metadata = logIn.map { HeaderList([("token", $0.token)]) }
        call = client.etcd.channel.call(path, metadata: metadata, waitsForReady: true, handler: self)
        call.send(request)
        if !sendsMore, !path.hasSuffix("Watch/Watch") { call.finishSending() }
    }

    func call(_ call: GRPCClientCall, received message: ByteView) {
        messages += 1
        receive(message)
    }

    func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) {
        require(exchange(&self.status, with: status) == nil, "a stream has ended twice")
    }
}
