// GradualDictionary.swift: a dictionary that grows a little at a time.
//
// When an ordinary dictionary is full, all of its elements move to a larger one. With millions of elements, that takes
// a tenth of a second, in which a server misses its heartbeats. This one consists of many small dictionaries, and grows
// by splitting one of them in two. That is linear hashing (Litwin, 1980):
//
//     parts      0     1     2     3     4                the last bits of a key's hash select its part
//               *00   *01   *10   *11                     the next part to split is 0:
//              *000   *01   *10   *11  *100               its elements whose hash ends in 100 move to the new part 4
//
// READ NEXT  Queue.swift.

public import Work

/// A key that can be represented as an integer, which we hash to choose its part.
public protocol NumericKey: Hashable {
    var number: UInt64 { get }
}

extension UInt32: NumericKey {
    @inlinable public var number: UInt64 { UInt64(self) }
}

extension UInt64: NumericKey {
    @inlinable public var number: UInt64 { self }
}

extension ObjectIdentifier: NumericKey {
    @inlinable public var number: UInt64 { UInt64(UInt(bitPattern: self)) }
}

/// A dictionary that never moves all of its elements at once.
@frozen
public struct GradualDictionary<Key: NumericKey, Value> {
    @usableFromInline var parts: [[Key: Value]] = [[:]]
    @usableFromInline var size = 0
    @usableFromInline let seed: UInt64

    /// We split a part whenever the average part holds more elements than this.
    @usableFromInline let elementsPerPart = threshold(512, atLeast: 1)

    /// If clients choose the keys, pass a seed that they do not know. Otherwise they could put all keys into one part.
    @inlinable public init(seed: UInt64 = 0) { self.seed = seed }

    @inlinable public var count: Int { size }
    @inlinable public var keys: [Key] { parts.flatMap { $0.keys } }
    /// A snapshot of the keys, one part at a time. A later write only copies the part it modifies.
    @inlinable public var keysInParts: AnyIterator<[Key]> {
        AnyIterator(parts.lazy.map { Array($0.keys) }.makeIterator())
    }
    @inlinable public var values: [Value] { parts.flatMap { $0.values } }

    /// Returns the index of the part that a key belongs in.
    @inlinable
    func part(of key: Key) -> Int {
        let indexBits = Int.bitWidth - (parts.count - 1).leadingZeroBitCount
        let mask = (1 << indexBits) - 1

        // Multiplying by 2^64 divided by the golden ratio scatters consecutive keys (Knuth). Mixing in the product's
        // upper half also scatters keys that only differ in their highest bits.
        let product = (key.number ^ seed).multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
        let part = Int(truncatingIfNeeded: (product.high ^ product.low) >> 32) & mask

        // If that part doesn't exist yet, the key is still in the one it will be split from, so drop the top bit.
        return part < parts.count ? part : part & (mask >> 1)
    }

    @inlinable
    public subscript(key: Key) -> Value? {
        get { parts[part(of: key)][key] }
        set {
            let part = part(of: key)
            let oldCount = parts[part].count
            parts[part][key] = newValue
            size += parts[part].count - oldCount
            if size > parts.count * elementsPerPart { split() }
        }
    }

    @inlinable
    public mutating func removeValue(forKey key: Key) -> Value? {
        defer { self[key] = nil }
        return self[key]
    }

    /// Changes the value of a key. Returns nil if the key does not exist.
    @inlinable
    public mutating func update<Result>(_ key: Key, _ body: (inout Value) -> Result) -> Result? {
        let part = part(of: key)
        guard let position = parts[part].index(forKey: key) else { return nil }
        return body(&parts[part].values[position])
    }

    /// Adds a part, and rehashes the one existing part whose keys can belong in it.
    @inlinable
    mutating func split() {
        // The part to split has the new part's index with the highest bit cleared.
        let newPart = parts.count
        let highestBit = 1 << (Int.bitWidth - 1 - newPart.leadingZeroBitCount)
        let splitPart = newPart - highestBit

        parts.append([:])
        var elements: [Key: Value] = [:]
        swap(&elements, &parts[splitPart])
        for (key, value) in elements { parts[part(of: key)][key] = value }
    }
}
