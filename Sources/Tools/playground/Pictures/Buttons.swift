// Buttons.swift: running the commands that the buttons of the live page send.
//
// A button runs the same command as the prompt, in a session of its own, and the page shows what the command prints.
// Only commands that begin or end a fault are accepted, so the page can neither write files nor change data.
//
// A command can wait for seconds while the page must keep moving, so the commands run on a thread of their own, one
// after the other. This thread ends only with the program: Linux kills a member that belongs to the prompt as soon as
// the thread that started it ends.
//
// This is the last file of the module.

import EventLoop
import Files
import Synchronization

final class Buttons: Sendable {
    static let commands = ["kill", "start", "pause", "cut", "isolate", "slow-disk", "hang-disk", "heal"]

    struct Reply: Sendable {
        let text: String
        let hasFailed: Bool
    }

    private let waiting = Mutex<[(words: [String], replies: Mailbox<Reply>)]>([])
    private let alarm = BinarySemaphore()
    /// Locked while a command runs.
    private let isOpen = Mutex(true)

    init(for cluster: Cluster, ownsMembers: Bool) {
        _ = WorkerThread(named: "buttons") { self.run(cluster, ownsMembers) }
    }

    /// The replies arrive in the order of the commands.
    func press(_ words: [String], replyingTo replies: Mailbox<Reply>) {
        waiting.withLock { $0.append((words, replies)) }
        alarm.signal()
    }

    /// Waits for the command that is running, and rejects all later ones, so that no member starts while the cluster
    /// ends.
    func close() { isOpen.withLock { $0 = false } }

    private func run(_ cluster: Cluster, _ ownsMembers: Bool) {
        let session = try? Session(cluster)
        session?.ownsMembers = ownsMembers
        while true {
            guard let next = waiting.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) else {
                alarm.wait()
                continue
            }
            let reply = isOpen.withLock { isOpen in
                guard isOpen, let session else { return Reply(text: "The playground has ended.", hasFailed: true) }
                return Self.execute(next.words, in: session)
            }
            next.replies.post(reply)
        }
    }

    private static func execute(_ words: [String], in session: Session) -> Reply {
        session.pageLines = []
        do throws(Problem) { try session.run(words) } catch {
            return Reply(text: "Error: \(error)", hasFailed: true)
        }
        return Reply(text: (session.pageLines ?? []).joined(separator: "\n"), hasFailed: false)
    }
}
