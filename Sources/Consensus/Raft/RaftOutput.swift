// RaftOutput.swift: a step returns its effects without copying them.
//
// A message has 200 bytes with half a dozen references. If an effect contained its message, adding the effect to a list
// and reading it back would copy the message several times. These copies would take as long as all other work that Raft
// does for an entry.
//
// Instead, messages and writes are built in arrays of their own, and the effects contain positions in these arrays:
//
//     effects    send 0 | persist 0 | promise 1, after #7 | apply 12...12
//     messages   0: an append for member 2 | 1: a reply for member 3            read in place: output.messages[1].to
//     writes     0: entry 13
//
// The caller keeps one `Output` and empties it after each batch of steps, so frequent effects allocate nothing.
//
// READ NEXT  RaftTracing.swift

package import RaftMessages
package import Trace

extension Raft {
    /// The effects of one or more steps.
    package struct Output: Sendable {
        /// The effects, in the order in which to execute them.
        package internal(set) var effects: [Effect] = []
        package internal(set) var messages: [Message] = []
        package internal(set) var writes: [Write] = []
        /// The trace event of each message. Shorter than `messages`, or empty, if tracing is off.
        private var events: [EventSequence] = []

        package init() {}

        /// Removes all effects but keeps the memory.
        package mutating func removeAll() {
            effects.removeAll(keepingCapacity: true)
            messages.removeAll(keepingCapacity: true)
            writes.removeAll(keepingCapacity: true)
            if !events.isEmpty { events.removeAll(keepingCapacity: true) }
        }

        /// The `raft-message-sent` event of a message; `.none` if tracing is off.
        package func event(ofMessage position: Int) -> EventSequence {
            position < events.count ? events[position] : .none
        }

        /// Stores the trace event of the newest message.
        mutating func note(_ event: EventSequence) {
            guard event != .none else { return }
            while events.count < messages.count - 1 { events.append(.none) }
            events.append(event)
        }

        /// Sends a message that the caller has held back until its write was durable.
        package mutating func send(_ message: __owned Message, reportedBy event: EventSequence = .none) {
            effects.append(.send(messages.count))
            messages.append(message)
            note(event)
        }
    }
}
