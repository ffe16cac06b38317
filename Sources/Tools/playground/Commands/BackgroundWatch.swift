// BackgroundWatch.swift: `watch`, which prints the changes of keys while you type other commands.
//
// Each watch has a thread and a client of its own. If its member fails, the client continues at another one after the
// last revision that it has seen, so you can kill members and see that no change is missing.
//
// READ NEXT  Pictures.swift

import Bytes
import Diagrams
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

    init(_ request: WatchCreateRequest, on settings: ClientSettings) {
        let shared = Shared()
        self.shared = shared
        thread = WorkerThread(named: "watch") {
            guard let client = try? EtcdCaller(settings) else { return }
            defer { client.close() }
            let watcher = client.watch(request) { result in Self.lines(result).forEach(Prompt.interject) }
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

    private static func lines(_ result: Result<WatchResponse, GRPCStatus>) -> [String] {
        switch result {
        case .failure(let status): ["watch: ended: \(status.message)"]
        case .success(let response):
            response.events.compactMap { event in
                guard let pair = event.kv else { return nil }
                let (key, value) = (
                    Lettering.printable(pair.key, limit: 200), Lettering.printable(pair.value, limit: 200)
                )
                return
                    "watch: \(key) \(event.type == .delete ? "was deleted" : "= \(value)"), revision \(pair.modRevision)"
            }
        }
    }
}

extension Session {
    /// `watch color`, `watch /config/*` and `watch stop`. From the shell, it runs until Ctrl-C.
    func watch(_ command: TypedCommand) throws(Problem) {
        if command.words == ["stop"] {
            guard !watches.isEmpty else { throw Problem("no watch is running") }
            stopWatches()
            return say("All watches have ended.")
        }
        let (key, end) = command.keys
        // With a first revision, the watch misses nothing that happens before it is connected.
        let first = (try leader().reply?.header?.revision ?? .zero).next
        let keys = command.words.joined(separator: " to ")
        say("Watching \(keys) from revision \(first). \(isPrompt ? "`watch stop`" : "Ctrl-C") ends this.")
        let request = WatchCreateRequest(key: key, rangeEnd: end, startRevision: first)
        watches.append(BackgroundWatch(request, on: cluster.clientSettings))
        if isPrompt { return }
        while !Keyboard.isInterrupted { _ = wait(upTo: 1_000_000_000) { false } }
        stopWatches()
    }

    func stopWatches() {
        for watch in watches { watch.stop() }
        watches = []
    }
}
