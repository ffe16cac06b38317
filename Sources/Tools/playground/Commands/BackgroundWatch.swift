// BackgroundWatch.swift: `watch`, which prints the changes of keys while you type other commands.
//
// Each watch has a thread and a client of its own. If its member fails, the client continues at another one after the
// last revision that it has seen, so you can kill members and see that no change is missing.
//
// READ NEXT  DrawCommands.swift

import EtcdAPI
import EtcdCaller
import EventLoop
import Files
import GRPC
import Identifiers
import Prompts
import Synchronization

final class BackgroundWatch: Sendable {
    private let shared: Shared
    private let thread: WorkerThread

    private final class Shared: Sendable {
        let isStopping = Atomic(false)
    }

    init(_ request: WatchCreateRequest, on settings: ClientSettings, print: @escaping @Sendable (String) -> Void) {
        let shared = Shared()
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
            let timer = Timer(on: client.loop) {
                if shared.isStopping.load(ordering: .acquiring) { client.loop.stop() }
            }
            timer.start(after: 0, repeating: 50_000_000)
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
    /// `watch color`, `watch /config/*` and `watch stop`. From the shell, it runs until Ctrl-C.
    func watch(_ command: PromptCommand) throws(PlaygroundError) {
        if command.words == ["stop"] {
            stopWatches()
            return printLine("All watches have stopped.")
        }
        guard background.watches.withLock({ $0.count }) < 16 else {
            throw PlaygroundError("there are 16 watches already; `watch stop` stops them")
        }
        let (key, end) = command.keys
        // With a first revision, the watch misses nothing that happens before it is connected.
        var first = command.revision
        if first == .zero {
            guard let header = client.statuses(of: [try endpoint(for: command)])[0].reply?.header else {
                throw PlaygroundError("the member does not respond")
            }
            first = header.revision.next
        }
        let keys = command.words.joined(separator: " to ")
        printLine(
            "Watching \(keys) from revision \(first). \(isInteractive ? "`watch stop`" : "Ctrl-C") stops the watch.")
        let request = WatchCreateRequest(key: key, rangeEnd: end, startRevision: first)
        var settings = cluster.clientSettings
        if let names = command.endpoints { settings.endpoints = names.compactMap { cluster[$0]?.clientURL } }
        let watch = BackgroundWatch(request, on: settings) { [prompt = pageCommand?.prompt] text in
            if let prompt { prompt.print(text) } else { Prompt.printAboveInput(text) }
        }
        background.watches.withLock { $0.append(watch) }
        if isInteractive { return }
        while !Keyboard.isInterrupted { _ = wait(upTo: 1_000_000_000) { false } }
        stopWatches()
    }

    func stopWatches() {
        for watch in background.watches.withLock({ exchange(&$0, with: []) }) { watch.stop() }
    }
}
