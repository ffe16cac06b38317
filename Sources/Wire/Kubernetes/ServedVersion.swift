// ServedVersion.swift: converts a stored object to the form that the API server would return.
//
// Most objects are served as they're stored, but to match kubectl's output we have to mimic three exceptions. First,
// the API server fills in some defaults whenever it reads an object, such as the labels of a Job that has none.
//
// Second, when a kind leaves beta, Kubernetes keeps storing it as beta for one more release, so the previous release
// can still read it. Only the version name differs.
//
// Third, a CustomResourceDefinition is stored as `v1beta1`, which is smaller because settings shared by all of the
// resource's versions are written once. In `v1`, which kubectl shows and applies, each version has its own copy:
//
//     spec:                                  spec:
//       validation: SCHEMA          -->        versions:
//       versions: [{name: v1}]                 - {name: v1, schema: SCHEMA}
//
// This is the last file of the module.

internal import JSON

extension JSONValue {
    /// The object as Kubernetes 1.34 serves it.
    var inServedVersion: JSONValue {
        let version = self["apiVersion"]?.string ?? ""
        switch (version, self["kind"]?.string) {
        case ("resource.k8s.io/v1beta2", "DeviceClass"), ("resource.k8s.io/v1beta2", "ResourceClaim"),
            ("resource.k8s.io/v1beta2", "ResourceClaimTemplate"), ("resource.k8s.io/v1beta2", "ResourceSlice"),
            ("storage.k8s.io/v1beta1", "VolumeAttributesClass"), ("networking.k8s.io/v1beta1", "IPAddress"),
            ("networking.k8s.io/v1beta1", "ServiceCIDR"):
            var served = self
            served.set(["apiVersion"], to: .string(version.prefix { $0 != "/" } + "/v1"))
            return served
        case ("apiextensions.k8s.io/v1beta1", "CustomResourceDefinition"): return definitionInV1
        default: return withDefaults
        }
    }

    /// The object with the defaults that the API server fills in on every read.
    private var withDefaults: JSONValue {
        var served = self
        switch (self["apiVersion"]?.string, self["kind"]?.string) {
        case ("batch/v1", "Job") where self["metadata"]?["labels"] == nil:
            served.set(["metadata", "labels"], to: self["spec"]?["template"]?["metadata"]?["labels"])
        case ("v1", "PersistentVolumeClaim") where self["status"]?["phase"] == nil:
            served.set(["status", "phase"], to: .string("Pending"))
        case ("apps/v1", "StatefulSet"):
            let claimType = [Member("apiVersion", .string("v1")), Member("kind", .string("PersistentVolumeClaim"))]
            let claims = self["spec"]?["volumeClaimTemplates"]?.elements?.map {
                JSONValue.object(claimType + ($0.members ?? []))
            }
            served.set(["spec", "volumeClaimTemplates"], to: claims.map(JSONValue.array))
        default: break
        }
        return served
    }

    /// This CustomResourceDefinition, converted from `v1beta1` to `v1`.
    private var definitionInV1: JSONValue {
        guard var spec = self["spec"], let versions = spec["versions"]?.elements else { return self }

        // Move the shared settings into each version that doesn't have its own. We convert them once, up front, so all
        // the copies share their memory.
        let convertedSpec = spec.renaming("validation", to: "schema").withColumnsInV1
        let sharedFields = ["schema", "subresources", "additionalPrinterColumns", "selectableFields"]
        let defaults = sharedFields.map { (name: $0, value: convertedSpec[$0]) }
        let servedVersions = versions.map { stored in
            var version = stored.withColumnsInV1
            for (name, value) in defaults where value != nil && version[name] == nil {
                version.set([name], to: value)
            }
            return version
        }
        spec.set(["versions"], to: .array(servedVersions))

        // Remove the fields that `v1` doesn't have, or omits when they're false.
        for name in sharedFields + ["validation", "version"] { spec.set([name], to: nil) }
        if spec["preserveUnknownFields"] == .bool(false) { spec.set(["preserveUnknownFields"], to: nil) }

        // In `v1`, all conversion settings except the strategy are nested under "webhook".
        if let conversion = spec["conversion"], conversion["webhookClientConfig"] != nil {
            let strategy = conversion["strategy"] ?? .null
            var webhook = conversion.renaming("webhookClientConfig", to: "clientConfig")
            webhook.set(["strategy"], to: nil)
            spec.set(["conversion"], to: .object([Member("strategy", strategy), Member("webhook", webhook)]))
        }

        var served = self
        served.set(["apiVersion"], to: .string("apiextensions.k8s.io/v1"))
        served.set(["spec"], to: spec)
        return served
    }

    /// This spec or version, with its printer columns (the extra columns in `kubectl get`) spelled as in `v1`.
    private var withColumnsInV1: JSONValue {
        guard let columns = self["additionalPrinterColumns"]?.elements else { return self }
        var served = self
        served.set(["additionalPrinterColumns"], to: .array(columns.map { $0.renaming("JSONPath", to: "jsonPath") }))
        return served
    }

    private func renaming(_ old: String, to new: String) -> JSONValue {
        guard let members else { return self }
        return .object(members.map { $0.name == old ? Member(new, $0.value) : $0 })
    }
}
