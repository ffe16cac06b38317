// LibraryDecoders.swift: decoders that use C libraries.
//
// zlib and libyaml have been fuzzed thoroughly by others. We test our wrappers: whether they provide enough memory,
// respect their limits, and use the libraries' results correctly. AddressSanitizer also observes the C code.
//
// READ NEXT  NetworkDecoders.swift: HTTP and gRPC.

import Bcrypt
import Bytes
import GzipCoding
import YAML

extension Decoder {
    static var libraries: [Decoder] {
        [
            Decoder("gzip", gzip),
            Decoder("yaml") { input in _ = try? YAML.parse(input) },
            Decoder("bcrypt-cost") { input in _ = Bcrypt.cost(of: String(decoding: input.array, as: UTF8.self)) },
        ]
    }

    /// Decompression must respect the limit. Data that is compressed and decompressed again must be the same.
    private static func gzip(_ input: ByteView) {
        // The wrapper may produce one extra byte, which is how it detects that the limit is exceeded.
        let limit = 1 << 20
        var decompressed = ByteBuffer()
        _ = try? Gzip.decompress(input, into: &decompressed, limit: limit)
        precondition(decompressed.count <= limit + 1, "the decompressed data exceed the limit")
        var compressed = ByteBuffer()
        Gzip.compress(input, into: &compressed, level: 1)
        var roundTripped = ByteBuffer()
        precondition(
            (try? Gzip.decompress(compressed.view, into: &roundTripped, limit: limit)) != nil,
            "data that we compressed cannot be decompressed")
        precondition(roundTripped.view == input, "data changed when they were compressed and decompressed")
    }
}
