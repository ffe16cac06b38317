// DirtyNode.swift: editing a tree node in memory.
//
// We edit nodes directly in their on-disk format. If keys and values had to be stored in order, every insertion would
// have to shift all the data after it. But only the 16-byte elements need to be sorted, because each one records the
// distance to its key (`pos`). So we use a slotted page: elements grow from the front, data grows from the back, and
// the free space is the gap between them. Removing an element leaves a hole in the data, which we reclaim later.
//
//     0        16                elementsEnd        dataStart                     capacity
//     +--------+-----------------+------------------+-----------------------------+- - - - - -+
//     | header | elements ->     |       gap        | <- keys and values, holes   |  trailer  |
//     +--------+-----------------+------------------+-----------------------------+- - - - - -+
//
// The trailer is 16 extra bytes that only exist in memory. It holds `dataStart` and `live`, the number of data bytes in
// use. Without it, we'd have to add up the sizes of all the elements to tell whether another one fits.
//
// RULES    BoltFile-D1  elementsEnd <= dataStart <= capacity, and every element's data is in dataStart..<capacity.
//          BoltFile-D2  live is the total size of all keys and values, and elementsEnd + live <= capacity.
//          BoltFile-D3  A key or value that's being inserted must not point into the node itself.
// COST     An insertion into a leaf with 256-byte values copies about 300 bytes and moves up to 14 elements.
// READ NEXT  CopyOnWrite.swift: how a transaction gets a writable node.

import Bytes

/// A node that the current transaction can modify. It only borrows its memory, so copies refer to the same node.
struct DirtyNode {
    /// The extra bytes after each node, for `dataStart` and `live`.
    static let trailerBytes = 16

    /// The node's bytes, followed by the trailer.
    let memory: WritableView

    @inline(__always)
    init(_ memory: WritableView) { self.memory = memory }

    /// Initializes `memory` as an empty node. Node.swift shows the header layout.
    static func make(in memory: WritableView, page: UInt64, isLeaf: Bool, pageSize: Int) -> DirtyNode {
        let node = DirtyNode(memory)
        memory.store(littleEndian: page, at: 0)
        memory.store(littleEndian: isLeaf ? Node.leafFlag : Node.branchFlag, at: 8)
        memory.store(littleEndian: UInt16(0), at: 10)
        memory.store(littleEndian: UInt32(node.capacity / pageSize - 1), at: 12)
        node.reset()
        return node
    }

    /// Validates a node from the file and computes its trailer. Edits can then assume that all data lies between the
    /// elements and the end of the node (BoltFile-D1), and that it fits when packed (BoltFile-D2).
    static func measure(_ node: Node) throws(BoltError) -> (dataStart: Int, live: Int) {
        let elementsEnd = Node.elementOffset(of: node.count)
        var dataStart = node.bytes.count
        var live = 0
        for index in 0..<node.count {
            let elementStart = Node.elementOffset(of: index)

            // Reading an element checks that its data ends inside the node. We also have to check that it starts after
            // the element array, or moving elements would change it.
            if node.isLeaf { _ = try node.element(index) } else { _ = try node.key(index) }
            let position = Int(node.bytes.littleEndian(at: elementStart + (node.isLeaf ? 4 : 0), as: UInt32.self))
            let start = elementStart + position
            let length = node.size(index) - Node.elementBytes
            guard start >= elementsEnd else { throw BoltError(.elementOutsideNode, page: node.page, at: elementStart) }
            dataStart = min(dataStart, start)
            live += length
        }

        // In a corrupt node, several elements may point to the same bytes. Compacting would give each its own copy and
        // could run out of space, so make sure the total fits.
        guard elementsEnd + live <= node.bytes.count else {
            throw BoltError(.elementOutsideNode, page: node.page, at: Node.headerBytes)
        }
        return (dataStart, live)
    }

    /// Copies a node that `measure` has validated into `memory`, and gives it a new page number.
    static func copy(of node: Node, measured: (dataStart: Int, live: Int), in memory: WritableView, page: UInt64)
        -> DirtyNode
    {
        let copy = DirtyNode(memory)
        memory.copy(node.bytes, to: 0)
        memory.store(littleEndian: page, at: 0)
        copy.setTrailer(dataStart: measured.dataStart, live: measured.live)
        return copy
    }

    // MARK: Properties

    var page: UInt64 { memory.littleEndian(at: 0) }
    @inline(__always) var isLeaf: Bool { memory.littleEndian(at: 8, as: UInt16.self) == Node.leafFlag }
    @inline(__always) var count: Int { Int(memory.littleEndian(at: 10, as: UInt16.self)) }
    /// The node's size on disk in bytes, which is always a multiple of the page size.
    @inline(__always) var capacity: Int { memory.count - Self.trailerBytes }
    /// A read-only view of the node.
    @inline(__always) var node: Node { Node(checked: memory[0..<capacity], page: page) }

    private var elementsEnd: Int { Node.elementOffset(of: count) }
    private var dataStart: Int { Int(memory.littleEndian(at: capacity, as: UInt64.self)) }
    private var live: Int { Int(memory.littleEndian(at: capacity + 8, as: UInt64.self)) }

    /// The number of bytes in use, not counting the gap or holes.
    @inline(__always) var used: Int { elementsEnd + live }
    /// Whether there's room for another element. `size` includes the 16-byte element itself, its key and its value.
    @inline(__always)
    func fits(_ size: Int) -> Bool { used + size <= capacity && count < 0xFFFE }

    private func setTrailer(dataStart: Int, live: Int) {
        memory.store(littleEndian: UInt64(dataStart), at: capacity)
        memory.store(littleEndian: UInt64(live), at: capacity + 8)
    }

    /// Removes all elements.
    func reset() {
        memory.store(littleEndian: UInt16(0), at: 10)
        setTrailer(dataStart: capacity, live: 0)
    }

    // MARK: Editing

    /// Inserts an element into a leaf. It must fit.
    @inline(__always)
    func insert(
        at index: Int, flags: UInt32, key: ByteView, value: ByteView, scratch: inout ScratchMemory
    ) {
        // Write the key and value at the end of the gap, regardless of where the key sorts. Existing data only moves if
        // the gap is too small and we have to reclaim the holes.
        let size = key.count + value.count
        openGap(Node.elementBytes + size, scratch: &scratch)
        let data = dataStart - size
        memory.copy(key, to: data)
        memory.copy(value, to: data + key.count)

        // The elements do have to stay sorted, so open a slot at `index` and point it at the data. Each store writes
        // two 32-bit fields: first the flags and `pos`, then the key and value sizes.
        openSlot(index)
        let elementStart = Node.elementOffset(of: index)
        memory.store(littleEndian: UInt64(flags) | UInt64(data - elementStart) << 32, at: elementStart)
        memory.store(littleEndian: UInt64(key.count) | UInt64(value.count) << 32, at: elementStart + 8)
        setTrailer(dataStart: data, live: live + size)
    }

    /// Inserts an element into a branch, in the same way as for a leaf. It must fit.
    func insert(at index: Int, key: ByteView, child: UInt64, scratch: inout ScratchMemory) {
        openGap(Node.elementBytes + key.count, scratch: &scratch)
        let data = dataStart - key.count
        memory.copy(key, to: data)
        openSlot(index)
        let elementStart = Node.elementOffset(of: index)
        memory.store(littleEndian: UInt64(data - elementStart) | UInt64(key.count) << 32, at: elementStart)
        memory.store(littleEndian: child, at: elementStart + 8)
        setTrailer(dataStart: data, live: live + key.count)
    }

    /// Appends a copy of element `index` from `other`. It must fit, and the nodes must both be leaves or both branches.
    func append(_ other: Node, _ index: Int, scratch: inout ScratchMemory) throws(BoltError) {
        if other.isLeaf {
            let element = try other.element(index)
            insert(at: count, flags: element.flags, key: element.key, value: element.value, scratch: &scratch)
        } else {
            insert(at: count, key: try other.key(index), child: other.child(index), scratch: &scratch)
        }
    }

    func remove(_ index: Int) {
        let size = node.size(index) - Node.elementBytes
        let last = count - 1

        // Shift the later elements down over this one. Each ends up 16 bytes further from its data, so its `pos` grows
        // by that much.
        let elementStart = Node.elementOffset(of: index)
        memory.move(from: elementStart + Node.elementBytes, to: elementStart, count: (last - index) * Node.elementBytes)
        shiftPositions(index..<last, by: Node.elementBytes)
        memory.store(littleEndian: UInt16(last), at: 10)

        // Leave the key and value behind as a hole. We'll reclaim it when an insertion needs the space, or at commit.
        if last == 0 { reset() } else { setTrailer(dataStart: dataStart, live: live - size) }
    }

    /// Points a branch's element `index` at a different page.
    @inline(__always)
    func setChild(_ index: Int, _ page: UInt64) {
        memory.store(littleEndian: page, at: Node.elementOffset(of: index) + 8)
    }

    /// Overwrites a value in place. The new value must be the same length.
    func overwriteValue(_ index: Int, with value: ByteView, flags: UInt32) {
        let elementStart = Node.elementOffset(of: index)
        let key = elementStart + Int(memory.littleEndian(at: elementStart + 4, as: UInt32.self))
        memory.store(littleEndian: flags, at: elementStart)
        memory.copy(value, to: key + Int(memory.littleEndian(at: elementStart + 8, as: UInt32.self)))
    }

    /// Packs the data at the end of the node, so all the free space is in the gap. Overwrites `scratch`.
    func compact(scratch: inout ScratchMemory) {
        // The data is in no particular order, so packing it in place could overwrite bytes that we haven't moved yet.
        // Read from a copy instead.
        let old = scratch.copy(memory[0..<capacity])
        let posOffset = isLeaf ? 4 : 0
        let before = node

        // Starting `live` bytes from the end, lay out the data back to back and point each element at its new location.
        var data = capacity - live
        setTrailer(dataStart: data, live: live)
        for index in 0..<before.count {
            let elementStart = Node.elementOffset(of: index)
            let start = elementStart + Int(old.littleEndian(at: elementStart + posOffset, as: UInt32.self))
            let size = before.size(index) - Node.elementBytes
            memory.copy(old[start..<(start + size)], to: data)
            memory.store(littleEndian: UInt32(data - elementStart), at: elementStart + posOffset)
            data += size
        }
    }

    /// Zeroes the node's unused bytes, so that deleted values and leftovers in recycled memory don't reach the disk
    /// (BoltFile-E1).
    func eraseUnusedBytes(scratch: inout ScratchMemory) {
        // We don't track where the holes are, but compacting folds them into the gap, leaving one range to clear.
        if dataStart + live < capacity { compact(scratch: &scratch) }
        memory.clear(from: elementsEnd, count: dataStart - elementsEnd)
    }

    // MARK: Elements and gap

    /// Ensures that the gap has at least `size` bytes, compacting the node if too much of its free space is in holes.
    @inline(__always)
    private func openGap(_ size: Int, scratch: inout ScratchMemory) {
        precondition(fits(size), "BoltFile-D2: \(size) bytes do not fit into page \(page)")
        if dataStart - elementsEnd < size { compact(scratch: &scratch) }
    }

    /// Opens a slot at `index` by shifting the later elements up, and increments the count.
    @inline(__always)
    private func openSlot(_ index: Int) {
        let count = count
        let elementStart = Node.elementOffset(of: index)
        memory.move(
            from: elementStart, to: elementStart + Node.elementBytes, count: (count - index) * Node.elementBytes)
        memory.store(littleEndian: UInt16(count + 1), at: 10)

        // `pos` is relative to the element, and the ones we moved are now 16 bytes closer to their data.
        if index < count { shiftPositions((index + 1)..<(count + 1), by: -Node.elementBytes) }
    }

    /// Adds `distance` to `pos` in elements that have moved, so they still point at their data.
    private func shiftPositions(_ range: Range<Int>, by distance: Int) {
        let posOffset = isLeaf ? 4 : 0
        let delta = UInt32(truncatingIfNeeded: distance)
        for index in range {
            let elementStart = Node.elementOffset(of: index) + posOffset
            memory.store(
                littleEndian: memory.littleEndian(at: elementStart, as: UInt32.self) &+ delta, at: elementStart)
        }
    }
}
