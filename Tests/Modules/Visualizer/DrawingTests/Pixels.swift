// Pixels.swift: a small PNG decoder that finds out whether a diagram is blank.
//
// The size of a PNG file does not show whether anything was drawn, so the tests decode the pixels:
//
//     PNG      8 bytes of signature, then chunks: length, name, bytes, checksum       (RFC 2083)
//     IDAT     the contents of all these chunks form one zlib stream                  (RFC 1950, 1951)
//     row      the number of a filter, then differences to the row above and the pixel to the left
//
// A diagram is not blank if its top, middle and bottom contain non-white pixels and some of them are colored. Black
// text alone could be a headline without a drawing.

import Bytes

/// Counts of pixels in a diagram.
struct Pixels {
    /// A pixel with a lower alpha, out of 255, counts as transparent.
    private static let minAlpha: UInt8 = 32
    /// A pixel counts as white if every channel is at least this bright.
    private static let minWhiteLevel = 250
    /// A pixel counts as gray if its channels differ by no more than this.
    private static let maxGraySpread = 24

    /// The chunk types "IHDR" and "IDAT", read as big-endian integers.
    private static let headerChunk = 0x4948_4452
    private static let dataChunk = 0x4944_4154
    private static let signatureSize = 8
    /// A chunk's length, type and checksum take four bytes each.
    private static let chunkOverhead = 12

    var width = 0
    var height = 0
    /// Pixels that are not white.
    var ink = 0
    /// Pixels that are neither black, gray nor white.
    var colored = 0
    /// Pixels that are not white, in eight stripes from top to bottom.
    var stripes = [Int](repeating: 0, count: 8)

    /// Explains why the diagram counts as blank, or nil if it does not.
    var blankness: String? {
        let total = max(1, width * height)
        if width < 300 || height < 150 { return "\(width) x \(height) is too small for a drawing" }

        // Diagrams are mostly white, so the bar is low: 0.5% of the pixels must have ink, and 0.05% color.
        if ink * 200 < total { return "\(ink) of \(total) pixels have ink" }
        if colored * 2000 < total { return "\(colored) of \(total) pixels have color" }
        // The first and last stripes may be margins.
        if let empty = stripes[1...6].firstIndex(of: 0) { return "stripe \(empty) of 8 is white" }
        return nil
    }

    /// Decodes a PNG with 8 bits per channel.
    init(png: ByteView) throws {
        func readUInt32(_ at: Int) -> Int { Int(png.bigEndian(at: at, as: UInt32.self)) }

        // Walk the chunks. Each one's data starts 8 bytes in, after its length and type.
        var offset = Self.signatureSize
        var compressed: [UInt8] = []
        var channels = 0
        while offset + Self.chunkOverhead <= png.count {
            let size = readUInt32(offset)
            let kind = readUInt32(offset + 4)
            if kind == Self.headerChunk {
                // The header holds the width, the height, the bit depth and the color type. Color types 0, 2, 4 and 6
                // are gray, RGB, gray with alpha, and RGBA.
                width = readUInt32(offset + 8)
                height = readUInt32(offset + 12)
                guard png[offset + 16] == 8 else { throw PixelError(reason: "\(png[offset + 16]) bits a channel") }
                channels = [0: 1, 2: 3, 4: 2, 6: 4][png[offset + 17]] ?? 0
            } else if kind == Self.dataChunk {
                for byte in offset + 8..<offset + 8 + size { compressed.append(png[byte]) }
            }
            offset += Self.chunkOverhead + size
        }
        guard channels >= 3 else { throw PixelError(reason: "the image isn't RGB or RGBA") }

        // Each decompressed row is one filter byte followed by the pixels.
        var inflater = Inflater(bytes: compressed)
        let rows = try inflater.inflate(expecting: height * (1 + width * channels))
        decodeRows(rows, channels)
    }

    /// Reconstructs each row and counts its pixels. PNG stores a byte as its difference from a prediction, which the
    /// row's filter computes from the same channel of neighboring pixels (RFC 2083, section 6).
    private mutating func decodeRows(_ bytes: [UInt8], _ channels: Int) {
        let stride = width * channels
        var above = [UInt8](repeating: 0, count: stride)
        var row = above
        for y in 0..<height {
            let start = y * (stride + 1)
            let filter = bytes[start]
            for x in 0..<stride {
                let left = x >= channels ? Int(row[x - channels]) : 0
                let up = Int(above[x])
                let corner = x >= channels ? Int(above[x - channels]) : 0
                let prediction: Int
                switch filter {
                case 1: prediction = left
                case 2: prediction = up
                case 3: prediction = (left + up) / 2
                case 4:
                    // The Paeth filter picks the neighbor closest to left + up - corner.
                    let leftError = abs(up - corner)
                    let upError = abs(left - corner)
                    let cornerError = abs(left + up - 2 * corner)
                    prediction =
                        leftError <= upError && leftError <= cornerError ? left : upError <= cornerError ? up : corner
                default: prediction = 0
                }
                row[x] = bytes[start + 1 + x] &+ UInt8(truncatingIfNeeded: prediction)
            }
            count(row: row, y, channels)
            swap(&row, &above)
        }
    }

    /// Adds the pixels of row `y` to the totals.
    private mutating func count(row: [UInt8], _ y: Int, _ channels: Int) {
        var rowInk = 0
        for x in stride(from: 0, to: row.count, by: channels) {
            if channels == 4, row[x + 3] < Self.minAlpha { continue }
            let red = Int(row[x])
            let green = Int(row[x + 1])
            let blue = Int(row[x + 2])
            let low = min(red, green, blue)
            let high = max(red, green, blue)
            if low < Self.minWhiteLevel { rowInk += 1 }
            if high - low > Self.maxGraySpread { colored += 1 }
        }
        ink += rowInk
        stripes[y * 8 / height] += rowInk
    }
}

/// Explains why a file could not be decoded.
struct PixelError: Error { var reason: String }

/// Decompresses a zlib stream, without verifying its checksum. The stream is a series of DEFLATE blocks, which encode
/// literal bytes and matches: instructions to repeat earlier output. Section numbers refer to RFC 1951.
private struct Inflater {
    let bytes: [UInt8]
    /// The next byte to read. We skip the two-byte zlib header.
    private var offset = 2
    /// Holds `bitCount` bits that we've loaded but not consumed yet.
    private var bits: UInt32 = 0
    private var bitCount = 0
    private var output: [UInt8] = []

    init(bytes: [UInt8]) { self.bytes = bytes }

    /// Reads a `width`-bit integer, least significant bit first.
    private mutating func readBits(_ width: Int) throws -> Int {
        while bitCount < width {
            guard offset < bytes.count else { throw PixelError(reason: "the stream ends too early") }
            bits |= UInt32(bytes[offset]) << UInt32(bitCount)
            offset += 1
            bitCount += 8
        }
        defer {
            bits >>= UInt32(width)
            bitCount -= width
        }
        return Int(bits & ((1 << UInt32(width)) - 1))
    }

    /// A canonical Huffman code, which is fully determined by each symbol's code length (3.2.2).
    private struct HuffmanCode {
        /// The number of codewords of each length, up to the maximum of 15 bits.
        var counts = [Int](repeating: 0, count: 16)
        /// The symbols in codeword order. A symbol with length zero is unused.
        var symbols: [Int] = []
        init(_ lengths: [Int]) {
            for length in lengths { counts[length] += 1 }
            counts[0] = 0
            for length in 1...15 { symbols += lengths.indices.filter { lengths[$0] == length } }
        }
    }

    /// Reads one Huffman-coded symbol.
    private mutating func readSymbol(_ code: HuffmanCode) throws -> Int {
        // Codewords of the same length are consecutive numbers starting at `first`, and their symbols start at `index`.
        // Add one bit at a time until the codeword falls in the range for its length.
        var codeword = 0
        var first = 0
        var index = 0
        for length in 1...15 {
            codeword |= try readBits(1)
            if codeword - code.counts[length] < first { return code.symbols[index + codeword - first] }
            index += code.counts[length]
            first = (first + code.counts[length]) << 1
            codeword <<= 1
        }
        throw PixelError(reason: "invalid Huffman code")
    }

    /// Decompresses all blocks. Throws unless they yield exactly `size` bytes.
    mutating func inflate(expecting size: Int) throws -> [UInt8] {
        output.reserveCapacity(size)
        var isLast = false
        while !isLast {
            // A block starts with a last-block flag and a two-bit type.
            isLast = try readBits(1) == 1
            switch try readBits(2) {
            case 0:
                // Uncompressed (3.2.4). At the next byte boundary come a 16-bit length, its complement and the data.
                bits = 0
                bitCount = 0
                let length = Int(bytes[offset]) | Int(bytes[offset + 1]) << 8
                output += bytes[offset + 4..<offset + 4 + length]
                offset += 4 + length
            case 1:
                // Compressed with the fixed code lengths listed in 3.2.6.
                let lengths = (0..<288).map { $0 < 144 ? 8 : $0 < 256 ? 9 : $0 < 280 ? 7 : 8 }
                try decodeBlock(HuffmanCode(lengths), HuffmanCode([Int](repeating: 5, count: 30)))
            case 2: try decodeDynamicBlock()
            default: throw PixelError(reason: "invalid block type")
            }
        }
        guard output.count == size else { throw PixelError(reason: "\(output.count) bytes, not \(size)") }
        return output
    }

    /// Decodes a block that starts by defining its own Huffman codes (3.2.7).
    private mutating func decodeDynamicBlock() throws {
        // The header has the sizes of three alphabets, each stored as an offset from its minimum.
        let literals = try readBits(5) + 257
        let distances = try readBits(5) + 1
        let codeLengthCount = try readBits(4) + 4

        // The code lengths are themselves Huffman-coded. That code's lengths come first, in this fixed order.
        var lengths = [Int](repeating: 0, count: 19)
        for index in [16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15].prefix(codeLengthCount) {
            lengths[index] = try readBits(3)
        }
        let code = HuffmanCode(lengths)

        // Read the lengths of both main codes as one list. Symbol 16 repeats the previous length, and 17 and 18 are
        // short and long runs of zeros.
        var codeLengths: [Int] = []
        while codeLengths.count < literals + distances {
            switch try readSymbol(code) {
            case 16: codeLengths += [Int](repeating: codeLengths.last ?? 0, count: try readBits(2) + 3)
            case 17: codeLengths += [Int](repeating: 0, count: try readBits(3) + 3)
            case 18: codeLengths += [Int](repeating: 0, count: try readBits(7) + 11)
            case let length: codeLengths.append(length)
            }
        }
        try decodeBlock(HuffmanCode(Array(codeLengths[..<literals])), HuffmanCode(Array(codeLengths[literals...])))
    }

    /// Decodes a compressed block's data (3.2.5).
    private mutating func decodeBlock(_ literals: HuffmanCode, _ distances: HuffmanCode) throws {
        while true {
            // Symbols below 256 are literal bytes, 256 ends the block, and the rest start a match.
            let symbol = try readSymbol(literals)
            if symbol == 256 { return }
            guard symbol > 256 else {
                output.append(UInt8(symbol))
                continue
            }

            // The symbol selects a range of match lengths, and extra bits select one within it. Lengths 3 to 10 have a
            // symbol each, then the ranges double every four symbols. The last symbol means exactly 258.
            let code = symbol - 257
            let lengthBits = code < 8 || code == 28 ? 0 : code / 4 - 1
            let baseLength = code < 8 ? code + 3 : code == 28 ? 258 : ((4 + code % 4) << lengthBits) + 3
            let length = baseLength + (try readBits(lengthBits))

            // Distances work the same way: 1 to 4 have a symbol each, then the ranges double every two symbols.
            let distanceCode = try readSymbol(distances)
            let distanceBits = distanceCode < 4 ? 0 : distanceCode / 2 - 1
            let baseDistance = distanceCode < 4 ? distanceCode + 1 : ((2 + distanceCode % 2) << distanceBits) + 1
            let distance = baseDistance + (try readBits(distanceBits))
            guard distance <= output.count else { throw PixelError(reason: "a match starts before the output does") }

            // Copy byte by byte, since a match can overlap the output it produces.
            for _ in 0..<length { output.append(output[output.count - distance]) }
        }
    }
}
