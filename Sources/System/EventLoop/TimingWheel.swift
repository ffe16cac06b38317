// TimingWheel.swift: a timing wheel for a hundred thousand timeouts.
//
// Every request may have a deadline, but nearly all requests finish earlier, and their deadlines are canceled. A timing
// wheel makes setting and canceling very cheap, at the price of a delay of a few milliseconds, which does not matter
// here:
//
//            slot:   0     1     2     3           1023
//                 +-----+-----+-----+-----+- - -+-----+
//     8 ms each   |  o  |     | o o |     |     |  o  |        o = a deadline, in a linked list
//                 +-----+-----+-----+-----+- - -+-----+
//                          ^ the current slot; one round takes 8.2 seconds
//
// The slot of a deadline is its time in units of 8 ms, modulo the number of slots. When the wheel reaches a slot, the
// deadlines that are due fire, and those of later rounds stay. A deadline that is two hours away is checked 880 times,
// at a few nanoseconds each.
//
// RULES    EventLoop-D1  A deadline fires at most once, never early, and at most one slot late, plus the duration of
//              the current turn. If thousands are due at once, they fire in several turns.
//          EventLoop-D2  Setting and canceling take O(1). After the last deadline was canceled, there is at most one
//              more wakeup.
//          EventLoop-D3  Before a wheel is freed, it removes all its deadlines. A deadline may exist longer than its
//              wheel, but is then no longer armed.
//
// SHOWN BY  DeadlineTests
// READ NEXT  Signals.swift

import Work

/// A timeout that can be armed again and again without allocating memory, because it is itself the element of the
/// linked list. The wheel retains it while it is armed.
package final class Deadline {
    /// When the deadline fires, in ticks of the loop's clock.
    fileprivate var dueTick: UInt64 = 0
    /// The index of the slot that holds this deadline, or `idle` or `due` if it isn't in one.
    fileprivate var slot = Deadline.idle
    fileprivate var next: Deadline?
    // SAFETY: set only while this deadline is armed, to the previous element of the same list, which the list retains.
    // `cancel`, which also runs when the wheel is freed, updates the neighbors before it removes an element.
    fileprivate unowned(unsafe) var previous: Deadline?
    /// Called on the loop when the deadline fires. Usually refers weakly to its owner.
    package var action: (() -> Void)?

    /// The deadline isn't armed.
    fileprivate static let idle = -1
    /// The deadline is due in this turn, and its action has not been called yet.
    fileprivate static let due = -2

    /// The deadline is not armed yet.
    package init(_ action: (() -> Void)? = nil) { self.action = action }

    /// Whether the deadline is waiting to fire.
    package var isArmed: Bool { slot >= 0 }
}

/// The timing wheel of an event loop. With a libuv timer for each deadline, the allocation, the insertion into a heap
/// and the closing of the handle would cost half as much as the request itself.
package final class TimingWheel {
    /// The length of a tick, which is the time that one slot covers.
    static let tickNanoseconds: UInt64 = 8_000_000
    /// Longer timeouts are clamped to this (146 years), so adding the current time can't overflow.
    private static let maxTimeoutNanoseconds: UInt64 = 1 << 62
    /// How many deadlines may fire in one event loop iteration, counting each as one request.
    private static let maxFiredPerTurn = WorkLimits().turn / Cost.request
    private let slotCount: UInt64
    /// The head of each slot's linked list.
    private var slots: [Deadline?]
    private unowned let loop: EventLoop
    /// The last tick whose slot has been processed.
    private var currentTick: UInt64
    private var timer: Timer!
    /// The time for which the timer is set, in ticks. `.max` if it is stopped.
    private var wakeupTick = UInt64.max
    /// The number of armed deadlines.
    package private(set) var count = 0

    /// Tests use few slots, in order to test deadlines that are more than one round away.
    package init(on loop: EventLoop, slots count: Int = 1024) {
        self.loop = loop
        slotCount = UInt64(count)
        slots = [Deadline?](repeating: nil, count: count)
        currentTick = loop.now / Self.tickNanoseconds
        timer = Timer(on: loop) { [unowned self] in advance() }
    }

    // Remove the deadlines one by one. Those that are still referenced elsewhere must not keep a pointer to a freed
    // neighbor (EventLoop-D3). And releasing only the first element would free the whole list recursively, which could
    // overflow the stack.
    deinit {
        for slot in slots.indices {
            while let deadline = slots[slot] { cancel(deadline) }
        }
    }

    /// Makes `deadline` fire after `nanoseconds`. If it is already armed, its time is changed.
    package func arm(_ deadline: Deadline, after nanoseconds: UInt64) {
        cancel(deadline)
        // An empty wheel doesn't advance, so catch up with the clock.
        if count == 0 { currentTick = loop.now / Self.tickNanoseconds }
        // Add one, because the current slot has already begun and a deadline must not fire early (EventLoop-D1).
        let due = (loop.now &+ min(nanoseconds, Self.maxTimeoutNanoseconds)) / Self.tickNanoseconds + 1
        let slot = Int(due % slotCount)
        deadline.dueTick = due
        deadline.slot = slot
        // SAFETY: the new deadline becomes the first element of the list, so it has no previous element and is the
        // previous one of the old first element.
        unsafe deadline.previous = nil
        deadline.next = slots[slot]
        if let head = slots[slot] { unsafe head.previous = deadline }
        slots[slot] = deadline
        count += 1
        // Wake up at the time of the deadline, or after one round if it is further away.
        let wake = min(due, currentTick + slotCount)
        if wake < wakeupTick { scheduleWakeup(wake) }
    }

    /// After this call, the action is not called any more, even if the deadline is due in this turn.
    package func cancel(_ deadline: Deadline) {
        guard deadline.slot >= 0 else {
            deadline.slot = Deadline.idle
            return
        }
        let next = deadline.next
        // SAFETY: this deadline is armed, so its neighbor is in the list and retained by it (EventLoop-D3).
        if let previous = unsafe deadline.previous {
            previous.next = next
        } else {
            slots[deadline.slot] = next
        }
        unsafe next?.previous = deadline.previous
        deadline.next = nil
        unsafe deadline.previous = nil
        deadline.slot = Deadline.idle
        count -= 1
    }

    private func scheduleWakeup(_ tick: UInt64) {
        wakeupTick = tick
        let due = tick * Self.tickNanoseconds
        // Without a delay, libuv would fire the timer again in the same turn.
        let oneMillisecond: UInt64 = 1_000_000
        timer.start(after: due > loop.now ? due - loop.now : oneMillisecond)
    }

    /// Removes the deadlines that are due, but only as many as one turn may fire. If more are left, `currentTick` stays
    /// before their slot.
    private func removeDueDeadlines() -> [Deadline] {
        let nowTick = loop.now / Self.tickNanoseconds
        // One round visits every slot, so there's no need to go back further than that.
        currentTick = max(currentTick, nowTick - min(nowTick, slotCount))
        var due: [Deadline] = []
        // Walk each slot we've passed since the last call, skipping deadlines that belong to a later round.
        while currentTick < nowTick {
            var entry = slots[Int((currentTick + 1) % slotCount)]
            while let deadline = entry {
                entry = deadline.next
                guard deadline.dueTick <= nowTick else { continue }
                if due.count == Self.maxFiredPerTurn { return due }
                cancel(deadline)
                deadline.slot = Deadline.due
                due.append(deadline)
            }
            currentTick += 1
        }
        return due
    }

    /// Fires the deadlines that are due, and sets the timer for the next nonempty slot.
    private func advance() {
        wakeupTick = .max
        let due = removeDueDeadlines()
        // Call the actions only now, because an action may arm and cancel deadlines, even others that are due. Canceled
        // ones must not fire, because their owners may no longer exist.
        for deadline in due where deadline.slot == Deadline.due {
            deadline.slot = Deadline.idle
            deadline.action?()
        }
        guard count > 0 else { return }
        let ticksAhead = (1...slotCount).first { slots[Int((currentTick + $0) % slotCount)] != nil }
        let wake = currentTick + (ticksAhead ?? 1)
        if wake < wakeupTick { scheduleWakeup(wake) }
    }
}
