// Notices.swift: how the client reports connections, retries and errors to the application.
//
// A watch survives any outage, so it cannot report one by throwing. Without another way to say so, a client with a
// wrong address or certificate would look like a client whose keys never change.
//
// READ NEXT  Keys.swift

internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import Synchronization

extension EtcdClient {
    /// An event in the client, for logging or metrics.
    public enum Notice: Hashable, Sendable, CustomStringConvertible {
        /// A connection to a member is ready.
        case connected(endpoint: String)
        /// An attempt to connect has failed. The client tries again, about once per second.
        case cannotConnect(endpoint: String, reason: String)
        /// A connection that worked has ended.
        case disconnected(endpoint: String, reason: String)
        /// A call, a watch or a renewal is tried again. `call` is its name in etcd's API, such as `Range`.
        case retrying(call: String, reason: String)
        /// A call, a watch or a renewal has ended with this error.
        case failed(call: String, error: EtcdError)

        /// False only for ``connected(endpoint:)``.
        public var isProblem: Bool { if case .connected = self { false } else { true } }

        /// One line for a log.
        public var description: String {
            switch self {
            case .connected(let endpoint): "connected to \(endpoint)"
            case .cannotConnect(let endpoint, let reason): "cannot connect to \(endpoint): \(reason)"
            case .disconnected(let endpoint, let reason): "lost the connection to \(endpoint): \(reason)"
            case .retrying(let call, let reason): "trying \(call) again: \(reason)"
            case .failed(let call, let error): "\(call) has failed: \(error)"
            }
        }
    }

    /// Receives notices on the client's thread. It must return quickly, because all calls and renewals wait for it.
    public typealias Observer = @Sendable (Notice) -> Void

    /// Returns the default observer, which prints connection failures. It skips repeats with the same reason.
    static func standardErrorObserver() -> Observer {
        let reasons = Mutex<[String: String]>([:])
        return { notice in
            if case .connected(let endpoint) = notice { reasons.withLock { $0[endpoint] = nil } }
            guard case .cannotConnect(let endpoint, let reason) = notice,
                reasons.withLock({ $0.updateValue(reason, forKey: endpoint) }) != reason
            else { return }
            StandardStream.error.write("etcd client: \(notice)\n")
        }
    }
}

extension EtcdCaller {
    /// Forwards this caller's retries and connection changes to an observer.
    func report(to observer: @escaping EtcdClient.Observer) {
        retryObserver = { observer(.retrying(call: callName($0), reason: $1.message)) }
        channel.observer = { endpoint, change in
            switch change {
            case .opened: observer(.connected(endpoint: endpoint.description))
            case .failed(let reason, _): observer(.cannotConnect(endpoint: endpoint.description, reason: reason))
            case .closed(let reason): observer(.disconnected(endpoint: endpoint.description, reason: reason))
            }
        }
    }
}

/// Returns the method name from a gRPC path.
func callName(_ path: String) -> String { String(path.split(separator: "/").last ?? "") }
