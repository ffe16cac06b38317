// OlderChanges.swift: the history of each key, and how to find a revision in it quickly.
//
// The older changes of a key are a linked list, newest first. A key that a client renews every second has 86,400 of
// them after a day, and following them one by one would make a read at an old revision slow. Each change therefore
// has a second link, a JUMP over 1, 3, 7, 15, ... changes:
//
//     newest   90 -> 88 -> 75 -> 61 -> 52 -> 41 -> 40 -> 12   oldest
//                    '-----------------^
//                                      '-----------------^
//              '-----------------------------------------^
//
// A search takes the jump unless it leads too far, and otherwise the next change. If the two jumps after a new change
// have the same length, its own jump spans both. Jumps thus contain each other, and never cross. (This is the list of
// Eugene Myers, "An applicative random-access stack", 1983.)
//
// COST     24 bytes per change. Adding one takes constant time, and a search or a cut about 2 log2(n) steps.
// READ NEXT  KeyHashTable.swift: finding the row of a key. It and the two files after it make the index fast; to
//            understand a get, you can skip to RangePlan.swift.

import Containers

struct OlderChange: BitwiseCopyable {
    let main: Int64
    let detail: ChangeDetail
    /// The previous change, and the target of the jump. Either can be `KeyTable.none`.
    fileprivate(set) var older: UInt32
    fileprivate var jump: UInt32
    /// The jump leads over 2^(level + 1) - 1 changes.
    fileprivate var level: UInt8 = 0

    /// Whether this change is too new for a read at `revision`, before `sub`.
    fileprivate func isHidden(at revision: Int64, before sub: Int64) -> Bool {
        main > revision || (main == revision && detail.sub >= sub)
    }
}

/// The lists of all keys. A list is the number of its first change.
struct OlderChanges: ~Copyable {
    private static let none = KeyTable.none

    private var changes = Slab<OlderChange>()
    private var firstFree = none
    private(set) var count = 0

    var byteCount: Int { changes.byteCount }

    subscript(number: UInt32) -> OlderChange { changes[number] }

    /// Returns the list with one more change at its beginning.
    @inline(__always)
    mutating func add(main: Int64, _ detail: ChangeDetail, to list: UInt32) -> UInt32 {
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

    /// The newest change of a list that a read at this revision sees.
    func find(in list: UInt32, at revision: Int64, before sub: Int64) -> UInt32? {
        var number = list
        while number != Self.none {
            let change = changes[number]
            guard change.isHidden(at: revision, before: sub) else { return number }
            number = step(from: change, towards: revision, before: sub)
        }
        return nil
    }

    /// The next change that a search examines: the target of the jump, unless that may be too old.
    @inline(__always)
    private func step(from change: OlderChange, towards revision: Int64, before sub: Int64) -> UInt32 {
        let mayJump = change.jump != Self.none && changes[change.jump].isHidden(at: revision, before: sub)
        return mayJump ? change.jump : change.older
    }

    /// Ends a list before `rest`, which is one of its older changes, and removes the jumps into the part that is cut
    /// off. Jumps never cross, so a search for `rest` passes all of those.
    mutating func cut(_ list: UInt32, before rest: UInt32) {
        let main = changes[rest].main
        let sub = changes[rest].detail.sub + 1
        var number = list
        while number != rest {
            let change = changes[number]
            if change.jump != Self.none, changes[change.jump].isHidden(at: main, before: sub) {
                number = change.jump
                continue
            }
            changes[number].jump = Self.none
            if change.older == rest { changes[number].older = Self.none }
            number = change.older
        }
    }

    /// Frees up to `limit` changes of a list. Returns the rest of the list and the number of changes freed.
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

    /// Whether a search passes through a whole list in at most 64 steps, for tests.
    func isQuickToSearch(_ list: UInt32) -> Bool {
        var number = list
        for _ in 0..<64 where number != Self.none { number = step(from: changes[number], towards: 0, before: 0) }
        return number == Self.none
    }
}
