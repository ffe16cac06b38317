// GradualMerge.swift: merging sorted lists, one element at a time.
//
// Sorting a million elements takes a tenth of a second, in which a server misses its heartbeats. This is a merge sort
// that can pause after each element. It merges the first two lists of a queue, and appends the result to the queue.
// Only the elements of the last merge are returned:
//
//     a, b, c, d   --->   c, d, a + b   --->   a + b, c + d   --->   all elements in order
//
// COST     With k lists, each element is moved about log2(k) times.
// READ NEXT  PassedByAddress.swift.

/// Sorted lists that are merged into one. Equal elements can come in any order.
@frozen
public struct GradualMerge<Element> {
    @frozen
    public enum Step {
        /// The element moved into an intermediate list, so this step has no output.
        case moved(Element)
        /// The next element of the result.
        case next(Element)
        case finished
    }

    @usableFromInline var lists = Queue<[Element]>()
    /// The rest of the two lists that are being merged, and their result so far.
    @usableFromInline var left: ArraySlice<Element> = []
    @usableFromInline var right: ArraySlice<Element> = []
    @usableFromInline var merged: [Element] = []

    @inlinable public init() {}

    /// Adds a sorted list. All lists must be added before the first call to `next`.
    @inlinable public mutating func add(_ sorted: [Element]) { if !sorted.isEmpty { lists.append(sorted) } }

    /// Advances the merge by one element.
    @inlinable
    public mutating func next(by comesBefore: (Element, Element) -> Bool) -> Step {
        // When a pair is used up, queue its result and start on the next pair.
        if left.isEmpty, right.isEmpty {
            guard let list = lists.popFirst() else { return .finished }
            add(exchange(&merged, with: []))
            let secondList = lists.popFirst() ?? []
            left = list[...]
            right = secondList[...]
        }

        // Take the smaller of the two front elements.
        let takesRight = left.isEmpty || (!right.isEmpty && comesBefore(right[right.startIndex], left[left.startIndex]))
        let element = takesRight ? right.removeFirst() : left.removeFirst()

        // If no lists are waiting, this is the final merge and the element goes to the caller.
        if lists.isEmpty { return .next(element) }
        merged.append(element)
        return .moved(element)
    }
}
