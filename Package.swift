// swift-tools-version: 6.3
//
// Package.swift: the modules, and what each of them may import.
//
// A module imports only what its row names, so a reader can understand one module at a time. Tests/Architecture checks
// that the rows agree with the table in Tutorials/modules.md. Every module except those in `Base` may import `Bytes`,
// `Containers`, `Identifiers`, `JSON` and `Work`. Everything comes from the toolchain and from Debian's C libraries; no
// Swift package is fetched.

import PackageDescription

/// Tests/Fuzzing/fuzz.sh sets this variable to compile everything with libFuzzer's instrumentation.
let fuzzing: [String] = Context.environment["ETCD_FUZZING"].map { ["-sanitize=\($0)"] } ?? []

/// Tests/run.sh sets this variable to build with a sanitizer. A sanitizer replaces functions of shared libraries, so
/// the programs then use Swift's shared libraries and export their own functions.
let isSanitized = Context.environment["ETCD_TEST_SANITIZE"].map { !$0.isEmpty } ?? false

// Access is at most `package`, except in Bytes, Containers, Identifiers, Protobuf and Work, whose API is `public` and
// `@inlinable`: Swift 6.3 does not inline `package` functions into other modules. Decoding a put took 123 ns that way
// and takes 37 ns now (MessageBenchmarks).

/// The settings of every Swift target.
let strict: [SwiftSetting] =
    [
        .swiftLanguageMode(.v6),
        .strictMemorySafety(),
        .treatAllWarnings(as: .error),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("MemberImportVisibility"),
        // The compiler checks that a Span does not outlive the owner of its bytes.
        .enableExperimentalFeature("Lifetimes"),
    ] + (fuzzing.isEmpty ? [] : [.unsafeFlags(fuzzing)])

/// Added in release builds to the modules that every request passes through. The run-time check for exclusive access to
/// properties costs a tenth of a request there. Debug builds keep it, and all tests run in them too.
let hot: [SwiftSetting] = [
    .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))
]

/// Added in release builds to code that works for milliseconds at a time, such as printing a response.
/// Without the optimizer, it compiles in a fifth of the time.
let unhurried: [SwiftSetting] = [.unsafeFlags(["-Onone"], .when(configuration: .release))]

/// A module in `Sources/<layer>/<name>`. `excluding` lists files that are not Swift.
func module(
    _ name: String, in layer: String, imports: [Target.Dependency] = [], excluding files: [String] = []
) -> Target {
    let shared: [Target.Dependency] = layer == "Base" ? [] : ["Bytes", "Containers", "Identifiers", "Work"]
    let path = layer == "Visualizer" ? "Visualizer/\(name)" : "Sources/\(layer)/\(name)"
    var settings = strict
    if ["System", "Net"].contains(layer) || ["EtcdServer", "Trace"].contains(name) { settings += hot }
    if ["CommandTree", "Diagnosis", "OfflineData", "ServerSettings", "ToolConnection", "V2Commands"].contains(name) {
        settings += unhurried
    }
    return .target(
        name: name, dependencies: shared + imports, path: path, exclude: files, swiftSettings: settings)
}

/// The tests of a module, in `Tests/<layer>/<name>Tests`.
func tests(
    of name: String, in layer: String, imports: [Target.Dependency] = [], excluding files: [String] = []
) -> Target {
    let always = ["Bytes", "Containers", "Identifiers", "RandomGenerator", "Work"]
    let shared = (always.contains(name) ? always : always + [name]).map(Target.Dependency.init(stringLiteral:))
    // The tests of Diagrams examine every pixel of 600 images.
    let speed = name == "Diagrams" ? [] : unhurried
    return .testTarget(
        name: "\(name)Tests", dependencies: shared + imports,
        path: "Tests/\(layer)/\(name)Tests", exclude: files, swiftSettings: strict + speed)
}

/// A program. Release builds link Swift's standard library and the C libraries statically, so it runs on a machine
/// without them. It also starts in a third of the time, because the dynamic linker does not have to look up 6,000
/// functions. For the C libraries, the linker searches the folder `Static` first. Its files name the static version of
/// each library.
func program(
    _ name: String, in path: String, imports: [Target.Dependency], settings: [SwiftSetting] = strict
) -> Target {
    .executableTarget(
        name: name, dependencies: ["Bytes", "Containers", "Identifiers", "Work"] + imports, path: "\(path)/\(name)",
        swiftSettings: settings,
        linkerSettings: [
            .unsafeFlags(
                isSanitized
                    ? ["-Xlinker", "--export-dynamic"]
                    : ["-static-stdlib", "-L\(Context.packageDirectory)/Sources/System/Static"],
                .when(configuration: .release))
        ])
}

let base: [Target] = [
    // Swift has no name for the CRC-32C instruction, so one loop is written in C.
    .target(name: "CChecksum", path: "Sources/Base/CChecksum"),
    module("Bytes", in: "Base", imports: ["CChecksum"]),
    tests(of: "Bytes", in: "Base"),
    module("Containers", in: "Base", imports: ["Bytes"]),
    tests(of: "Containers", in: "Base"),
    module("Work", in: "Base"),
    module("Identifiers", in: "Base"),
    tests(of: "Identifiers", in: "Base"),
    module("JSON", in: "Base", imports: ["Bytes"]),
    tests(of: "JSON", in: "Base"),
    module("GoText", in: "Base", imports: ["Bytes", "JSON"]),
    tests(of: "GoText", in: "Base"),
    module("RandomGenerator", in: "Base", imports: ["Bytes"]),
    tests(of: "RandomGenerator", in: "Base"),
    module("Disk", in: "Base", imports: ["Bytes"]),
    module(
        "Trace", in: "Base", imports: ["Bytes", "Identifiers", "JSON"], excluding: ["Protos", "Generated/Events.md"]),
    tests(of: "Trace", in: "Base", imports: ["JSON"]),
]

let wire: [Target] = [
    module("Protobuf", in: "Wire", excluding: ["Protos"]),
    tests(of: "Protobuf", in: "Wire", imports: ["RaftMessages"]),
    module("RaftMessages", in: "Wire", imports: ["Protobuf"], excluding: ["Protos"]),
    tests(of: "RaftMessages", in: "Wire", imports: ["Protobuf"], excluding: ["Golden"]),
    module("EtcdAPI", in: "Wire", imports: ["JSON", "Protobuf"], excluding: ["Protos"]),
    tests(of: "EtcdAPI", in: "Wire", imports: ["Protobuf", "RawClient"], excluding: ["Golden"]),
    module("V2API", in: "Wire", imports: ["EtcdAPI", "GoText", "JSON", "Protobuf", "Trace"]),
]

let consensus: [Target] = [
    module("Raft", in: "Consensus", imports: ["RaftMessages", "RandomGenerator", "Protobuf", "Trace"]),
    tests(of: "Raft", in: "Consensus", imports: ["RaftMessages", "Trace"], excluding: ["Scripts"]),
]

let storage: [Target] = [
    module("BoltFile", in: "Storage"),
    module("Backend", in: "Storage", imports: ["BoltFile", "JSON", "RaftMessages", "Protobuf"]),
    tests(of: "Backend", in: "Storage", imports: ["BoltFile", "JSON", "RaftMessages", "RawClient", "Protobuf"]),
    tests(of: "BoltFile", in: "Storage", imports: ["Disk", "JSON", "MemberStorage", "Simulation"]),
    module(
        "MemberStorage", in: "Storage",
        imports: ["Backend", "BoltFile", "Disk", "Protobuf", "Raft", "RaftMessages", "WriteAheadLog"]),
    module("WriteAheadLog", in: "Storage", imports: ["Disk", "Protobuf", "RaftMessages"]),
    tests(
        of: "WriteAheadLog", in: "Storage",
        imports: ["Disk", "Files", "Protobuf", "RaftMessages", "Simulation"], excluding: ["Golden"]),
]

let stateMachine: [Target] = [
    module("MVCC", in: "StateMachine", imports: ["Backend", "BoltFile", "EtcdAPI", "Protobuf", "Trace"]),
    tests(
        of: "MVCC", in: "StateMachine",
        imports: ["Backend", "BoltFile", "EtcdAPI", "JSON", "Protobuf", "RaftMessages", "RawClient", "Trace"],
        excluding: ["Golden"]),
    module("Watch", in: "StateMachine", imports: ["Backend", "BoltFile", "EtcdAPI", "MVCC", "Protobuf", "Trace"]),
    tests(of: "Watch", in: "StateMachine", imports: ["Backend", "BoltFile", "EtcdAPI", "MVCC", "Protobuf", "Trace"]),
    module(
        "Membership", in: "StateMachine",
        imports: ["Backend", "BoltFile", "EtcdAPI", "JSON", "Protobuf", "RaftMessages"]),
    tests(
        of: "Membership", in: "StateMachine",
        imports: ["Backend", "BoltFile", "EtcdAPI", "JSON", "Protobuf", "RaftMessages", "TLS"], excluding: ["Golden"]),
    module("Alarms", in: "StateMachine", imports: ["Backend", "BoltFile", "EtcdAPI", "Protobuf", "Trace"]),
    module("Auth", in: "StateMachine", imports: ["Backend", "BoltFile", "EtcdAPI", "Protobuf", "Trace"]),
    tests(of: "Auth", in: "StateMachine", imports: ["Backend", "BoltFile", "EtcdAPI", "Protobuf", "Trace"]),
    module("Leases", in: "StateMachine", imports: ["Backend", "BoltFile", "EtcdAPI", "Protobuf", "Trace"]),
    module(
        "StateMachine", in: "StateMachine",
        imports: [
            "Alarms", "Auth", "Backend", "BoltFile", "EtcdAPI", "Leases", "Membership", "MVCC", "Protobuf",
            "RaftMessages",
            "Trace",
        ]),
    tests(
        of: "StateMachine", in: "StateMachine",
        imports: [
            "Alarms", "Auth", "Backend", "BoltFile", "EtcdAPI", "Leases", "Membership", "MVCC", "Protobuf",
            "RaftMessages",
            "Trace",
        ]),
]

let member: [Target] = [
    module(
        "Member", in: "Member",
        imports: [
            "Alarms", "Auth", "Backend", "BoltFile", "EtcdAPI", "Leases", "Membership", "MVCC", "Protobuf", "Raft",
            "RaftMessages", "StateMachine", "Trace", "Watch",
        ]),
    tests(
        of: "Member", in: "Member",
        imports: [
            "Backend", "BoltFile", "EtcdAPI", "Leases", "Membership", "MemoryShell", "MVCC", "Protobuf", "Raft",
            "RaftMessages", "StateMachine", "Trace", "Watch",
        ]),
]

let simulation: [Target] = [
    module(
        "Simulation", in: "Simulation",
        imports: [
            "Backend", "BoltFile", "Disk", "EtcdAPI", "Member", "MemberStorage", "Membership", "MVCC", "Protobuf",
            "Raft", "RaftMessages", "RandomGenerator", "StateMachine", "Trace", "Watch", "WriteAheadLog",
        ]),
    module("Course", in: "Simulation", imports: ["JSON", "Raft", "RandomGenerator", "Simulation", "Trace"]),
    tests(
        of: "Simulation", in: "Simulation", imports: ["Disk", "Raft", "RaftMessages", "Trace"],
        excluding: ["Scenarios"]),
    module(
        "MemoryShell", in: "Simulation",
        imports: ["Backend", "BoltFile", "Member", "Membership", "Raft", "RaftMessages", "Trace"]),
    module(
        "Disasters", in: "Simulation",
        imports: [
            "Backend", "BoltFile", "EtcdAPI", "Member", "Membership", "MemoryShell", "MVCC", "Protobuf", "Raft",
            "RaftMessages", "RandomGenerator", "Simulation", "StateMachine", "Trace", "Watch",
        ]),
]

/// A C library from Debian: a module map, and a few lines of C for macros that Swift cannot see. `package` is its name
/// for pkg-config, if it is not in the usual folders.
func library(_ name: String, in folder: String = "Sources/System", package: String? = nil, from debian: String)
    -> Target
{
    .systemLibrary(
        name: name, path: "\(folder)/\(name)", pkgConfig: package, providers: [.apt([debian])])
}

let system: [Target] = [
    // Functions of Linux that Swift's C library module lacks.
    .target(name: "CFiles", path: "Sources/System/CFiles"),
    module("Files", in: "System", imports: ["CFiles", "Disk"]),
    tests(of: "Files", in: "System", imports: ["Disk", "Simulation"]),
    module("Faults", in: "System", imports: ["Files"]),
    library("COpenSSL", from: "libssl-dev"),
    module("TLS", in: "System", imports: ["COpenSSL"]),
    tests(of: "TLS", in: "System"),
    library("CZlib", from: "zlib1g-dev"),
    module("Zlib", in: "System", imports: ["CZlib"]),
    tests(of: "Zlib", in: "System"),
    library("CYAML", from: "libyaml-dev"),
    module("YAML", in: "System", imports: ["CYAML"]),
    tests(of: "YAML", in: "System"),
    library("CCrypt", from: "libcrypt-dev"),
    module("Crypt", in: "System", imports: ["CCrypt"]),
    tests(of: "Crypt", in: "System"),
    library("CUV", from: "libuv1-dev"),
    library("CResolver", from: "libc6-dev"),
    module("EventLoop", in: "System", imports: ["CResolver", "CUV"]),
    tests(of: "EventLoop", in: "System", imports: ["Files"]),
    library("CNGHTTP2", from: "libnghttp2-dev"),
    module("HTTP2Session", in: "System", imports: ["CNGHTTP2"]),
    tests(of: "HTTP2Session", in: "System"),
    module("TraceFiles", in: "System", imports: ["Disk", "Files", "Trace"]),
    tests(of: "TraceFiles", in: "System", imports: ["Disk", "Files", "Simulation", "Trace"]),
]

let net: [Target] = [
    module("HTTP", in: "Net", imports: ["EventLoop", "HTTP2Session", "TLS"]),
    // What tests that use the network share: ports, raw bytes over a real socket, a loop that runs until something is
    // true.
    .target(
        name: "RawClient", dependencies: ["Bytes", "EventLoop"], path: "Tests/Net/RawClient", swiftSettings: strict),
    tests(of: "HTTP", in: "Net", imports: ["EventLoop", "HTTP2Session", "RawClient", "TLS"]),
    module("GRPC", in: "Net", imports: ["HTTP", "EventLoop", "HTTP2Session", "TLS", "Zlib", "Protobuf"]),
    tests(of: "GRPC", in: "Net", imports: ["HTTP", "EventLoop", "HTTP2Session", "RawClient", "TLS", "Zlib"]),
    module(
        "Peers", in: "Net",
        imports: ["EventLoop", "Faults", "HTTP", "HTTP2Session", "Protobuf", "RaftMessages", "TLS", "Trace"]),
    tests(
        of: "Peers", in: "Net",
        imports: [
            "Faults", "HTTP", "EventLoop", "HTTP2Session", "Protobuf", "RaftMessages", "RawClient", "TLS", "Trace",
            "Zlib",
        ], excluding: ["Golden"]),
    module(
        "OpenTelemetry", in: "Net",
        imports: ["EventLoop", "Files", "GRPC", "HTTP2Session", "Protobuf", "Trace"]),
    // For comparison, a server in C that makes only the system calls of a request.
    .executableTarget(
        name: "netfloor", path: "Tests/Interop/lib/netfloor", swiftSettings: strict,
        linkerSettings: [.unsafeFlags(["-static-stdlib"], .when(configuration: .release))]),
    program(
        "netserver", in: "Tests/Interop/lib",
        imports: ["GRPC", "HTTP", "EventLoop", "HTTP2Session", "TLS", "EtcdAPI", "OptionReader", "Protobuf"]),
]

let server: [Target] = [
    module(
        "StorageThreads", in: "Server",
        imports: ["BoltFile", "Faults", "Files", "MemberStorage", "Protobuf", "RaftMessages"]),
    // The tests start the program `etcd`, which is in the same folder as they are.
    tests(
        of: "StorageThreads", in: "Server",
        imports: [
            "Backend", "BoltFile", "Disk", "Faults", "Files", "MemberStorage", "Protobuf", "Raft", "RaftMessages",
            "RawClient",
            "Simulation", "WriteAheadLog",
        ], excluding: ["Golden"]),
    module(
        "ServerSettings", in: "Server",
        imports: ["Crypt", "Disk", "EventLoop", "Files", "GoText", "Membership", "YAML"]),
    module(
        "EtcdServer", in: "Server",
        imports: [
            "Backend", "BoltFile", "Crypt", "Disk", "EtcdAPI", "EtcdClient", "EventLoop", "Faults", "Files", "GRPC",
            "GoText", "HTTP", "HTTP2Session", "JSON", "MVCC", "Member", "MemberStorage", "Membership", "OpenTelemetry",
            "Peers", "Protobuf",
            "Raft", "RaftMessages", "ServerSettings", "StorageThreads", "TLS", "Trace", "TraceFiles", "V2API", "Watch",
            "Zlib",
        ]),
    // The tests start the program `etcd`, which is in the same folder as they are.
    tests(
        of: "EtcdServer", in: "Server",
        imports: [
            "BoltFile", "Disk", "EtcdAPI", "EventLoop", "Files", "GRPC", "Member", "Membership", "Protobuf",
            "RawClient", "ServerSettings",
        ]),
    .testTarget(
        name: "LogBenchmarks",
        dependencies: [
            "Bytes", "Disk", "Files", "Identifiers", "MemberStorage", "Raft", "RaftMessages", "StorageThreads",
            "WriteAheadLog",
        ],
        path: "Tests/Benchmarks/LogBenchmarks", swiftSettings: strict),
    // A small program that writes a log and a database until a test kills it. The tests do not depend on it, because
    // they would then be linked with the static standard library too.
    program(
        "crashwriter", in: "Tests/Server",
        imports: [
            "BoltFile", "Disk", "Files", "MemberStorage", "Protobuf", "Raft", "RaftMessages", "StorageThreads",
            "WriteAheadLog",
        ]),
]

let client: [Target] = [
    module(
        "EtcdClient", in: "Client",
        imports: ["EtcdAPI", "EventLoop", "GRPC", "HTTP", "HTTP2Session", "Protobuf", "TLS"]),
    // The tests start the program `etcd`, which is in the same folder as they are.
    tests(
        of: "EtcdClient", in: "Client",
        imports: ["EtcdAPI", "EventLoop", "GRPC", "HTTP", "Protobuf", "RawClient", "TLS"]),
]

let tools: [Target] = [
    program(
        "etcd", in: "Sources/Tools",
        imports: [
            "EtcdAPI", "EtcdClient", "EtcdServer", "EventLoop", "Files", "GRPCProxy", "GoText", "HTTP",
            "ServerSettings", "TLS",
        ]),
    module(
        "GRPCProxy", in: "Tools",
        imports: [
            "CommandTree", "Disk", "EtcdAPI", "EtcdClient", "EtcdServer", "EventLoop", "Files", "GRPC", "HTTP",
            "HTTP2Session", "JSON", "Protobuf", "TLS",
        ]),
    module("OptionReader", in: "Tools"),
    tests(of: "OptionReader", in: "Tools"),
    module("CommandTree", in: "Tools", imports: ["Files", "GoText"]),
    module(
        "ToolConnection", in: "Tools",
        imports: ["CommandTree", "EtcdAPI", "EtcdClient", "Files", "GRPC", "HTTP", "Protobuf", "TLS"]),
    module(
        "V2Commands", in: "Tools",
        imports: [
            "CommandTree", "EtcdAPI", "EtcdClient", "EventLoop", "Files", "GoText", "HTTP", "HTTP2Session", "JSON",
            "Membership", "OfflineData", "TLS",
        ]),
    tests(of: "CommandTree", in: "Tools"),
    module(
        "OfflineData", in: "Tools",
        imports: [
            "Backend", "BoltFile", "CommandTree", "Disk", "EtcdAPI", "Files", "GoText", "JSON", "MVCC", "Member",
            "MemberStorage",
            "Membership", "Protobuf", "Raft", "RaftMessages", "TLS", "V2API", "WriteAheadLog",
        ]),
    tests(of: "OfflineData", in: "Tools", imports: ["CommandTree", "Disk", "Files"], excluding: ["Golden"]),
    program(
        "etcdutl", in: "Sources/Tools",
        imports: [
            "CommandTree", "EtcdAPI", "EtcdClient", "Files", "GRPC", "GoText", "OfflineData", "Protobuf",
            "ToolConnection",
        ]),
    program("examiner", in: "Sources/Tools", imports: ["Course", "Disk", "Files", "OptionReader"]),
    // It starts `etcd`, and suggests commands of `etcdctl`, so building it builds all three.
    program(
        "playground", in: "Sources/Tools",
        imports: [
            "CommandTree", "Diagrams", "Disk", "EtcdAPI", "EtcdClient", "EventLoop", "Files", "GRPC", "Graphviz",
            "HTTP", "JSON", "HTTP2Session", "OptionReader", "Protobuf", "Replay", "TLS", "Trace", "TraceFiles",
            "TraceModel", "etcd",
            "etcdctl",
        ]),
    program(
        "etcdctl", in: "Sources/Tools",
        imports: [
            "CommandTree", "Disk", "EtcdAPI", "EtcdClient", "EventLoop", "Files", "GRPC", "GoText", "HTTP", "JSON",
            "Membership", "OfflineData", "Protobuf", "TLS", "ToolConnection", "V2Commands",
        ], settings: strict + unhurried),
    program(
        "MessageGenerator", in: "Sources/Tools", imports: ["Disk", "Files", "Protobuf"], settings: strict + unhurried),
    .testTarget(name: "MessageGeneratorTests", path: "Tests/Tools/MessageGeneratorTests", swiftSettings: strict),
]

/// Benchmarks. The one that counts allocations is a program of its own, because it replaces `malloc`.
let benchmarks: [Target] = [
    program("own-student", in: "Tests/Simulation", imports: ["Files", "JSON", "Protobuf", "Raft", "RaftMessages"]),
    .target(name: "AllocationCounter", path: "Tests/Benchmarks/AllocationCounter", swiftSettings: strict),
    program(
        "MessageBenchmarks", in: "Tests/Benchmarks",
        imports: ["AllocationCounter", "EtcdAPI", "Protobuf", "RaftMessages"]),
    program(
        "loader", in: "Tests/Benchmarks",
        imports: ["EtcdAPI", "EventLoop", "GRPC", "HTTP2Session", "Protobuf", "RandomGenerator"]),
    .testTarget(
        name: "StoreBenchmarks",
        dependencies: ["Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "MVCC", "Protobuf"],
        path: "Tests/Benchmarks/StoreBenchmarks", swiftSettings: strict),
    // Our B+tree beside LMDB's. The C code runs LMDB's half of the benchmark.
    .target(
        name: "LMDBReference", path: "Tests/Benchmarks/LMDBReference", swiftSettings: strict,
        linkerSettings: [.linkedLibrary("lmdb")]),
    .testTarget(
        name: "TreeBenchmarks",
        dependencies: [
            "BoltFile", "Bytes", "Disk", "Files", "LMDBReference", "MemberStorage", "RandomGenerator", "StorageThreads",
        ],
        path: "Tests/Benchmarks/TreeBenchmarks", swiftSettings: strict),
]

let visualizer: [Target] = [
    library("CGraphviz", in: "Visualizer", package: "libgvc", from: "libgraphviz-dev"),
    module("Graphviz", in: "Visualizer", imports: ["CGraphviz"]),
    tests(of: "Graphviz", in: "Visualizer"),
    module("Diagrams", in: "Visualizer", imports: ["Trace", "TraceModel"]),
    tests(
        of: "Diagrams", in: "Visualizer",
        imports: ["Graphviz", "JSON", "Member", "Raft", "Simulation", "Trace", "TraceModel"],
        excluding: ["Golden"]),
    module("Exports", in: "Visualizer", imports: ["Diagrams", "JSON", "Trace", "TraceModel"]),
    module("TLAExport", in: "Visualizer", imports: ["JSON", "Trace", "TraceModel"]),
    module("Replay", in: "Visualizer", imports: ["Diagrams", "JSON", "ReplayPage", "Trace", "TraceModel"]),
    // Visualizer/Browser/build compiles it for the browser.
    module(
        "Sandbox", in: "Visualizer",
        imports: [
            "Diagrams", "Disasters", "EtcdAPI", "JSON", "Member", "Protobuf", "Raft", "RaftMessages", "Replay",
            "Simulation", "Trace", "TraceModel", "Watch",
        ]),
    .target(
        name: "Catalogue", dependencies: ["Bytes", "Containers", "Identifiers"], path: "Visualizer/Catalogue",
        resources: [.embedInCode("Messages.txt")], swiftSettings: strict),
    module(
        "Evidence", in: "Visualizer",
        imports: [
            "Backend", "BoltFile", "Catalogue", "CommandTree", "Disk", "EtcdAPI", "EtcdClient", "Files", "GRPC",
            "GoText", "HTTP",
            "JSON", "MVCC", "Membership", "OfflineData", "Protobuf", "RaftMessages", "TLS", "Trace", "TraceModel",
            "WriteAheadLog", "Zlib",
        ]),
    module("Diagnosis", in: "Visualizer", imports: ["Catalogue", "Diagrams", "Evidence", "GoText"]),
    // The files of the page become arrays of bytes, so a program stays a single file.
    .target(
        name: "ReplayPage", path: "Visualizer/ReplayPage",
        resources: [
            "Page.html", "Page.css", "Start.js", "Chapter.js", "Viewer.js", "Stage.js", "Elements.js", "Axis.js",
            "MembersView.js", "LogsView.js", "KeysView.js", "RequestView.js", "SentenceView.js", "Controls.js",
            "Search.js", "Address.js", "Live.js", "Overview.js", "Film.js", "Flights.js", "Ring.js", "RingLayout.js",
            "RingMember.js", "Ring.css",
        ].map { .embedInCode($0) }, swiftSettings: strict + unhurried),
    program(
        "visualizer", in: "Visualizer",
        imports: [
            "Catalogue", "Diagnosis", "Diagrams", "Disasters", "Disk", "Evidence", "Exports", "Files", "Graphviz",
            "JSON", "OptionReader", "Replay", "Simulation", "TLAExport", "Trace", "TraceModel",
        ]),
    .testTarget(
        name: "visualizerTests", dependencies: ["Diagrams", "Simulation"], path: "Tests/Visualizer/visualizerTests",
        swiftSettings: strict),
    module("TraceModel", in: "Visualizer", imports: ["Disk", "Files", "JSON", "Trace"]),
    tests(
        of: "TraceModel", in: "Visualizer",
        imports: ["Disk", "Files", "JSON", "Member", "Raft", "RaftMessages", "Simulation", "TLAExport", "Trace"]),
]

/// Tests of the source tree itself.
let whole: [Target] = [
    .testTarget(name: "ArchitectureTests", path: "Tests/Architecture", swiftSettings: strict)
]

/// Complete servers on a simulated kernel; see Tests/WholeServer/whole-server/WholeServer.swift.
let wholeServer: [Target] = {
    let replaced = """
        malloc calloc realloc free aligned_alloc posix_memalign malloc_usable_size swift_allocObject swift_stdlib_random \
        RAND_bytes uv_queue_work uv_signal_start
        """.split(separator: " ")
    let simulator = program(
        "whole-server", in: "Tests/WholeServer",
        imports: [
            "Backend", "Disk", "EtcdAPI", "EtcdClient", "EtcdServer", "EventLoop", "Files", "GRPC", "HTTP",
            "HTTP2Session", "JSON", "MVCC", "Member", "Membership", "OptionReader", "Protobuf", "Raft", "RaftMessages",
            "Leases", "RandomGenerator", "ServerSettings", "SimulatedKernel", "Simulation", "StateMachine", "TLS",
            "WriteAheadLog",
        ])
    simulator.linkerSettings?.append(.unsafeFlags(replaced.flatMap { ["-Xlinker", "--wrap=\($0)"] }))
    return [
        .target(name: "SystemCalls", path: "Tests/WholeServer/SystemCalls", swiftSettings: strict),
        .target(
            name: "SimulatedKernel",
            dependencies: ["Bytes", "Disk", "EventLoop", "RandomGenerator", "Simulation", "SystemCalls"],
            path: "Tests/WholeServer/SimulatedKernel", swiftSettings: strict + hot),
        simulator,
    ]
}()

/// Feeds damaged input to every decoder; see Tests/Fuzzing/Main.swift.
let fuzz: [Target] =
    (fuzzing.isEmpty ? [] : [.systemLibrary(name: "CLibFuzzer", path: "Tests/Fuzzing/CLibFuzzer")]) + [
        .executableTarget(
            name: "fuzz",
            dependencies: [
                "BoltFile", "Bytes", "Crypt", "Disk", "EtcdAPI", "Files", "GRPC", "HTTP", "HTTP2Session", "Identifiers",
                "JSON", "Peers", "Protobuf", "RaftMessages", "RandomGenerator", "Simulation", "StateMachine", "Trace",
                "WriteAheadLog", "YAML", "Zlib",
            ] + (fuzzing.isEmpty ? [] : ["CLibFuzzer"]),
            path: "Tests/Fuzzing", exclude: ["CLibFuzzer", "fuzz.sh", "replay.sh", "floors.txt"],
            swiftSettings: strict + (fuzzing.isEmpty ? [] : [.define("LIBFUZZER")]),
            linkerSettings: [
                .unsafeFlags(
                    fuzzing.isEmpty ? ["-static-stdlib"] : fuzzing + ["-use-ld=lld"], .when(configuration: .release))
            ])
    ]

let package = Package(
    name: "etcd",
    targets: base + wire + consensus + storage + stateMachine + member + simulation + system + net + server + client
        + tools + benchmarks + visualizer + whole + wholeServer + fuzz
)
