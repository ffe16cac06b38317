// OtherCalls.swift: leases, locks, elections, maintenance and users.
//
// READ NEXT  Watchers.swift

import Bytes
import EtcdAPI
import EtcdCaller
import GRPC
import HTTP2Session
import Identifiers
import Protobuf
import SimulatedKernel
import Simulation
import TLS

extension Client {
    /// Holds a lease for a while and uses it. Sometimes the client then leaves it to expire.
    func useLease() {
        guard let lease = call(LeaseGrantRequest(ttl: Int64(roll(2...3))))?.id else { return }
        var (renewals, isLost) = (0, false)
        let keeper = etcd.keepAlive(lease) { [self] result in
            if case .failure(let status) = result { check(status, of: "LeaseKeepAlive") } else { renewals += 1 }
            isLost = (try? result.get()) == nil
        }
        if chance(600) {
            pick([lock, campaign])(lease)
        } else if case let key = ByteSlice(utf8: "lease/\(lease)"), put(key, lease: lease) {
            pause(roll(0...3_000) * millisecond)
            call(LeaseTimeToLiveRequest(id: lease, keys: true))
            // The keeper knows when the lease may have expired, at the next tick of its timer.
            if read(RangeRequest(key: key))?.count == 0, renewals > 0, !pause(200 * millisecond, until: { isLost }) {
                fail(.leasesEndInTime, "\(key) was deleted while its lease was renewed")
            }
        }
        if renewals > 0 { run.count("/etcdserverpb.Lease/LeaseKeepAlive") }
        keeper.cancel()
        if chance(700) { call(LeaseRevokeRequest(id: lease)) }
    }

    private func lock(_ lease: LeaseID) {
        guard let owner = call(LockRequest(name: "lock", lease: lease)) else { return }
        checkIsFirst(owner.key, in: "lock/")
        pause(roll(0...500) * millisecond)
        call(UnlockRequest(key: owner.key))
    }

    private func campaign(_ lease: LeaseID) {
        let observing = OpenStream("/v3electionpb.Election/Observe", LeaderRequest(name: "office"), of: self)
        defer { observing.call.cancel() }
        guard let won = call(CampaignRequest(name: "office", lease: lease, value: "first")), let key = won.leader else {
            return
        }
        checkIsFirst(key.key, in: "office/")
        let isVerbose = run.hasLargeValues && chance(500)
        if isVerbose { pause(second) }
        for _ in 0..<(isVerbose ? 4 : 1) { call(ProclaimRequest(leader: key, value: .dots(isVerbose ? 200_000 : 10))) }
        call(LeaderRequest(name: "office"))
        call(ResignRequest(leader: key))
    }

    private func checkIsFirst(_ key: ByteSlice, in queue: String) {
        let revision = history.applied
        history.later { [history] in
            let keys = history.state(at: revision)
            guard let own = keys[key.lossyText] else { return }
            if let earlier = keys.first(where: { $0.key.hasPrefix(queue) && $0.value.created < own.created }) {
                fail(
                    .locksHaveOneOwner,
                    "\(key) became the owner at revision \(revision), although \(earlier.key) was first")
            }
        }
    }

    func maintain() {
        switch roll(0...(run.hasUsers ? 11 : 10)) {
        case 0: call(StatusRequest())
        case 1: call(HashRequest())
        case 2: call(HashKVRequest())
        case 3: require(call(AlarmRequest())?.alarms.isEmpty ?? true, "a member has raised an alarm")
        case 4: call(MemberListRequest(linearizable: chance(500)))
        case 5: call(LeaseLeasesRequest())
        case 6: call(HealthCheckRequest())
        case 7: call(DowngradeRequest(action: .validate, version: "3.4.0"))
        case 8: call(DefragmentRequest())
        case 9, 10: backUp()
        default: admitGuest()
        }
    }

    /// The last message of a backup is the hash of all others.
    func backUp() {
        var pieces: [ByteSlice] = []
        guard
            stream(
                "/etcdserverpb.Maintenance/Snapshot", SnapshotRequest(),
                { (reply: SnapshotResponse) in pieces.append(reply.blob) })
        else { return }
        var file = ByteBuffer()
        for piece in pieces.dropLast() { file.append(piece) }
        require(Digest.sha256.of(file.view) == pieces.last, "a backup does not match its hash")
    }

    /// Creates a user, who writes a key. After the user is deleted, the same connection must not write again.
    private func admitGuest() {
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
        _ = (call(AuthUserGetRequest(name: name)), call(AuthRoleGetRequest(role: name)), call(AuthStatusRequest()))
        _ = (call(AuthUserListRequest()), call(AuthRoleListRequest()))
        call(AuthUserChangePasswordRequest(name: name, password: "secret"))
        let isExpelled =
            switch roll(0...3) {
            case 0: call(AuthUserDeleteRequest(name: name)) != nil
            case 1: call(AuthRoleDeleteRequest(role: name)) != nil
            case 2: call(AuthUserRevokeRoleRequest(name: name, role: name)) != nil
            default: call(AuthRoleRevokePermissionRequest(role: name, key: key)) != nil
            }
        if isExpelled, guest.put(key) { fail(.deletedUsersCanDoNothing, "\(name) has written without a permission") }
    }
}

/// A call that stays open while the client does other things.
final class OpenStream: GRPCClientHandler {
    private(set) var call: GRPCClientCall!
    private(set) var messages = 0
    private(set) var status: GRPCStatus?

    init(_ path: String, _ request: some WireMessage, of client: Client) {
        let logIn = client.run.hasUsers ? client.call(AuthenticateRequest(name: "root", password: "secret")) : nil
        let metadata = logIn.map { HeaderList([("token", $0.token)]) }
        call = client.etcd.channel.call(path, metadata: metadata, waitsForReady: true, handler: self)
        call.send(request)
        if !path.hasSuffix("Watch/Watch") { call.finishSending() }
    }

    func call(_ call: GRPCClientCall, received message: ByteView) { messages += 1 }

    func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) {
        require(exchange(&self.status, with: status) == nil, "a stream has ended twice")
    }
}
