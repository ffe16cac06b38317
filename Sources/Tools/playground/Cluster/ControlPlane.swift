// ControlPlane.swift: runs a real Kubernetes control plane that stores its data in the playground's cluster.
//
//     kubectl, the controllers, the scheduler, a fake node  -->  API server  -->  etcd (n1, n2, n3)
//
// The script Tutorials/scripts/control-plane launches the Kubernetes components, and you can also run it by hand
// against any etcd. This file starts that script, waits until it's ready, and stops it when the prompt exits.
//
// Stopping loses nothing, because the components only keep certificates and logs on disk, in the cluster's `kubernetes`
// directory. With the same tag, the next control plane finds all the objects in etcd again.
//
// READ NEXT  Tutorials/scripts/control-plane

import CommandTree
import Disk
import Files

/// A handle to a cluster's Kubernetes control plane, which may or may not be running.
struct ControlPlane {
    /// Only a backstop, since the script has its own timeouts.
    private static let startTimeout: Nanoseconds = .seconds(3600)
    private static let startPollInterval: Nanoseconds = .milliseconds(200)
    private static let stopTimeout: Nanoseconds = .seconds(30)
    /// The line that the script prints to signal that Kubernetes is up.
    private static let readyMarker = "ready"

    private let cluster: LocalCluster

    init(of cluster: LocalCluster) { self.cluster = cluster }

    private var directory: String { joinPath(cluster.directory, "kubernetes") }
    private var logFile: String { joinPath(directory, "log") }
    /// The file in which `install` records the directory that holds the Kubernetes binaries.
    private var binaryLocationFile: String { joinPath(directory, "programs") }
    private var port: Int { cluster.basePort + Ports.apiServerOffset }
    /// The script's process ID, or nil if it isn't running.
    private var processID: Int32? { ChildProcess.find(["--dir", directory]) }

    /// The `kubectl` command line that connects to this control plane, or nil if it isn't running.
    var kubectl: [String]? {
        guard processID != nil, let binaryDirectory = FileSystem().lines(of: binaryLocationFile)?.first else {
            return nil
        }
        return [joinPath(binaryDirectory, "kubectl"), "--kubeconfig=\(joinPath(directory, "kubeconfig"))"]
    }

    /// Locates the Kubernetes binaries, and offers to download them if they're missing.
    func install() throws(PlaygroundError) {
        let disk = FileSystem()
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.createDirectories(directory) }

        // The script prints the binaries' directory, and the outer shell redirects that to our file.
        let command = ["bash", "-c", #"bash "$0" >"$1""#, try Self.findScript("kubernetes.sh"), binaryLocationFile]
        do { try runProgram(command) } catch { throw PlaygroundError("--kubernetes needs the Kubernetes binaries") }
    }

    /// Starts the control plane and waits until it's ready to schedule pods.
    func start() throws(PlaygroundError) {
        guard processID == nil else {
            throw PlaygroundError("another prompt is already running Kubernetes on this cluster")
        }
        guard Ports.isFree(port) else {
            throw PlaygroundError("another process is using port \(port), which the API server needs")
        }
        let disk = FileSystem()
        let endpoints = cluster.members.map(\.clientURL).joined(separator: ",")
        var command = [
            try Self.findScript("control-plane"), "--dir", directory, "--port", "\(port)", "--endpoints", endpoints,
        ]
        if cluster.hasTLS { command += ["--etcd-cafile", cluster.certificate] }

        // Clear the log first, or we could find the ready marker from an earlier run.
        try disk.write([], to: logFile)
        let scriptProcessID = try disk.wrapDiskErrors { () throws(DiskError) in
            try ChildProcess.start(command, log: logFile, endsWithCaller: true)
        }
        try waitUntilReady(scriptProcessID)
    }

    /// Polls the script's log for `readyMarker`. If it never appears, stops the script and reports the log.
    private func waitUntilReady(_ scriptProcessID: Int32) throws(PlaygroundError) {
        var logLines: [String] = []
        _ = wait(upTo: Self.startTimeout, every: Self.startPollInterval) {
            // Check for an exit before reading, so that we don't miss a failed script's last lines.
            let hasExited = ChildProcess.hasEnded(scriptProcessID)
            logLines = FileSystem().lines(of: logFile) ?? []
            return hasExited || logLines.contains(Self.readyMarker)
        }
        if logLines.contains(Self.readyMarker) { return }
        stop()
        throw PlaygroundError((["Kubernetes did not start."] + logLines).joined(separator: "\n"))
    }

    func stop() {
        guard let processID else { return }
        ChildProcess.send(.terminate, to: processID)
        _ = wait(upTo: Self.stopTimeout, isInterruptible: false) { ChildProcess.hasEnded(processID) }
    }

    /// Finds a file in `Tutorials/scripts` by searching upward from this executable, which works both in a checkout and
    /// in a release archive.
    private static func findScript(_ name: String) throws(PlaygroundError) -> String {
        var ancestor = ThisProcess.executable
        while ancestor != "/" && ancestor != "." {
            ancestor = parentPath(of: ancestor)
            let path = joinPath(ancestor, "Tutorials/scripts/\(name)")
            if FileSystem().contains(path) { return path }
        }
        throw PlaygroundError(
            "--kubernetes needs Tutorials/scripts/\(name). Start `playground` from a checkout or an unpacked archive")
    }
}

extension Session {
    func startKubernetes(_ plane: ControlPlane) throws(PlaygroundError) {
        printLine("Starting the Kubernetes API server, controllers and scheduler. This takes about 15 seconds.")
        try plane.start()
        printLine("Kubernetes is ready. From another terminal:\n  \(commandLine(plane.kubectl ?? [])) get nodes")
        printLine("Try `kubectl create deployment web --image=nginx --replicas=3` and `draw kubernetes`.")
    }

    func kubectl(_ words: [String]) throws(PlaygroundError) {
        guard let kubectl = ControlPlane(of: cluster).kubectl else {
            throw PlaygroundError("Kubernetes is not running on this cluster; `playground --kubernetes` starts it")
        }
        try runProgram(kubectl + words)
    }
}
