// OlderChanges.swift: each key's older changes, in a linked list that's fast to search.
//
// A key's older changes form a linked list, newest first. A key that's updated every second collects 86,400 of them in
// a day, and walking them one by one would make reads at old revisions slow. So, much as in a skip list, each change
// has a second link, called a jump, that goes back 1, 3, 7, 15, ... changes. Here are the jumps longer than 1:
//
//     newest   90 -> 88 -> 75 -> 61 -> 52 -> 41 -> 40 -> 12   oldest
//                    '-----------------^
//                                      '-----------------^
//              '-----------------------------------------^
//
// Jumps nest inside each other and never cross. They only make searches faster. The data structure comes from Eugene
// Myers, "An applicative random-access stack" (1983).
//
// COST     24 bytes per change. Adding one takes constant time, and a search or a cut takes about 2 log2(n) steps.
// READ NEXT  KeyHashTable.swift: finding a key's row. That file and the next two are about making the index fast, so
//            skip to RangePlan.swift if you just want to follow a range request.

import Containers

/// A put or tombstone that a newer change to the same key has superseded.
struct OlderChange: BitwiseCopyable {
    let main: Int64
    let detail: ChangeDetail
    /// Links to the next older change and to the jump's target. Either can be `KeyTable.none`.
    fileprivate(set) var older: UInt32
    fileprivate var jump: UInt32
    /// The jump goes back 2^(level + 1) - 1 changes.
    fileprivate var level: UInt8 = 0

    /// Whether this change is too new to be seen by a read at `revision`, before sub revision `sub`.
    fileprivate func isHidden(at revision: Int64, before sub: Int64) -> Bool {
        main > revision || (main == revision && detail.sub >= sub)
    }
}

/// Storage for every key's list. Changes are numbered, and a list is identified by the number of its newest change.
struct OlderChanges: ~Copyable {
    private static let none = KeyTable.none

    private var changes = Slab<OlderChange>()
    /// The head of the list of freed changes, which are linked through `older` and reused by `add`.
    private var firstFree = none
    private(set) var count = 0

    var byteCount: Int { changes.byteCount }

    subscript(number: UInt32) -> OlderChange { changes[number] }

    /// Prepends a change to `list` and returns the new head.
    @inline(__always)
    mutating func add(main: Int64, _ detail: ChangeDetail, to list: UInt32) -> UInt32 {
        // By default, the jump just goes to the next change. But if the list starts with two consecutive jumps of the
        // same length, the new one spans both. In the header's diagram, 88 -> 52 and 52 -> 12 each go back 3 changes,
        // so 90 jumps straight to 12, which is 1 + 3 + 3 = 7 changes back.
        var change = OlderChange(main: main, detail: detail, older: list, jump: list)
        if list != Self.none, changes[list].jump != Self.none {
            let first = changes[list]
            let second = changes[first.jump]
            if second.level == first.level, second.jump != Self.none {
                change.jump = second.jump
                change.level = first.level + 1
            }
        }
        count += 1
        guard firstFree != Self.none else { return UInt32(changes.append(change)) }
        let number = firstFree
        firstFree = changes[number].older
        changes[number] = change
        return number
    }

    /// Returns the newest change in `list` that a read at `revision` can see, or nil if there's none. Within `revision`
    /// itself, only sub revisions below `sub` are visible.
    func find(in list: UInt32, at revision: Int64, before sub: Int64) -> UInt32? {
        // The list runs from newest to oldest, so the first change that isn't too new is the answer. That goes for
        // tombstones too: if we skipped one, the read would find the value from before the deletion.
        var number = list
        while number != Self.none {
            let change = changes[number]
            guard change.isHidden(at: revision, before: sub) else { return number }
            number = step(from: change, towards: revision, before: sub)
        }
        return nil
    }

    /// Returns the next change for a search to examine, given that `change` is too new.
    @inline(__always)
    private func step(from change: OlderChange, towards revision: Int64, before sub: Int64) -> UInt32 {
        // If the jump's target is still too new, so is everything in between, and it's safe to skip. Otherwise we might
        // overshoot, so go back just one change. In the header's diagram, a search for 45 visits 90, 88, 52 and 41.
        let mayJump = change.jump != Self.none && changes[change.jump].isHidden(at: revision, before: sub)
        return mayJump ? change.jump : change.older
    }

    /// Truncates `list`, detaching `rest` and everything older. `rest` must be in the list, but can't be its head.
    mutating func cut(_ list: UInt32, before rest: UInt32) {
        // Clearing the link to `rest` isn't enough. The detached changes will be reused, so a leftover jump to one of
        // them could lead a search into another key's history. A search for `rest` visits every change with such a
        // jump. Adding 1 to `sub` makes `isHidden` true for exactly the changes we're keeping.
        let main = changes[rest].main
        let sub = changes[rest].detail.sub + 1
        var number = list
        while number != rest {
            let change = changes[number]

            // Take any jump that lands in the part we're keeping. Jumps never cross, so none of the changes we skip can
            // have a jump that reaches further.
            if change.jump != Self.none, changes[change.jump].isHidden(at: main, before: sub) {
                number = change.jump
                continue
            }

            // If this change has a jump, it lands in the detached part, so clear it. End the list once `rest` is next.
            changes[number].jump = Self.none
            if change.older == rest { changes[number].older = Self.none }
            number = change.older
        }
    }

    /// Frees up to `limit` changes from the front of a detached list. Returns the rest of it and the number freed.
    mutating func free(_ list: UInt32, limit: Int) -> (rest: UInt32, count: Int) {
        var number = list
        var done = 0
        while number != Self.none, done < limit {
            let next = changes[number].older
            changes[number].older = firstFree
            firstFree = number
            number = next
            done += 1
        }
        count -= done
        return (number, done)
    }

    /// Whether a search can get through the whole list in at most 64 steps, for tests.
    func isQuickToSearch(_ list: UInt32) -> Bool {
        var number = list
        for _ in 0..<64 where number != Self.none { number = step(from: changes[number], towards: 0, before: 0) }
        return number == Self.none
    }
}
