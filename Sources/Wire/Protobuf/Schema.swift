// Schema.swift: runtime descriptions of protobuf messages, enums and gRPC methods.
//
// Most code knows the type of a message and calls its generated functions. But the JSON gateway, the random tests and
// the fuzzer handle all messages in the same way. They need to know which fields a message has, and their names and
// types. MessageGenerator therefore also writes a table for each module. With it, an encoded message can be converted
// without its Swift type:
//
//     bytes:  0a 03 66 6f 6f       table: field 1 is "key", bytes       JSON:  {"key":"Zm9v"}
//
// The server also registers its gRPC handlers and checks permissions from the table of calls. The message and enum
// tables are built lazily, on first use.
//
// READ NEXT  Protos/options.proto, which explains how a declaration determines the Swift code.

public import Bytes

/// Describes a message type and its fields.
public struct MessageSchema: Sendable {
    /// For example `etcdserverpb.PutRequest`.
    public let name: String
    /// Sorted by field number.
    public let fields: [FieldSchema]

    public init(_ name: String, _ fields: [FieldSchema]) {
        self.name = name
        self.fields = fields
    }
}

/// Describes one field of a message.
public struct FieldSchema: Sendable, Hashable {
    /// The field's protobuf type. In JSON, 64-bit integers are written as strings, and bytes as Base64.
    public enum Kind: Sendable, Hashable {
        case bool
        case int32
        case int64
        case uint32
        case uint64
        case string
        case bytes
        /// An enum, identified by its full name.
        case enumeration(String)
        /// A nested message, identified by its full name.
        case message(String)
    }

    /// When and how the encoder writes the field.
    public enum Presence: Sendable, Hashable {
        /// Written unless it's zero or empty.
        case implicit
        /// Written if it was set, even to zero.
        case optional
        /// Always written.
        case required
        /// Always written. If the message is absent, an empty one is written.
        case emptyWhenAbsent
        /// A list, written as one field per element.
        case repeated
        /// A list of numbers, written together as a single field.
        case packed
    }

    public let number: UInt32
    /// The name in the `.proto` file, which etcd's gateway uses in its output.
    public let name: String
    /// The name in lowerCamelCase. etcd's gateway accepts both names.
    public let jsonName: String
    public let kind: Kind
    public let presence: Presence
    /// The name of the `oneof` that contains this field, if any. At most one field of a `oneof` is set.
    public let oneof: String?

    public init(
        _ number: UInt32, _ name: String, json: String? = nil, _ kind: Kind, _ presence: Presence,
        oneof: String? = nil
    ) {
        self.number = number
        self.name = name
        jsonName = json ?? name
        self.kind = kind
        self.presence = presence
        self.oneof = oneof
    }
}

/// Describes an enum type and its values.
public struct EnumSchema: Sendable {
    public struct Value: Sendable, Hashable {
        public let number: Int32
        /// The name in JSON.
        public let name: String
    }

    /// For example `etcdserverpb.RangeRequest.SortOrder`.
    public let name: String
    public let values: [Value]

    public init(_ name: String, _ values: [(Int32, String)]) {
        self.name = name
        self.values = values.map { number, name in Value(number: number, name: name) }
    }
}

/// Describes a gRPC method.
public struct CallSchema: Sendable, Hashable {
    /// How many messages the client and the server send.
    public enum Kind: Sendable, Hashable {
        /// One request and one response.
        case unary
        /// Many requests and one response.
        case clientStream
        /// One request and many responses.
        case serverStream
        /// Many of both, in any order.
        case bidirectional
    }

    /// How the server handles the call. A `.proto` file sets this with the `handling` option.
    public enum Handling: Sendable, Hashable {
        /// The server has no handler for it.
        case unimplemented
        /// It goes through the Raft log, and is answered once it has been applied.
        case replicated
        /// It reads everything that was committed when it arrived, unless the request allows stale data.
        case linearizable
        /// This member handles it alone. What it returns may be stale.
        case local
        /// The server sends any number of messages until one side ends the call.
        case stream
    }

    /// Who may make the call while auth is enabled.
    public enum Permission: Sendable, Hashable {
        /// Every client, without a token.
        case anyone
        /// Every user.
        case user
        /// Users with permissions for all keys that the request reads or writes.
        case keys
        /// Users who ask about themselves or their own roles, and users with the root role.
        case selfOrRoot
        /// Users with the root role.
        case root
    }

    /// The gRPC path, for example `/etcdserverpb.KV/Put`.
    public let path: String
    public let kind: Kind
    /// The full name of the request message.
    public let request: String
    /// The full name of the response message.
    public let response: String
    /// The paths at which the JSON gateway serves this call.
    public let gateway: [String]
    public let handling: Handling
    /// Nil if the `.proto` file doesn't say, in which case the call needs the root role.
    public let permission: Permission?

    /// The service and the method, as metrics and traces name them: "etcdserverpb.KV" and "Put".
    public var names: (service: String, method: String) {
        let parts = path.split(separator: "/")
        return (String(parts[0]), String(parts[1]))
    }

    public init(
        _ path: String, _ kind: Kind, handling: Handling = .unimplemented, permission: Permission? = nil,
        request: String,
        response: String, gateway: [String] = []
    ) {
        self.path = path
        self.kind = kind
        self.handling = handling
        self.permission = permission
        self.request = request
        self.response = response
        self.gateway = gateway
    }
}

/// The request of a call that has one request and one response. The type of the request determines everything else that
/// a client needs to know about the call.
public protocol UnaryRequest: WireMessage {
    associatedtype Response: WireMessage
    /// The gRPC path, for example `/etcdserverpb.KV/Put`.
    static var path: String { get }
}

/// Decodes and encodes one type of message. Tests use it to check all types in the same way: valid input must result in
/// its canonical encoding, and invalid input in an error.
public struct MessageCodec: Sendable {
    /// The full name of the message.
    public let name: String
    /// Decodes into a message that owns its data, and encodes it again.
    public let recode: @Sendable (ByteSlice) throws(WireError) -> ByteSlice
    /// Decodes into a view, copies it to a message and encodes that. Nil if there is no view for this type.
    public let recodeView: (@Sendable (ByteView) throws(WireError) -> ByteSlice)?

    public init<Message: WireMessage>(_ name: String, _: Message.Type) {
        self.name = name
        recode = { (bytes: ByteSlice) throws(WireError) in try Message(decoding: bytes).encoded() }
        recodeView = nil
    }

    public init<Message: WireViewable>(viewed name: String, _: Message.Type) {
        self.name = name
        recode = { (bytes: ByteSlice) throws(WireError) in try Message(decoding: bytes).encoded() }
        recodeView = { (bytes: ByteView) throws(WireError) in
            Message(copying: try Message.View(decoding: bytes)).encoded()
        }
    }
}
