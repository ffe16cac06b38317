// ControlPlane.swift: a real Kubernetes that keeps its data in the cluster of the playground.
//
//     kubectl --> API server --> n1, n2, n3          the controllers, the scheduler and a pretend node use the API server, too
//
// The script Tutorials/scripts/control-plane starts the programs, and you can run it by hand on any etcd. They keep nothing but
// certificates and logs, in the directory `kubernetes` of the cluster, so they simply end with the prompt. With the
// same tag, the next control plane finds all objects in etcd again.
//
// READ NEXT  Tutorials/scripts/control-plane

import CommandTree
import Disk
import Files

struct ControlPlane {
    private let cluster: LocalCluster

    init(of cluster: LocalCluster) { self.cluster = cluster }

    private var directory: String { joinPath(cluster.directory, "kubernetes") }
    private var logFile: String { joinPath(directory, "log") }
    /// Contains the path of the directory with the programs of Kubernetes.
    private var programsFile: String { joinPath(directory, "programs") }
    /// No member has this port (Ports.swift).
    private var port: Int { cluster.basePort + 50 }
    private var process: Int32? { ChildProcess.find(["--dir", directory]) }

    /// The command line of `kubectl` for this control plane. Nil if it is not running.
    var kubectl: [String]? {
        guard process != nil, let programs = FileSystem().lines(of: programsFile)?.first else { return nil }
        return [joinPath(programs, "kubectl"), "--kubeconfig=\(joinPath(directory, "kubeconfig"))"]
    }

    /// Finds the programs of Kubernetes. If they are missing, asks whether to download them.
    func install() throws(PlaygroundError) {
        let disk = FileSystem()
        try disk.wrapDiskErrors { () throws(DiskError) in try disk.createDirectories(directory) }
        let command = ["bash", "-c", #"bash "$0" >"$1""#, try Self.script("kubernetes.sh"), programsFile]
        do { try runProgram(command) } catch { throw PlaygroundError("--kubernetes needs the Kubernetes binaries") }
    }

    /// Returns when a pod could be scheduled.
    func start() throws(PlaygroundError) {
        guard process == nil else {
            throw PlaygroundError("another prompt is already running Kubernetes on this cluster")
        }
        guard Ports.isFree(port) else {
            throw PlaygroundError("another process is using port \(port), which the API server needs")
        }
        let disk = FileSystem()
        let endpoints = cluster.members.map(\.clientURL).joined(separator: ",")
        let command =
            [try Self.script("control-plane"), "--dir", directory, "--port", "\(port)", "--endpoints", endpoints]
            + (cluster.hasTLS ? ["--etcd-cafile", cluster.certificate] : [])
        try disk.write([], to: logFile)
        let script = try disk.wrapDiskErrors { () throws(DiskError) in
            try ChildProcess.start(command, log: logFile, endsWithCaller: true)
        }
        var lines: [String] = []
        // The script has its own time limits.
        _ = wait(upTo: 3_600_000_000_000, every: 200_000_000) {
            let hasEnded = ChildProcess.hasEnded(script)
            lines = disk.lines(of: logFile) ?? []
            return hasEnded || lines.contains("ready")
        }
        if lines.contains("ready") { return }
        stop()
        throw PlaygroundError((["Kubernetes did not start."] + lines).joined(separator: "\n"))
    }

    func stop() {
        guard let process else { return }
        ChildProcess.send(.terminate, to: process)
        _ = wait(upTo: 30_000_000_000, endsWithInterrupt: false) { ChildProcess.hasEnded(process) }
    }

    /// A file of the directory `Tutorials/scripts`, which is above this program in a checkout and in an archive.
    private static func script(_ name: String) throws(PlaygroundError) -> String {
        var ancestor = ThisProcess.executable
        while ancestor != "/" && ancestor != "." {
            ancestor = parentPath(of: ancestor)
            let path = joinPath(ancestor, "Tutorials/scripts/\(name)")
            if FileSystem().fileExists(path) { return path }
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
