// Queue.swift: a first-in, first-out (FIFO) queue, and a round-robin queue built on it.
//
// Removing the first element of an array moves all others. A `Queue` only counts how many were removed, and reuses
// their memory when more than half of the array is unused.
//
// A `FairQueue` serves its owners round-robin, so that one with a thousand elements does not delay another one with a
// single element:
//
//     appended    a1 a2 a3 a4 b1 c1 c2
//     removed     a1 b1 c1 a2 c2 a3 a4
//
// READ NEXT  GradualMerge.swift.

/// A FIFO queue that appends and removes in amortized constant time.
public struct Queue<Element> {
    /// Removed elements are nil, so that nothing they refer to stays in memory.
    @usableFromInline var elements: [Element?] = []
    /// The index of the first element that hasn't been removed.
    @usableFromInline var head = 0

    /// A drained queue keeps its memory only if it was using fewer slots than this.
    @inlinable static var retainedSlotLimit: Int { 1024 }
    /// Up to this many unused slots aren't worth moving the remaining elements for.
    @inlinable static var compactionThreshold: Int { 64 }

    public init() {}

    @inlinable public var isEmpty: Bool { head == elements.count }
    @inlinable public var count: Int { elements.count - head }
    @inlinable public var first: Element? { isEmpty ? nil : elements[head] }

    @inlinable public mutating func append(_ element: Element) { elements.append(element) }

    /// Puts elements back at the front, in the order given. This reuses the space of removed elements if it can.
    @inlinable
    public mutating func prepend(_ returned: [Element]) {
        let start = max(0, head - returned.count)
        elements.replaceSubrange(start..<head, with: returned.map(Optional.some))
        head = start
    }

    @inlinable
    public mutating func popFirst() -> Element? {
        guard head < elements.count, let first = elements[head].take() else { return nil }
        head += 1

        // Reclaim the unused slots once the queue is empty or they make up most of the array.
        if head == elements.count {
            elements.removeAll(keepingCapacity: head < Self.retainedSlotLimit)
            head = 0
        } else if head > Self.compactionThreshold, head * 2 > elements.count {
            elements.removeFirst(head)
            head = 0
        }
        return first
    }
}

/// A queue whose owners take turns.
public struct FairQueue<Owner: Hashable, Element> {
    @usableFromInline var queues: [Owner: Queue<Element>] = [:]
    /// The owners that have elements. The first one is served next.
    @usableFromInline var owners = Queue<Owner>()

    public init() {}

    @inlinable public var isEmpty: Bool { owners.isEmpty }

    @inlinable
    public mutating func append(_ element: Element, of owner: Owner) {
        if queues[owner] == nil { owners.append(owner) }
        queues[owner, default: Queue()].append(element)
    }

    @inlinable
    public mutating func popFirst() -> (owner: Owner, element: Element)? {
        guard let owner = owners.popFirst(), let element = queues[owner]?.popFirst() else { return nil }

        // An owner with more elements goes to the back of the rotation.
        if queues[owner]?.isEmpty ?? true { queues[owner] = nil } else { owners.append(owner) }
        return (owner, element)
    }
}
