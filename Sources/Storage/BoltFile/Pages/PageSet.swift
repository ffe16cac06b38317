// PageSet.swift: a set of page numbers, stored as one bit per page.
//
// We need to track which pages are free, which ones a transaction has modified and which ones a tree walk has visited.
// These sets can be large: a 3.5 GB file with 10 million keys has 900,000 pages. A list of 64-bit page numbers could
// take 7 MB, whereas a bit set takes 110 KB. A bit set also iterates in ascending order, which is the best order for
// writing pages to disk.
//
// COST     `insert`, `remove` and `contains` each access a single word. Searching for the next page in the set covers
//          64 pages per step.
// READ NEXT  FreePages.swift: when a free page can be reused.

struct PageSet {
    /// Page p is bit p % 64 of word p / 64, written below as `page & 63` and `page >> 6`. The array grows on demand.
    private var words: [UInt64] = []
    /// The number of pages in the set.
    private(set) var count = 0

    init() {}

    func contains(_ page: UInt64) -> Bool {
        let word = Int(page >> 6)
        return word < words.count && (words[word] >> (page & 63)) & 1 != 0
    }

    /// Adds a page. Returns false if it was already in the set.
    @discardableResult
    mutating func insert(_ page: UInt64) -> Bool {
        let word = Int(page >> 6)
        if word >= words.count { grow(to: word) }
        let bit = UInt64(1) << (page & 63)
        guard words[word] & bit == 0 else { return false }
        words[word] |= bit
        count += 1
        return true
    }

    /// Adds `length` consecutive pages, starting with `page`.
    mutating func insert(_ page: UInt64, count length: Int) {
        for offset in 0..<UInt64(length) { insert(page + offset) }
    }

    /// Removes a page. Returns false if it wasn't in the set.
    @discardableResult
    mutating func remove(_ page: UInt64) -> Bool {
        guard contains(page) else { return false }
        words[Int(page >> 6)] &= ~(UInt64(1) << (page & 63))
        count -= 1
        return true
    }

    mutating func removeAll() {
        guard count > 0 else { return }
        for index in words.indices { words[index] = 0 }
        count = 0
    }

    /// Returns the first page in the set at or after `page`, or nil if there isn't one.
    func next(from page: UInt64) -> UInt64? {
        var word = Int(page >> 6)
        guard word < words.count else { return nil }

        // Mask off the pages before `page` in its word, then skip empty words. The lowest set bit is the page we want.
        var bits = words[word] & (~0 << (page & 63))
        while bits == 0 {
            word += 1
            guard word < words.count else { return nil }
            bits = words[word]
        }
        return UInt64((word << 6) + bits.trailingZeroBitCount)
    }

    /// Finds the first run of `length` consecutive pages at or after `page`, and returns where it starts.
    func run(of length: Int, from page: UInt64) -> UInt64? {
        var start = next(from: page)
        while let first = start {
            // Count the consecutive pages from this candidate. If we hit a gap too soon, any other start before that
            // gap would hit it too, so the next candidate is the first page after it.
            var found = 1
            while found < length, contains(first + UInt64(found)) { found += 1 }
            if found == length { return first }
            start = next(from: first + UInt64(found))
        }
        return nil
    }

    /// Calls `body` for each page, in ascending order.
    func forEach<Failure: Error>(_ body: (UInt64) throws(Failure) -> Void) throws(Failure) {
        for word in words.indices {
            var bits = words[word]
            while bits != 0 {
                // Visit the lowest set bit, then clear it. For example, 0b1100 & 0b1011 leaves 0b1000.
                try body(UInt64((word << 6) + bits.trailingZeroBitCount))
                bits &= bits - 1
            }
        }
    }

    private mutating func grow(to word: Int) {
        words.append(contentsOf: repeatElement(0, count: max(word + 1, words.count * 2) - words.count))
    }
}
