// PoisonTests.swift: keeps a view for too long, once for each kind of owner, and expects the process to stop.

import BoltFile
import Bytes
import Containers
import Foundation
import Testing

/// The ways in which a view can outlive the bytes it points to.
enum StaleView: CaseIterable, Codable {
    case consumed, cleared, truncated, moved, reallocated, freedSlice, removedKey, dirtyPage, simulatedPage

    private static var text: ByteSlice { ByteSlice(utf8: String(repeating: "a value ", count: 8)) }

    /// Calls `use` with a view whose owner has released the bytes.
    func plant(_ use: (ByteView) -> Void) throws {
        var text = Self.text
        var arena = KeyArena()
        var buffer = ByteBuffer(capacity: 64)
        buffer.append(text)

        // The text fills all 64 bytes, so reserving one more has to move or reallocate the contents.
        var view = buffer.view[48..<56]
        switch self {
        case .consumed: buffer.consume(56)
        case .cleared: buffer.removeAll()
        case .truncated: buffer.truncate(to: 48)
        case .moved:
            buffer.consume(48)
            buffer.reserve(1)
        case .reallocated: buffer.reserve(1)
        case .freedSlice:
            view = text.view[32..<40]
            text = ByteSlice()
        case .removedKey:
            let handle = arena.insert(text.view)
            view = arena.view(handle).dropFirst(8)
            arena.remove(handle)
        case .dirtyPage, .simulatedPage: return try plantInTree(use)
        }
        use(view)

        // Keep both owners alive until here, so that only the operation above can have invalidated the view.
        _ = (consume buffer).count + (consume arena).byteCount
    }

    /// Keeps a view of a value across a later write and commit.
    private func plantInTree(_ use: (ByteView) -> Void) throws {
        let disk = MemoryFile()
        let text = Self.text
        var file = try disk.open()
        let bucket = try file.createBucket("bucket")
        try file.put("key", text.view, in: bucket)
        if self == .simulatedPage { try file.commit(to: disk) }
        let view = try #require(try file.get("key", in: bucket))
        try file.put("other", text.view, in: bucket)
        try file.commit(to: disk)
        use(view)
        withExtendedLifetime(file) {}
    }
}

@Suite("Poison", .enabled(if: Poison.isOn && ProcessInfo.processInfo.environment["ETCD_TEST_SANITIZE"] == nil))
struct PoisonTests {
    @Test("using a stale view stops the process", arguments: StaleView.allCases)
    func staleViewTraps(_ bug: StaleView) async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent]) {
            [bug = bug as StaleView] in
            try bug.plant { _ = $0.array }
        }
        let message = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(message.contains("Bytes-V1"))
    }
}
