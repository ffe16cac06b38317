// ServerProcess.swift: launches an etcd server for a test, either ours or Go etcd.
//
// This is separate from TestSupport because finding a free port needs sockets, which come from the System layer.

internal import Foundation
package import TestSupport
internal import Testing

/// Where a server listens. Create these up front if members need each other's URLs, or must keep theirs on restart.
package struct ServerPorts {
    package let client = FreePorts.take()
    package let peer = FreePorts.take()
    private let scheme: String

    package init(clientTLS: Bool = false) { scheme = clientTLS ? "https" : "http" }

    package var endpoint: String { "\(scheme)://127.0.0.1:\(client)" }
    package var peerURL: String { "http://127.0.0.1:\(peer)" }
}

/// A running server. It's killed when the last reference goes away.
package final class ServerProcess {
    package let process: Subprocess
    package let ports: ServerPorts
    package let directory: TemporaryDirectory

    /// Starts `binary` and, unless `waits` is false, waits until it's healthy.
    ///
    /// - Parameters:
    ///   - directory: The server keeps its files in the "data" subdirectory. Pass the same one to restart a member.
    ///   - cluster: The value for `--initial-cluster`. By default the server is the only member.
    ///   - shell: Bash commands to run first in the server's process, for example to set a ulimit.
    package init(
        _ binary: String, in directory: TemporaryDirectory? = nil, name: String = "m1",
        ports: ServerPorts = ServerPorts(), cluster: String? = nil, flags: [String] = [], shell: String? = nil,
        waits: Bool = true
    ) throws {
        self.directory = try directory ?? TemporaryDirectory()
        self.ports = ports

        // A member's ID is derived from its advertised peer URL. No peer ever dials a lone member, so it can advertise
        // a fixed URL and get the same ID on every run.
        let advertised = cluster == nil ? "http://127.0.0.1:28880" : ports.peerURL
        let command = [
            binary, "--name", name, "--data-dir", self.directory["data"],
            "--listen-client-urls", ports.endpoint, "--advertise-client-urls", ports.endpoint,
            "--listen-peer-urls", ports.peerURL, "--initial-advertise-peer-urls", advertised,
            "--initial-cluster", cluster ?? "\(name)=\(advertised)",
        ]
        let wrapper = shell.map { ["bash", "-c", "\($0); exec \"$0\" \"$@\""] } ?? []
        try #require(FileManager.default.isExecutableFile(atPath: binary), "\(binary) is missing: see Tests/README.md")
        process = try Subprocess(wrapper + command + flags)
        if waits { try waitUntilHealthy() }
    }

    // Kill the server before its directory is deleted, or it could create new files there.
    deinit { stop(SIGKILL) }

    package var endpoint: String { ports.endpoint }
    package var log: String { process.log }

    package func waitUntilHealthy() throws {
        try process.wait(for: "a healthy server") { try curl("/health", "-m", "2").contains(#""health":"true""#) }
    }

    /// Sends a signal and waits for the server to exit.
    @discardableResult
    package func stop(_ signal: Int32 = SIGTERM) -> CommandResult { process.stop(signal) }

    /// Requests `path` from the client or peer port. Returns the response body, which is empty if there's no response.
    package func curl(_ path: String, peer: Bool = false, _ options: String...) throws -> String {
        try runCommand(["curl", "-s", "-m", "10", (peer ? ports.peerURL : endpoint) + path] + options).text
    }

    /// Runs Go etcd's etcdctl against this server and returns its output. Throws if the command fails.
    @discardableResult
    package func etcdctl(_ arguments: String..., input: String = "") throws -> String {
        let command =
            [InstalledEtcd.reference.etcdctl, "--endpoints", endpoint, "--command-timeout", "10s"] + arguments
        return try runCommand(command, input: Data(input.utf8), environment: ["ETCDCTL_API": "3"]).checked().text
    }
}
