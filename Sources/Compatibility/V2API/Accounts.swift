// Accounts.swift: the users and roles of the v2 API, and what they allow.
//
// As in etcd, they have nothing to do with the users of the v3 API. A role lists the paths that it may read and write,
// and a path that ends with `*` stands for all that begin like it. A client without a user has the role `guest`.
//
// Everything is one JSON value in one key. A request therefore reads it once, and a change is one compare-and-swap:
//
//     {"enabled":true,"users":[{"user":"root","password":"$2a$10$...","roles":["root"]}],"roles":[...]}
//
// READ NEXT  AccountRequests.swift

package import Bytes
package import EtcdAPI
package import Identifiers
package import JSON

package struct Accounts: Sendable {
    package struct User: Equatable, Sendable {
        var name: ByteSlice
        /// In the store, the hash of the password.
        package var password = ""
        var roles: [ByteSlice]?

        package var isRoot: Bool { roles?.contains("root") == true }
    }

    /// Lists of paths. Clients can tell a list that was never set (`null`) from an empty one.
    struct Permissions: Equatable {
        var read: [ByteSlice]?
        var write: [ByteSlice]?

        static let all = Permissions(read: ["/*"], write: ["/*"])
        var isEmpty: Bool { (read ?? []).isEmpty && (write ?? []).isEmpty }
    }

    /// The event loop parses the value after each change, which must not take long.
    package static let maximumBytes = 128 << 10

    package internal(set) var isEnabled = false
    package internal(set) var users: [ByteSlice: User] = [:]
    var roles: [ByteSlice: Permissions] = ["root": .all]
    /// The revision of the key; zero if it does not exist.
    package private(set) var revision = Revision.zero

    package init() {}

    /// Throws if a v3 client has damaged the value. All requests then fail, because any of them might be forbidden.
    package init(_ stored: KeyValue) throws(V2Response) {
        guard stored.value.count <= Self.maximumBytes, let json = try? JSONValue(parsing: stored.value.view),
            let accounts = try? Accounts(json)
        else { throw V2Response(500, message: "auth: the key \(V2Keys.accounts) is damaged. Restore or delete it.") }
        self = accounts
        revision = stored.modRevision
    }

    package init(_ json: JSONValue) throws(V2Response) {
        guard let isEnabled = json["enabled"]?.bool else { throw .invalidJSON }
        self.isEnabled = isEnabled
        for user in json["users"]?.elements ?? [] {
            let user = try User(user)
            users[user.name] = user
        }
        for role in json["roles"]?.elements ?? [] {
            roles[try role.text("role").exact] = try Permissions(role.field("permissions"))
        }
    }

    /// The user and the password in an `Authorization: Basic` header. Nil if there is no such user.
    package func logIn(basic encoded: ByteView) -> (user: User, password: ByteSlice)? {
        guard let text = try? Base64.decode(ByteSlice(copying: encoded)),
            let colon = text.view.firstIndex(of: UInt8(ascii: ":"))
        else { return nil }
        return users[text.prefix(colon)].map { ($0, text.dropFirst(colon + 1)) }
    }

    /// Whether a user may use a path. Nil is the guest. A recursive request needs a permission that ends with `*`.
    package func allows(_ user: User?, _ request: KeyRequest, at path: ByteSlice) -> Bool {
        if user?.isRoot == true { return true }
        let permissions = (user.map { $0.roles ?? [] } ?? ["guest"]).compactMap { roles[$0] }
        return permissions.flatMap { (request.action == .get ? $0.read : $0.write) ?? [] }.contains { pattern in
            let isPrefix = !pattern.isEmpty && pattern[pattern.count - 1] == UInt8(ascii: "*")
            if isPrefix { return path.view.starts(with: pattern.view.prefix(pattern.count - 1)) }
            return !request.isRecursive && path == pattern
        }
    }

    // MARK: The key

    /// Reads the accounts. The else branch never runs, but the member checks its permissions, too. While v3 auth is
    /// enabled, this therefore fails for a client that may not read all keys of the v2 API.
    package static func reading(isLocal: Bool) -> TxnRequest {
        var (own, all) = (RangeRequest(key: V2Keys.accounts), RangeRequest(V2Keys.all))
        (own.serializable, all.serializable) = (isLocal, isLocal)
        return TxnRequest(
            success: [RequestOp(request: .requestRange(own))], failure: [RequestOp(request: .requestRange(all))])
    }

    package static func stored(in response: TxnResponse) -> KeyValue? { response.responses.first?.range.kvs.first }

    package func encoded() throws(V2Response) -> ByteSlice {
        let text = V2Response { json in
            json.key("enabled")
            json.bool(isEnabled)
            json.list("users", users.values.sorted { $0.name < $1.name }) { json, user in
                json.field("user", user.name)
                json.field("password", text: user.password)
                json.field("roles", texts: user.roles)
            }
            json.list("roles", roles.sorted { $0.key < $1.key }) { $0.role($1.key, $1.value) }
        }.body
        guard text.count <= Self.maximumBytes else {
            throw V2Response(413, message: "auth: all users and roles must fit into \(Self.maximumBytes) bytes")
        }
        return text
    }

    /// Stores the accounts, unless they were changed since they were read.
    package func writing() throws(V2Response) -> TxnRequest {
        let put = PutRequest(key: V2Keys.accounts, value: try encoded())
        return TxnRequest(compare: [Compare(put.key, isAt: revision)], success: [RequestOp(request: .requestPut(put))])
    }
}

// MARK: - JSON

extension Accounts.User {
    init(_ json: JSONValue) throws(V2Response) {
        self.init(
            name: try json.text("user").exact, password: try json.text("password"), roles: try json.texts("roles"))
        // A response repeats all paths of a role for each time that it is listed.
        var seen: Set<ByteSlice> = []
        roles?.removeAll { !seen.insert($0).inserted }
    }
}

extension Accounts.Permissions {
    init(_ json: JSONValue) throws(V2Response) {
        let lists = try json.field("kv")
        self.init(read: try lists.texts("read"), write: try lists.texts("write"))
    }
}

extension V2Response {
    static var invalidJSON: V2Response { V2Response(400, message: "Invalid JSON in request body.") }
}

/// As in Go, names match in any case, and a missing field is the same as `null`.
extension JSONValue {
    func field(_ name: String) throws(V2Response) -> JSONValue {
        guard members != nil || self == .null else { throw .invalidJSON }
        return members?.last { $0.name.lowercased() == name }?.value ?? .null
    }

    func text(_ name: String) throws(V2Response) -> String {
        let value = try field(name)
        guard value.string != nil || value == .null else { throw .invalidJSON }
        return value.string ?? ""
    }

    func texts(_ name: String) throws(V2Response) -> [ByteSlice]? {
        let value = try field(name)
        if value == .null { return nil }
        guard let elements = value.elements, elements.allSatisfy({ $0.string != nil }) else { throw .invalidJSON }
        return elements.compactMap(\.string).exact
    }
}

extension JSONWriter {
    mutating func field(_ name: StaticString, texts: [ByteSlice]?) {
        key(name)
        value(texts.map { .array($0.map { .string($0.lossyText) }) } ?? .null)
    }

    /// Writes an array of objects, or `null` in place of an empty one.
    mutating func list<Item>(_ name: StaticString, _ items: [Item], _ write: (inout JSONWriter, Item) -> Void) {
        key(name)
        guard !items.isEmpty else { return null() }
        array { json in for item in items { json.object { write(&$0, item) } } }
    }

    mutating func role(_ name: ByteSlice, _ permissions: Accounts.Permissions) {
        field("role", name)
        key("permissions")
        object { json in
            json.key("kv")
            json.object {
                $0.field("read", texts: permissions.read)
                $0.field("write", texts: permissions.write)
            }
        }
    }
}
