// DataValues.swift: keys and values as `Data`, and values as JSON.
//
// This is the only file outside tests and examples that uses Foundation. None of our own binaries link it.
//
// READ NEXT  Conditions.swift

// Where it exists, the smaller module saves linking all of Foundation.
#if canImport(FoundationEssentials)
    public import FoundationEssentials
#else
    public import Foundation
#endif

extension Data: EtcdBytes {
    /// The same bytes.
    public var etcdBytes: [UInt8] { Array(self) }
}

extension EtcdBytes where Self == Data {
    /// A value as JSON. Its keys are sorted, so that a condition can compare two such values.
    public static func json(_ value: some Encodable) throws -> Data {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        return try encoder.encode(value)
    }
}

extension EtcdClient.Entry {
    /// The bytes of the value.
    public var data: Data { Data(valueBytes) }

    /// Decodes a value that is JSON.
    public func json<Value: Decodable>(as type: Value.Type = Value.self) throws -> Value {
        try JSONDecoder().decode(type, from: data)
    }
}
