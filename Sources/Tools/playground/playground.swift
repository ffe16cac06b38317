// playground.swift: a real local cluster that you can experiment with and break. START HERE.
//
//     playground                          starts three members and opens a prompt; deletes everything on exit
//     playground --tag class              keeps the data, so you can pick up where you left off
//     playground start --tag class        starts the members in the background and waits until they serve clients
//     playground kill leader --tag class  runs a single command, from any terminal
//     playground --page                   also shows the cluster in a browser
//     playground --kubernetes             also runs a Kubernetes control plane on top of the cluster
//
// Each member is an ordinary server process with its own ports and data directory. `playground` starts the members with
// the right flags, sends them signals and acts as their client. You could do all of this by hand, and `commands` shows
// you how to start them. Each member also records its events in trace files, which `draw` turns into diagrams:
//
//     playground --signals, faults--> etcd n1, etcd n2, etcd n3 --traces--> diagrams
//                --EtcdCaller------->
//
// If no member is running when you open a prompt, it starts them all, and they stop when the prompt exits or is killed.
// If any member was already running, the prompt leaves them all running when it exits. Members that you start with
// `playground start` keep running until you `stop` them.
//
// READ NEXT  Arguments.swift

import Commands
import EtcdCaller
import Files
import ProjectVersion

@main
enum Playground {
    static func main() {
        StandardStream.ignoreClosedPipes()
        ThisProcess.prepare()
        do throws(PlaygroundError) {
            let arguments = try Arguments(Array(ThisProcess.commandLine.dropFirst()))
            Keyboard.catchInterrupts()
            ThisProcess.exit(try run(arguments) ? 0 : 1)
        } catch {
            StandardStream.error.write("playground: \(error)\n")
            ThisProcess.exit(1)
        }
    }

    /// Runs the given command, or the prompt if there's none. Returns false if a command in a piped script failed.
    private static func run(_ arguments: Arguments) throws(PlaygroundError) -> Bool {
        switch arguments.words.first {
        case nil: return try openPrompt(arguments)
        case "help":
            let commandName = arguments.words.dropFirst().first
            let usage = commandName == nil ? Arguments.usage : ""
            StandardStream.output.write(usage + Grammar(of: .playground).help(commandName) + "\n")
        case "version": StandardStream.output.write(ProjectVersion.line)
        case "clean":
            let cluster = try findCluster(tag: arguments.tag)
            try cluster.remove()
            StandardStream.output.write("The cluster \(cluster.name) and its data were removed.\n")
        case "start" where arguments.words.count == 1: try startInBackground(arguments)
        case "start" where !clusterExists(tag: arguments.tag):
            let cluster = arguments.tag.map { "cluster `\($0)`" } ?? "cluster"
            let member = arguments.words[1]
            throw PlaygroundError(
                "there is no \(cluster) with a member `\(member)`; to create one, leave out `\(member)`")
        case "draw": try draw(Array(arguments.words.dropFirst()), tag: arguments.tag)
        case "replay": try draw(arguments.words, tag: arguments.tag)
        default:
            try Session(try findCluster(tag: arguments.tag)).run(arguments.words)
        }
        return true
    }

    /// Starts all members, creating the cluster if necessary, and leaves them running.
    private static func startInBackground(_ arguments: Arguments) throws(PlaygroundError) {
        // We hold the lock until the members are up. If two shells do this at once, the second finds them running.
        try LocalCluster.withCreationLock { () throws(PlaygroundError) in
            try TemporaryCluster.removeAbandoned()
            let cluster: LocalCluster
            if arguments.tag != nil || LocalCluster.all.isEmpty {
                cluster = try openOrCreateCluster(arguments.tag ?? "default", arguments)
            } else {
                cluster = try findCluster(tag: nil)
            }
            let session = try Session(cluster)
            try session.start([])
            session.printWelcome()
        }
    }

    /// Runs `draw` or `replay`. It parses the command before looking for the cluster, so that `--help` works without
    /// one.
    private static func draw(_ words: [String], tag: String?) throws(PlaygroundError) {
        switch try parseDrawCommand(words) {
        case .help(let text): StandardStream.output.write(text + "\n")
        case .run(let command): try Session(try findCluster(tag: tag)).execute(command)
        }
    }

    // MARK: Choosing a cluster

    private static func openOrCreateCluster(_ name: String, _ arguments: Arguments) throws(PlaygroundError)
        -> LocalCluster
    {
        guard let cluster = LocalCluster(named: name) else { return try LocalCluster.create(name, arguments.options) }

        // The command that created a cluster with --standard-ports can also resume it.
        let rejectedOptions = arguments.creationOptions.filter { $0 != "--standard-ports" || !cluster.hasStandardPorts }
        if let option = rejectedOptions.first {
            throw PlaygroundError(
                "the cluster \(name) already exists, and \(option) is for new ones. `playground clean --tag \(name)` "
                    + "removes the old one")
        }
        return cluster
    }

    /// Returns the cluster with this tag. Without a tag the choice must be unambiguous: it's the only running cluster
    /// or, if none is running, the only one that exists.
    private static func findCluster(tag: String?) throws(PlaygroundError) -> LocalCluster {
        if let tag {
            guard let cluster = LocalCluster(named: tag) else {
                throw PlaygroundError("there is no cluster `\(tag)`; `playground start --tag \(tag)` creates it")
            }
            return cluster
        }
        let running = runningClusters
        let candidates = running.isEmpty ? LocalCluster.all : running
        guard let first = candidates.first else {
            throw PlaygroundError("there is no cluster; `playground` or `playground start` creates one")
        }
        guard candidates.count == 1 else {
            throw PlaygroundError("choose a cluster with --tag: \(candidates.map(\.name).joined(separator: ", "))")
        }
        return first
    }

    private static func clusterExists(tag: String?) -> Bool {
        LocalCluster.all.contains { tag == nil || $0.name == tag }
    }

    private static var runningClusters: [LocalCluster] {
        LocalCluster.all.filter { cluster in cluster.members.contains { $0.processID != nil } }
    }

    // MARK: The prompt

    /// Starts the cluster, runs the prompt until the user exits, and cleans up. Returns false if a scripted command
    /// failed.
    private static func openPrompt(_ arguments: Arguments) throws(PlaygroundError) -> Bool {
        // Without a tag, we create a cluster just for this prompt.
        var temporary: TemporaryCluster?
        defer { temporary?.remove() }
        var portConflict: String?
        let cluster = try LocalCluster.withCreationLock { () throws(PlaygroundError) in
            if let name = arguments.tag { return try openOrCreateCluster(name, arguments) }

            // In a terminal, someone is watching this cluster and it ends when they leave, so it can have the standard
            // ports without being asked.
            var options = arguments.options
            if Prompt.isTerminal, !options.hasStandardPorts {
                portConflict = StandardPorts.conflict(members: options.size)
                options.hasStandardPorts = portConflict == nil
            }
            let created = try TemporaryCluster(options)
            temporary = created
            return created.cluster
        }

        // If any member is already running, someone else started the cluster, and we'll leave it running.
        let session = try Session(cluster)
        session.isInteractive = true
        session.ownsMembers = cluster.members.allSatisfy { $0.processID == nil }
        defer {
            // If a signal stopped the prompt, mark it as handled. Otherwise the cleanup wouldn't wait for the members
            // to stop, and this process would exit one second after the signal.
            Keyboard.forgetInterrupt()
            if session.ownsMembers, temporary == nil { cluster.stop() }
        }

        // Start the members, then the optional extras that depend on them.
        let kubernetes = arguments.runsKubernetes ? ControlPlane(of: cluster) : nil
        try kubernetes?.install()
        try session.start([])
        session.printWelcome()
        if let portConflict { session.printPortWarning(portConflict) }
        if let kubernetes { try session.startKubernetes(kubernetes) }
        defer { kubernetes?.stop() }
        let pagePrompt = arguments.pagePort == nil ? nil : PagePrompt(sharing: session)
        defer { pagePrompt?.close() }
        if let pagePrompt, let port = arguments.pagePort {
            let url = try LivePage.start(for: cluster, publicHost: arguments.pageHost, port: port, prompt: pagePrompt)
            session.printPageURL(url, isPublic: arguments.pageHost != nil)
        }

        var prompt = Prompt(session)
        let hasSucceeded = prompt.run()
        if !session.ownsMembers {
            session.printLine("The members are still running. `playground stop --tag \(cluster.name)` stops them.")
        }
        return hasSucceeded
    }
}

extension Session {
    fileprivate func printPageURL(_ url: String, isPublic: Bool) {
        if isPublic {
            printLine(LivePage.publicAccessWarning)
            printLine("In a browser (if the port is forwarded, use the outer port):\n  \(url)")
        } else {
            printLine("In a browser on this machine:\n  \(url)")
        }
    }

    /// Warns that a cluster which would normally be on the standard ports isn't.
    fileprivate func printPortWarning(_ conflict: String) {
        let warning = """
            This cluster is NOT on port \(StandardPorts.all[0]), because \(conflict).
            Use the --endpoints above. Without them, etcdctl may change another server's data.
            """
        printLine(isColored ? EscapeCodes.styled(warning, .bold) : warning)
    }

    fileprivate func printWelcome() {
        // A prompt in a terminal has `StatusPanel` to show the members instead.
        if !isInteractive || !StandardStream.output.isTerminal { try? status([]) }
        printLine("From another terminal:\n  \(cluster.etcdctlCommandLine("get color"))")
        if cluster.hasStandardPorts, !cluster.hasTLS, let first = cluster["n1"] {
            printLine("n1 is on etcdctl's default endpoint, 127.0.0.1:\(first.advertisedPort).")
        }
        if isInteractive { printLine("Try `put color blue`, `kill leader` and `draw`. `help` lists all commands.") }
    }
}
