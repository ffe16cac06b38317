// FieldManagerSearch.swift: finds the entry of `managedFields` that owns a changed field.
//
// Each entry has a tree of selectors, which the search follows through the old and the new object at once:
//
//     f:NAME       a field
//     k:{...}      the element of a list that has these fields
//     v:VALUE      an element of a set
//
// COST     Any number of selectors can lead to the same part of the object. The search gives up when it has followed 500
//          entries and selectors of elements, or has read all fields several times. The writer is then not recorded.
// READ NEXT  Triggers.swift

import JSON

struct FieldManagerSearch {
    private var readsLeft = 500
    private var fieldsLeft: Int

    private init(size: Int) { fieldsLeft = 20_000 + size / 4 }

    private var hasGivenUp: Bool { readsLeft < 0 || fieldsLeft < 0 }

    /// Nil unless exactly one manager owns fields that were added or changed.
    static func entry(for write: Write) -> JSONValue? {
        var search = FieldManagerSearch(size: write.size)
        let old = write.before
        let new = write.after
        let entries = write.managedFields.filter { search.mayRead() && search.owns($0["fieldsV1"], old, new) }
        return !search.hasGivenUp && Set(entries.map { $0["manager"] }).count == 1 ? entries[0] : nil
    }

    private mutating func mayRead() -> Bool {
        readsLeft -= 1
        return !hasGivenUp
    }

    private mutating func owns(_ fields: JSONValue?, _ old: JSONValue?, _ new: JSONValue?) -> Bool {
        guard let new, let selectors = fields?.members, old != new else { return false }
        // The manager that has created a map keeps it, although others own the fields in it.
        if selectors.isEmpty { return old?.members == nil }
        var olds = Self.fields(of: old)
        var news = Self.fields(of: new)
        fieldsLeft -= (old?.members?.count ?? 0) + (new.members?.count ?? 0)
        return selectors.contains { selector in
            if selector.name == "." { return old == nil }
            let rest = String(selector.name.dropFirst(2))
            if selector.name.hasPrefix("f:") {
                // A repeated selector finds nothing.
                return owns(selector.value, olds.removeValue(forKey: rest), news.removeValue(forKey: rest))
            }
            guard mayRead(), rest.utf8.count < 1000, let wanted = try? JSONValue(parsing: rest) else { return false }
            return owns(selector.value, Self.element(wanted, of: old), Self.element(wanted, of: new))
        }
    }

    private static func fields(of value: JSONValue?) -> [String: JSONValue] {
        Dictionary((value?.members ?? []).map { ($0.name, $0.value) }) { $1 }
    }

    /// Kubernetes identifies an element by one to three fields.
    private static func element(_ wanted: JSONValue, of list: JSONValue?) -> JSONValue? {
        list?.elements?.first { element in
            wanted.members?.prefix(8).allSatisfy { element[$0.name] == $0.value } ?? (element == wanted)
        }
    }
}
