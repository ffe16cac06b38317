// BackgroundWatch.swift: the `watch` command, which prints changes to keys while you type other commands.
//
// Each watch has its own thread and client. If its member fails, the client fails over to another one and resumes after
// the last revision it received. So you can kill members and see that no change goes missing.
//
// READ NEXT  DrawCommands.swift

import Commands
import EtcdAPI
import EtcdCaller
import EventLoop
import Files
import GRPC
import Identifiers
import Synchronization

/// A watch that runs from its creation until `stop` is called.
final class BackgroundWatch: Sendable {
    private static let stopCheckInterval: Nanoseconds = .milliseconds(50)

    private let shared: SharedState
    private let thread: WorkerThread

    /// The state that both the watch's thread and its owner use.
    private final class SharedState: Sendable {
        let isStopping = Atomic(false)
    }

    /// Starts watching. `print` is called on the watch's thread.
    init(_ request: WatchCreateRequest, on settings: ClientSettings, print: @escaping @Sendable (String) -> Void) {
        let shared = SharedState()
        self.shared = shared
        thread = WorkerThread(named: "watch") {
            guard let client = try? EtcdCaller(settings) else { return }
            defer { client.close() }
            let watcher = client.watch(request) { result in
                switch result {
                case .success(let response): if !response.events.isEmpty { print(response.formatted) }
                case .failure(let status): print("watch was canceled (\(status.message))")
                }
            }

            // The event loop belongs to this thread, so `stop` only sets a flag, which we poll here.
            let timer = Timer(on: client.loop) {
                if shared.isStopping.load(ordering: .acquiring) { client.loop.stop() }
            }
            timer.start(after: 0, repeating: Self.stopCheckInterval)
            client.loop.run()
            timer.stop()
            watcher.cancel()
        }
    }

    func stop() {
        shared.isStopping.store(true, ordering: .releasing)
        thread.join()
    }
}

extension Session {
    /// Limits the number of threads and connections that watches can take up.
    private static let maxWatches = 16

    /// Runs `watch KEY` or `watch stop`. At a prompt the watch continues in the background. From a shell, it blocks
    /// until Ctrl-C.
    func watch(_ command: PromptCommand) throws(PlaygroundError) {
        if command.words == ["stop"] {
            stopWatches()
            return printLine("All watches have stopped.")
        }
        guard background.watches.withLock({ $0.count }) < Self.maxWatches else {
            throw PlaygroundError("there are \(Self.maxWatches) watches already; `watch stop` stops them")
        }

        let (key, rangeEnd) = command.keys
        let revision = try startRevision(for: command)
        let keyRange = command.words.joined(separator: " to ")
        let howToStop = isInteractive ? "`watch stop`" : "Ctrl-C"
        printLine("Watching \(keyRange) from revision \(revision). \(howToStop) stops the watch.")

        let request = WatchCreateRequest(key: key, rangeEnd: rangeEnd, startRevision: revision)
        var settings = cluster.clientSettings
        if let names = command.endpoints { settings.endpoints = names.compactMap { cluster[$0]?.clientURL } }
        let watch = BackgroundWatch(request, on: settings) { [pagePrompt = pageCommand?.prompt] text in
            if let pagePrompt { pagePrompt.print(text) } else { Prompt.printAboveInput(text) }
        }
        background.watches.withLock { $0.append(watch) }

        if isInteractive { return }
        while !Keyboard.isInterrupted { sleepUnlessInterrupted(for: .seconds(1)) }
        stopWatches()
    }

    /// Returns the revision from --rev, or else the one that the next write will get. Starting at an explicit revision
    /// means that we won't miss writes made while the watch's thread is still connecting.
    private func startRevision(for command: PromptCommand) throws(PlaygroundError) -> Revision {
        if command.revision != .zero { return command.revision }
        let member = try endpoint(for: command)
        guard let header = client.statuses(of: [member])[0].reply?.header else {
            throw PlaygroundError("the member does not respond")
        }
        return header.revision.next
    }

    func stopWatches() {
        let watches = background.watches.withLock { exchange(&$0, with: []) }
        for watch in watches { watch.stop() }
    }
}
