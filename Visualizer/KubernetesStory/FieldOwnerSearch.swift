// FieldOwnerSearch.swift: finds out which Kubernetes client set the fields that a write changed.
//
// Each Kubernetes object has a `managedFields` list. An entry names a client (the manager) and has a tree of selectors
// for the fields it owns, such as {"f:spec": {"f:replicas": {}}}:
//
//     f:NAME       a field
//     k:{...}      the list element that has these fields
//     v:VALUE      an element of a set
//     .            the enclosing value itself
//
// Changing a field makes a client its owner. So we follow each entry's tree through the old and new objects in
// parallel, and if it leads to a value that differs, that entry's manager made the write.
//
// COST     Any number of selectors can lead to the same part of an object, so a crafted value could make the search
//          very slow. It gives up when either of two budgets runs out, and the writer then counts as not recorded.
// READ NEXT  WriteIndex.swift

import JSON

struct FieldOwnerSearch {
    /// The budget for lookups. Each entry costs one, and so does each selector that has to scan a list.
    private static let lookupLimit = 500
    /// The budget for visiting fields has a fixed part, plus enough to read the whole object several times.
    private static let baseFieldLimit = 20_000
    private static let sizePerExtraField = 4

    private static let selectorLimitBytes = 1000
    /// How many fields of a "k:" selector we compare. Kubernetes itself uses one to three.
    private static let keyFieldLimit = 8

    private var lookupsLeft = Self.lookupLimit
    private var fieldsLeft: Int

    private init(writeSize: Int) { fieldsLeft = Self.baseFieldLimit + writeSize / Self.sizePerExtraField }

    private var isOverBudget: Bool { lookupsLeft < 0 || fieldsLeft < 0 }

    /// Returns the first entry that owns an added or changed field, or nil unless exactly one manager owns such fields.
    static func entry(for write: Write) -> JSONValue? {
        var search = FieldOwnerSearch(writeSize: write.size)
        let matches = write.managedFields.filter { entry in
            search.spendLookup() && search.selectsChange(entry["fieldsV1"], old: write.before, new: write.after)
        }
        guard !search.isOverBudget else { return nil }

        let managers = Set(matches.map { $0["manager"] })
        return managers.count == 1 ? matches[0] : nil
    }

    /// Charges one lookup to the budget. Returns false if the search has to stop.
    private mutating func spendLookup() -> Bool {
        lookupsLeft -= 1
        return !isOverBudget
    }

    /// Whether a selector tree leads to anything that was added or changed between `old` and `new`.
    private mutating func selectsChange(_ tree: JSONValue?, old: JSONValue?, new: JSONValue?) -> Bool {
        guard let new, let selectors = tree?.members, old != new else { return false }

        // We've reached a leaf, and its value differs. That doesn't count for an existing map, because the manager that
        // created a map still owns it when others change the fields inside.
        if selectors.isEmpty { return old?.members == nil }

        var oldFields = Self.fieldsByName(of: old)
        var newFields = Self.fieldsByName(of: new)
        fieldsLeft -= (old?.members?.count ?? 0) + (new.members?.count ?? 0)

        return selectors.contains { selector in
            if selector.name == "." { return old == nil }

            let argument = String(selector.name.dropFirst("f:".count))
            if selector.name.hasPrefix("f:") {
                // Remove each field as we visit it, so a duplicate selector can't make us search it again.
                let oldField = oldFields.removeValue(forKey: argument)
                let newField = newFields.removeValue(forKey: argument)
                return selectsChange(selector.value, old: oldField, new: newField)
            }

            // The argument of a "k:" or "v:" selector is JSON that identifies a list element.
            guard spendLookup(), argument.utf8.count < Self.selectorLimitBytes else { return false }
            guard let pattern = try? JSONValue(parsing: argument) else { return false }
            let oldElement = Self.element(matching: pattern, in: old)
            let newElement = Self.element(matching: pattern, in: new)
            return selectsChange(selector.value, old: oldElement, new: newElement)
        }
    }

    private static func fieldsByName(of value: JSONValue?) -> [String: JSONValue] {
        var fields: [String: JSONValue] = [:]
        for member in value?.members ?? [] { fields[member.name] = member.value }
        return fields
    }

    /// Finds the element that has the fields in `pattern`, or that equals `pattern` if it isn't an object.
    private static func element(matching pattern: JSONValue, in list: JSONValue?) -> JSONValue? {
        list?.elements?.first { element in
            guard let keyFields = pattern.members else { return element == pattern }
            return keyFields.prefix(keyFieldLimit).allSatisfy { element[$0.name] == $0.value }
        }
    }
}
