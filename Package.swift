// swift-tools-version: 6.3
//
// Package.swift: all modules, from the lowest layer to the highest.
//
// The file has three parts: the compiler settings, the modules, and the package that collects them.
//
// A module may only import its declared dependencies, and they must come before it in this file.
// Tests/Modules/ArchitectureTests checks both rules. Tutorials/reference/modules.md says what each module is for.
//
// Everything comes from the toolchain and from C libraries found with pkg-config. No Swift package is fetched.
//
//     swift build               the debug build, for learning and development
//     swift build -c release    the release build, for production and benchmarks
//
// Tutorials/project/building.md compares the two builds, and lists what each compiler flag below saves.

import PackageDescription

// MARK: Settings for every Swift module

var commonSettings: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .strictMemorySafety(),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableExperimentalFeature("Lifetimes"),

    // This Swift 6.3 optimizer pass can free a value that's still in use (Tutorials/project/contributing.md).
    .unsafeFlags(["-Xllvm", "-sil-disable-pass=copy-to-borrow-optimization"]),

    // Debug information is slow to generate. The debug build only has it for the modules that are `debuggable`, and
    // the release build only has the line numbers for a crash report.
    .unsafeFlags(["-Xfrontend", "-gnone"], .when(platforms: [.linux], configuration: .debug)),
    .unsafeFlags(["-Xfrontend", "-gline-tables-only"], .when(platforms: [.linux], configuration: .release)),
]

// A newer compiler may add warnings. They should fail our CI on Linux, but not a user's build.
if Context.environment["CI", default: ""] != "" {
    commonSettings.append(.treatAllWarnings(as: .error, .when(platforms: [.linux])))
}

// The debug build is much quicker if it compiles whole modules instead of single files. Despite its name, the first
// flag doesn't turn on the optimizer. This only works with SwiftPM's native build system, and not with Swift Build,
// which is the default from Swift 6.4 on. A manifest can't see which one is in use, so Swift 6.3 has to be told.
#if !compiler(>=6.4)
    if Context.environment["USE_SWIFT_BUILD"] != "1" {
        let flags = [
            "-whole-module-optimization", "-num-threads", "2", "-disable-batch-mode", "-no-emit-module-separately-wmo",
        ]
        commonSettings.append(.unsafeFlags(flags, .when(platforms: [.linux], configuration: .debug)))
    }
#endif

// MARK: Settings that a module can add

/// For the core, which readers step through in a debugger. The debug build describes its variables and types.
let debuggable = SwiftSetting.unsafeFlags(["-Xfrontend", "-g"], .when(configuration: .debug))

/// For code that parses megabytes of text, and would be too slow in the debug build.
let alwaysOptimized = SwiftSetting.unsafeFlags(["-O"], .when(platforms: [.linux], configuration: .debug))

/// The same, but without a specialized copy of each generic function for each type. `Trace` has over 70 types of event,
/// and those copies would take most of its compile time.
let partlyOptimized = SwiftSetting.unsafeFlags(
    ["-O", "-Xllvm", "-sil-disable-pass=generic-specializer"], .when(platforms: [.linux], configuration: .debug))

/// For code that only runs for milliseconds, where optimizing would just slow down the release build.
let neverOptimized = SwiftSetting.unsafeFlags(["-Onone"], .when(configuration: .release))

/// For classes on the request and tracing paths. Swift's runtime checks for overlapping property accesses would make a
/// request up to 50% slower, so only the debug build keeps them.
let uncheckedExclusivity = SwiftSetting.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))

/// Most of a rebuild after a small edit is spent linking the binaries, and the toolchain's own linker is quicker.
let quickLinker = LinkerSetting.unsafeFlags(["-use-ld=lld"], .when(platforms: [.linux], configuration: .debug))

// MARK: Kinds of module

/// Every module is named after its directory.
func name(of path: String) -> String {
    String(path.split(separator: "/").last!)
}

@MainActor func module(
    _ path: String, dependencies: [Target.Dependency] = [], exclude: [String] = [], settings: [SwiftSetting] = []
) -> Target {
    .target(
        name: name(of: path), dependencies: dependencies, path: path, exclude: exclude,
        swiftSettings: commonSettings + settings)
}

@MainActor func executable(
    _ path: String, dependencies: [Target.Dependency], settings: [SwiftSetting] = [],
    linkerSettings: [LinkerSetting] = [quickLinker]
) -> Target {
    .executableTarget(
        name: name(of: path), dependencies: dependencies, path: path, swiftSettings: commonSettings + settings,
        linkerSettings: linkerSettings)
}

/// Most tests just call the code under test, so they aren't worth optimizing. The others pass their own `settings`.
@MainActor func testSuite(
    _ path: String, dependencies: [Target.Dependency], exclude: [String] = [],
    settings: [SwiftSetting] = [neverOptimized]
) -> Target {
    .testTarget(
        name: name(of: path), dependencies: dependencies, path: path, exclude: exclude,
        swiftSettings: commonSettings + settings)
}

/// Our own C code.
func cModule(_ path: String, settings: [CSetting] = []) -> Target {
    .target(name: name(of: path), path: path, cSettings: settings)
}

/// A C library that's installed on the system. If it's missing, SwiftPM suggests the package for apt, yum or Homebrew.
func systemLibrary(_ path: String, pkgConfig: String, apt: String, yum: String, brew: String? = nil) -> Target {
    var providers: [SystemPackageProvider] = [.apt([apt]), .yum([yum])]
    if let brew { providers.append(.brew([brew])) }
    return .systemLibrary(name: name(of: path), path: path, pkgConfig: pkgConfig, providers: providers)
}

// MARK: The pure layers: no clock, randomness, thread or I/O

let pureLayers: [Target] = [
    cModule("Sources/Base/CChecksum"),
    module("Sources/Base/Bytes", dependencies: ["CChecksum"], settings: [alwaysOptimized]),
    module("Sources/Base/Work"),
    module("Sources/Base/Containers", dependencies: ["Bytes", "Work"], settings: [alwaysOptimized]),
    module("Sources/Base/Identifiers"),
    module("Sources/Base/ProjectVersion", settings: [neverOptimized]),
    module("Sources/Base/JSON", dependencies: ["Bytes"], settings: [alwaysOptimized]),
    module("Sources/Base/GoText", dependencies: ["Bytes", "JSON"]),
    module("Sources/Base/RandomGenerator", dependencies: ["Bytes"]),
    module("Sources/Base/Disk", dependencies: ["Bytes"]),
    module(
        "Sources/Base/Trace", dependencies: ["Bytes", "Identifiers", "JSON"],
        exclude: ["Protos", "Generated/Events.md"], settings: [partlyOptimized, uncheckedExclusivity]),

    module("Sources/Wire/Protobuf", dependencies: ["Bytes", "Identifiers"], exclude: ["Protos"]),
    module("Sources/Wire/RaftMessages", dependencies: ["Bytes", "Identifiers", "Protobuf"], exclude: ["Protos"]),
    module("Sources/Wire/EtcdAPI", dependencies: ["Bytes", "Identifiers", "JSON", "Protobuf"], exclude: ["Protos"]),
    module(
        "Sources/Wire/Kubernetes",
        dependencies: ["Bytes", "EtcdAPI", "GoText", "Identifiers", "JSON", "Protobuf", "Trace"],
        exclude: ["list-types"]),

    module(
        "Sources/Consensus/Raft",
        dependencies: ["Bytes", "Containers", "Identifiers", "Protobuf", "RaftMessages", "RandomGenerator", "Trace"],
        settings: [debuggable]),

    module("Sources/Storage/BoltFile", dependencies: ["Bytes", "Containers", "Work"], settings: [debuggable]),
    module(
        "Sources/Storage/Backend",
        dependencies: ["BoltFile", "Bytes", "Containers", "Identifiers", "JSON", "RaftMessages", "Work"],
        settings: [debuggable]),
    module(
        "Sources/Storage/WriteAheadLog",
        dependencies: ["Bytes", "Disk", "Identifiers", "Protobuf", "RaftMessages", "Work"], settings: [debuggable]),
    module(
        "Sources/Storage/MemberStorage",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Disk", "Identifiers", "Protobuf", "Raft", "RaftMessages", "WriteAheadLog",
        ], settings: [debuggable]),

    module(
        "Sources/StateMachine/MVCC",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Containers", "EtcdAPI", "Identifiers", "Protobuf", "Trace", "Work",
        ], settings: [debuggable]),
    module(
        "Sources/StateMachine/Watch",
        dependencies: [
            "Backend", "Bytes", "Containers", "EtcdAPI", "Identifiers", "MVCC", "Protobuf", "Trace", "Work",
        ], settings: [debuggable]),
    module(
        "Sources/StateMachine/Membership",
        dependencies: ["Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "JSON", "Protobuf", "RaftMessages"],
        settings: [debuggable]),
    module(
        "Sources/StateMachine/Auth",
        dependencies: ["Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "Protobuf", "Trace", "Work"],
        settings: [debuggable]),
    module(
        "Sources/StateMachine/Apply",
        dependencies: [
            "Auth", "Backend", "BoltFile", "Bytes", "Containers", "EtcdAPI", "Identifiers", "MVCC", "Membership",
            "Protobuf", "RaftMessages", "Trace", "Work",
        ], settings: [debuggable]),

    module(
        "Sources/Member",
        dependencies: [
            "Apply", "Auth", "Backend", "BoltFile", "Bytes", "Containers", "EtcdAPI", "Identifiers", "MVCC",
            "Membership", "Protobuf", "Raft", "RaftMessages", "Trace", "Watch", "Work",
        ], settings: [debuggable]),

    module(
        "Sources/Simulation/Simulator",
        dependencies: [
            "Apply", "Backend", "BoltFile", "Bytes", "Containers", "Disk", "EtcdAPI", "Identifiers", "MVCC", "Member",
            "MemberStorage", "Membership", "Protobuf", "Raft", "RaftMessages", "RandomGenerator", "Trace", "Watch",
            "Work", "WriteAheadLog",
        ], settings: [debuggable]),
    module(
        "Sources/Simulation/StudentRaft",
        dependencies: ["Bytes", "Identifiers", "JSON", "Raft", "RandomGenerator", "Simulator", "Trace"]),
    module(
        "Sources/Simulation/MemoryShell",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Containers", "Identifiers", "Member", "Membership", "Raft", "RaftMessages",
            "Trace",
        ]),
    module(
        "Sources/Simulation/Disasters",
        dependencies: [
            "Apply", "Backend", "Bytes", "EtcdAPI", "Identifiers", "Member", "Membership", "MemoryShell", "Protobuf",
            "Raft", "RaftMessages", "RandomGenerator", "Simulator", "Trace", "Watch",
        ]),

    module(
        "Sources/Recovery/SnapshotRestore",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Disk", "GoText", "Identifiers", "MVCC", "MemberStorage", "Membership",
            "Raft", "RaftMessages",
        ]),
    module(
        "Sources/Recovery/Salvage",
        dependencies: [
            "Apply", "Auth", "Backend", "BoltFile", "Bytes", "Disk", "EtcdAPI", "GoText", "Identifiers", "MVCC",
            "MemberStorage", "Membership", "Protobuf", "Raft", "RaftMessages", "Trace", "WriteAheadLog",
        ]),
]

// MARK: The shell: the layers that connect the pure ones to the operating system

let shell: [Target] = [
    module("Sources/System/SystemLibc"),
    cModule("Sources/System/CFiles"),
    systemLibrary(
        "Sources/System/COpenSSL", pkgConfig: "openssl", apt: "libssl-dev", yum: "openssl-devel", brew: "openssl@3"),
    systemLibrary("Sources/System/CZlib", pkgConfig: "zlib", apt: "zlib1g-dev", yum: "zlib-devel"),
    systemLibrary(
        "Sources/System/CYAML", pkgConfig: "yaml-0.1", apt: "libyaml-dev", yum: "libyaml-devel", brew: "libyaml"),
    systemLibrary(
        "Sources/System/CBcrypt", pkgConfig: "libxcrypt",
        apt: "libcrypt-dev", yum: "libxcrypt-devel", brew: "libxcrypt"),
    systemLibrary("Sources/System/CUV", pkgConfig: "libuv", apt: "libuv1-dev", yum: "libuv-devel", brew: "libuv"),
    .systemLibrary(name: "CResolver", path: "Sources/System/CResolver"),
    systemLibrary(
        "Sources/System/CNGHTTP2", pkgConfig: "libnghttp2",
        apt: "libnghttp2-dev", yum: "libnghttp2-devel", brew: "libnghttp2"),
    systemLibrary(
        "Sources/System/CAES", pkgConfig: "libcrypto", apt: "libssl-dev", yum: "openssl-devel", brew: "openssl@3"),
    module(
        "Sources/System/Files", dependencies: ["Bytes", "CFiles", "Disk", "SystemLibc"],
        settings: [uncheckedExclusivity]),
    module("Sources/System/Faults", dependencies: ["Files", "Identifiers"], settings: [uncheckedExclusivity]),
    module("Sources/System/TLS", dependencies: ["Bytes", "COpenSSL", "SystemLibc"], settings: [uncheckedExclusivity]),
    module("Sources/System/GzipCoding", dependencies: ["Bytes", "CZlib"]),
    module("Sources/System/YAML", dependencies: ["Bytes", "CYAML"]),
    module("Sources/System/Bcrypt", dependencies: ["Bytes", "CBcrypt"]),
    module("Sources/System/AES", dependencies: ["Bytes", "CAES"]),
    module(
        "Sources/System/EventLoop",
        dependencies: ["Bytes", "CResolver", "CUV", "Containers", "Disk", "Files", "SystemLibc", "Work"],
        settings: [uncheckedExclusivity]),
    module("Sources/System/HTTP2Session", dependencies: ["Bytes", "CNGHTTP2"], settings: [uncheckedExclusivity]),
    module(
        "Sources/System/TraceFiles", dependencies: ["Bytes", "Disk", "Files", "Identifiers", "SystemLibc", "Trace"],
        settings: [uncheckedExclusivity]),

    module(
        "Sources/Net/HTTP", dependencies: ["Bytes", "Containers", "EventLoop", "HTTP2Session", "TLS", "Work"],
        settings: [uncheckedExclusivity]),
    module(
        "Sources/Net/GRPC",
        dependencies: ["Bytes", "EventLoop", "GzipCoding", "HTTP", "HTTP2Session", "Protobuf", "TLS", "Work"],
        settings: [uncheckedExclusivity]),
    module(
        "Sources/Net/Peers",
        dependencies: [
            "Bytes", "EventLoop", "Faults", "HTTP", "HTTP2Session", "Identifiers", "Protobuf", "RaftMessages", "TLS",
            "Trace", "Work",
        ], settings: [uncheckedExclusivity]),
    module(
        "Sources/Net/OpenTelemetry",
        dependencies: ["Bytes", "EventLoop", "Files", "GRPC", "HTTP2Session", "Identifiers", "Protobuf", "Trace"],
        settings: [uncheckedExclusivity]),

    module(
        "Sources/Client/EtcdCaller",
        dependencies: [
            "Bytes", "EtcdAPI", "EventLoop", "GRPC", "HTTP", "HTTP2Session", "Identifiers", "Protobuf", "TLS",
        ]),
    module(
        "Sources/Client/EtcdClient",
        dependencies: [
            "Bytes", "EtcdAPI", "EtcdCaller", "EventLoop", "Files", "GRPC", "Identifiers", "Protobuf", "TLS",
        ]),

    module(
        "Sources/Server/StorageThreads",
        dependencies: ["BoltFile", "Disk", "Faults", "Files", "Identifiers", "MemberStorage", "RaftMessages"]),
    module(
        "Sources/Server/ServerSettings",
        dependencies: [
            "Bcrypt", "Bytes", "Disk", "EventLoop", "Files", "GoText", "JSON", "Membership", "WriteAheadLog", "YAML",
        ], settings: [neverOptimized]),
    module(
        "Sources/Server/EtcdServer",
        dependencies: [
            "Apply", "Backend", "Bcrypt", "BoltFile", "Bytes", "Containers", "Disk", "EtcdAPI", "EtcdCaller",
            "EventLoop", "Faults", "Files", "GRPC", "GoText", "GzipCoding", "HTTP", "HTTP2Session", "Identifiers",
            "JSON", "MVCC", "Member", "MemberStorage", "Membership", "OpenTelemetry", "Peers", "ProjectVersion",
            "Protobuf", "Raft", "RaftMessages", "ServerSettings", "StorageThreads", "TLS", "Trace", "TraceFiles",
            "Watch", "Work",
        ], settings: [uncheckedExclusivity]),

    module(
        "Sources/Commands/CommandTree",
        dependencies: [
            "Bytes", "EtcdAPI", "EtcdCaller", "Files", "GRPC", "GoText", "HTTP", "JSON", "ProjectVersion", "Protobuf",
            "TLS",
        ], settings: [neverOptimized]),
    module(
        "Sources/Commands/OfflineData",
        dependencies: [
            "Apply", "Backend", "Bcrypt", "BoltFile", "Bytes", "CommandTree", "Disk", "EtcdAPI", "Files", "GoText",
            "Identifiers", "Kubernetes", "MVCC", "Member", "MemberStorage", "Membership", "Protobuf", "Raft",
            "RaftMessages", "Salvage", "SnapshotRestore", "TLS", "Trace", "Work", "WriteAheadLog",
        ], settings: [neverOptimized]),

    module(
        "Sources/Compatibility/V2API", dependencies: ["Bytes", "EtcdAPI", "GoText", "Identifiers", "JSON", "Trace"]),
    module(
        "Sources/Compatibility/V2Server",
        dependencies: [
            "Bytes", "Containers", "EtcdAPI", "EtcdServer", "EventLoop", "Files", "GRPC", "HTTP", "HTTP2Session",
            "Identifiers", "MVCC", "Member", "Membership", "Peers", "Protobuf", "ServerSettings", "V2API", "Watch",
        ]),
    module(
        "Sources/Compatibility/GRPCProxy",
        dependencies: [
            "Bytes", "CommandTree", "Containers", "Disk", "EtcdAPI", "EtcdCaller", "EtcdServer", "EventLoop", "Files",
            "GRPC", "HTTP", "HTTP2Session", "Identifiers", "JSON", "Protobuf", "TLS", "Work",
        ]),
    module(
        "Sources/Compatibility/V2Commands",
        dependencies: [
            "Backend", "Bytes", "CommandTree", "Disk", "EtcdAPI", "EtcdCaller", "EventLoop", "Files", "GoText", "HTTP",
            "HTTP2Session", "Identifiers", "JSON", "Member", "MemberStorage", "Membership", "OfflineData", "Protobuf",
            "Raft", "RaftMessages", "TLS", "V2API", "WriteAheadLog",
        ], settings: [neverOptimized]),
    module(
        "Sources/Compatibility/TCPProxy",
        dependencies: [
            "Bytes", "CommandTree", "EtcdAPI", "EtcdCaller", "EtcdServer", "EventLoop", "Files", "HTTP",
            "ServerSettings", "TLS",
        ]),
]

let visualizer: [Target] = [
    systemLibrary(
        "Visualizer/System/CGraphviz", pkgConfig: "libgvc",
        apt: "libgraphviz-dev", yum: "graphviz-devel", brew: "graphviz"),
    module("Visualizer/System/Graphviz", dependencies: ["Bytes", "CGraphviz"], settings: [neverOptimized]),
    cModule("Visualizer/System/CEmbeddedFiles"),
    module("Visualizer/System/EmbeddedFiles", dependencies: ["CEmbeddedFiles"], settings: [neverOptimized]),
    module(
        "Visualizer/History", dependencies: ["Bytes", "Disk", "EtcdAPI", "Identifiers", "Trace"],
        exclude: ["TLAExport"]),
    module(
        "Visualizer/History/TLAExport", dependencies: ["Bytes", "History", "Identifiers", "JSON", "Trace"],
        settings: [neverOptimized]),
    module(
        "Visualizer/Drawing",
        dependencies: ["Bytes", "EmbeddedFiles", "History", "Identifiers", "JSON", "ProjectVersion", "Trace"],
        exclude: ["Code/ServerCode.md", "StorageMap"]),
    module(
        "Visualizer/Drawing/StorageMap",
        dependencies: [
            "BoltFile", "Bytes", "Disk", "Drawing", "EtcdAPI", "GoText", "Identifiers", "MVCC", "Protobuf",
            "RaftMessages", "WriteAheadLog",
        ]),
    module(
        "Visualizer/Commands",
        dependencies: ["Bytes", "Drawing", "EtcdAPI", "GoText", "History", "Identifiers", "Protobuf", "Trace"],
        settings: [neverOptimized]),
    module(
        "Visualizer/Page/Replay",
        dependencies: ["Bytes", "Drawing", "EmbeddedFiles", "History", "Identifiers", "JSON", "Trace"]),
    module(
        "Visualizer/Page/Sandbox",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Commands", "Disasters", "Disk", "Drawing", "EtcdAPI", "GoText", "History",
            "Identifiers", "JSON", "MVCC", "Member", "MemberStorage", "Membership", "Protobuf", "Raft", "RaftMessages",
            "RandomGenerator", "Replay", "Simulator", "SnapshotRestore", "StorageMap", "Trace", "Watch",
        ], settings: [neverOptimized]),
    module(
        "Visualizer/Incidents/KnownMessages", dependencies: ["Bytes", "EmbeddedFiles"], exclude: ["Messages.txt"],
        settings: [neverOptimized]),
    module(
        "Visualizer/Incidents/Evidence",
        dependencies: [
            "Apply", "Backend", "BoltFile", "Bytes", "CommandTree", "Disk", "EtcdAPI", "EtcdCaller", "Files", "GRPC",
            "GoText", "GzipCoding", "HTTP", "History", "Identifiers", "JSON", "KnownMessages", "MVCC", "MemberStorage",
            "Membership", "OfflineData", "Protobuf", "RaftMessages", "Salvage", "TLS", "Trace", "WriteAheadLog",
        ]),
    module(
        "Visualizer/Incidents/Diagnosis",
        dependencies: ["Drawing", "Evidence", "GoText", "History", "Identifiers", "KnownMessages", "Trace"],
        settings: [neverOptimized]),
    module(
        "Visualizer/KubernetesStory",
        dependencies: [
            "Backend", "Bytes", "CommandTree", "Commands", "Disk", "Drawing", "EmbeddedFiles", "EtcdAPI", "EtcdCaller",
            "Files", "GRPC", "History", "Identifiers", "JSON", "Kubernetes", "MVCC", "OfflineData", "Protobuf",
            "Replay", "Trace",
        ], exclude: ["Files"], settings: [neverOptimized]),
    executable(
        "Visualizer/Tools/visualizer",
        dependencies: [
            "Bytes", "CommandTree", "Commands", "Diagnosis", "Disasters", "Disk", "Drawing", "EtcdCaller", "Evidence",
            "Files", "Graphviz", "History", "Identifiers", "KnownMessages", "KubernetesStory", "OfflineData",
            "ProjectVersion", "Replay", "Simulator", "StorageMap", "TLAExport", "TLS", "Trace",
        ], settings: [neverOptimized]),
]

let tools: [Target] = [
    executable(
        "Sources/Tools/etcd",
        dependencies: [
            "Bytes", "EtcdServer", "EventLoop", "Files", "GRPCProxy", "ServerSettings", "TCPProxy", "V2Server",
        ], settings: [neverOptimized]),
    executable(
        "Sources/Tools/etcdctl",
        dependencies: [
            "Bytes", "CommandTree", "Disk", "EtcdAPI", "EtcdCaller", "EventLoop", "Files", "GRPC", "GoText", "HTTP",
            "Identifiers", "JSON", "Kubernetes", "Membership", "OfflineData", "Protobuf", "TLS", "V2Commands",
        ], settings: [neverOptimized]),
    executable(
        "Sources/Tools/etcdutl",
        dependencies: [
            "AES", "Bytes", "CommandTree", "Disk", "EtcdAPI", "EtcdCaller", "Files", "GRPC", "GoText", "Identifiers",
            "Kubernetes", "OfflineData", "Protobuf", "V2Commands", "YAML",
        ], settings: [neverOptimized]),
    executable(
        "Sources/Tools/examiner",
        dependencies: ["Bytes", "CommandTree", "Disk", "Files", "JSON", "ProjectVersion", "StudentRaft"],
        settings: [neverOptimized]),
    executable(
        "Sources/Tools/playground",
        dependencies: [
            "Bytes", "CommandTree", "Commands", "Disk", "Drawing", "EtcdAPI", "EtcdCaller", "EventLoop", "Files",
            "GRPC", "GoText", "Graphviz", "HTTP", "HTTP2Session", "History", "Identifiers", "JSON", "KubernetesStory",
            "ProjectVersion", "Protobuf", "Replay", "TLS", "Trace", "TraceFiles", "etcd", "etcdctl", "etcdutl",
        ], settings: [neverOptimized]),
    executable(
        "Sources/Tools/MessageGenerator", dependencies: ["Bytes", "Disk", "Files", "Protobuf"],
        settings: [neverOptimized]),
]

// MARK: Tests

// Unlike the modules above, a test may also import whatever its dependencies depend on, so it only lists the topmost.

let tests: [Target] = [
    module("Tests/Modules/TestSupport"),
    module("Tests/Modules/ServerProcess", dependencies: ["EventLoop", "TestSupport"]),
    module("Tests/Modules/Net/RawClient", dependencies: ["EventLoop"]),
    testSuite("Tests/Modules/Base/BytesTests", dependencies: ["RandomGenerator"]),
    testSuite("Tests/Modules/Base/ContainersTests", dependencies: ["Containers", "RandomGenerator"]),
    testSuite("Tests/Modules/Base/IdentifiersTests", dependencies: ["Identifiers"]),
    testSuite("Tests/Modules/Base/JSONTests", dependencies: ["JSON", "TestSupport"]),
    testSuite("Tests/Modules/Base/GoTextTests", dependencies: ["GoText"]),
    testSuite("Tests/Modules/Base/RandomGeneratorTests", dependencies: ["RandomGenerator"]),
    testSuite("Tests/Modules/Base/TraceTests", dependencies: ["RandomGenerator", "TestSupport", "Trace"]),
    testSuite("Tests/Modules/Wire/ProtobufTests", dependencies: ["RaftMessages", "TestSupport"]),
    testSuite(
        "Tests/Modules/Wire/RaftMessagesTests", dependencies: ["RaftMessages", "RandomGenerator", "TestSupport"],
        exclude: ["Golden"]),
    testSuite(
        "Tests/Modules/Wire/EtcdAPITests", dependencies: ["EtcdAPI", "RandomGenerator", "ServerProcess"],
        exclude: ["Golden"]),
    testSuite("Tests/Modules/Consensus/RaftTests", dependencies: ["Raft", "TestSupport"], exclude: ["Scripts"]),
    testSuite("Tests/Modules/Storage/BoltFileTests", dependencies: ["Simulator", "TestSupport"]),
    testSuite("Tests/Modules/Storage/BackendTests", dependencies: ["Backend", "RandomGenerator", "ServerProcess"]),
    testSuite(
        "Tests/Modules/Storage/WriteAheadLogTests", dependencies: ["Files", "Simulator", "TestSupport"],
        exclude: ["Golden"]),
    testSuite(
        "Tests/Modules/StateMachine/MVCCTests", dependencies: ["MVCC", "RandomGenerator", "ServerProcess"],
        exclude: ["Golden"]),
    testSuite("Tests/Modules/StateMachine/WatchTests", dependencies: ["RandomGenerator", "TestSupport", "Watch"]),
    testSuite("Tests/Modules/StateMachine/MembershipTests", dependencies: ["Membership", "TLS"], exclude: ["Golden"]),
    testSuite("Tests/Modules/StateMachine/AuthTests", dependencies: ["Auth"]),
    testSuite("Tests/Modules/StateMachine/StateMachineTests", dependencies: ["Apply", "TestSupport"]),
    testSuite("Tests/Modules/Recovery/SalvageTests", dependencies: ["Salvage", "Simulator", "TestSupport"]),
    testSuite("Tests/Modules/Member/MemberTests", dependencies: ["MemoryShell", "TestSupport"]),
    testSuite(
        "Tests/Modules/Simulation/SimulationTests", dependencies: ["Drawing", "Simulator", "TestSupport"],
        exclude: ["Scenarios"]),
    testSuite("Tests/Modules/System/FilesTests", dependencies: ["Files", "Simulator", "TestSupport"]),
    testSuite("Tests/Modules/System/TLSTests", dependencies: ["TLS", "TestSupport"]),
    testSuite("Tests/Modules/System/GzipCodingTests", dependencies: ["GzipCoding", "TestSupport"]),
    testSuite("Tests/Modules/System/YAMLTests", dependencies: ["RandomGenerator", "YAML"]),
    testSuite("Tests/Modules/System/BcryptTests", dependencies: ["Bcrypt"]),
    testSuite("Tests/Modules/System/EventLoopTests", dependencies: ["ServerProcess"]),
    testSuite("Tests/Modules/System/HTTP2SessionTests", dependencies: ["HTTP2Session", "RandomGenerator"]),
    testSuite("Tests/Modules/System/TraceFilesTests", dependencies: ["Simulator", "TestSupport", "TraceFiles"]),
    testSuite("Tests/Modules/Net/HTTPTests", dependencies: ["HTTP", "RawClient", "ServerProcess"]),
    testSuite("Tests/Modules/Net/GRPCTests", dependencies: ["GRPC", "RawClient", "ServerProcess"]),
    testSuite(
        "Tests/Modules/Net/PeersTests",
        dependencies: ["GzipCoding", "Peers", "RandomGenerator", "RawClient", "ServerProcess"], exclude: ["Golden"]),
    testSuite("Tests/Modules/Client/EtcdCallerTests", dependencies: ["EtcdCaller", "RawClient", "ServerProcess"]),
    testSuite(
        "Tests/Modules/Server/StorageThreadsTests", dependencies: ["ServerProcess", "Simulator", "StorageThreads"],
        exclude: ["Golden"]),
    testSuite("Tests/Modules/Server/EtcdServerTests", dependencies: ["EtcdServer", "RawClient", "ServerProcess"]),
    testSuite("Tests/Modules/Commands/CommandTreeTests", dependencies: ["CommandTree"]),
    testSuite(
        "Tests/Modules/Commands/OfflineDataTests", dependencies: ["OfflineData", "Simulator", "TestSupport"],
        exclude: ["Golden"]),
    testSuite("Tests/Modules/Visualizer/GraphvizTests", dependencies: ["Graphviz"]),
    testSuite(
        "Tests/Modules/Visualizer/HistoryTests", dependencies: ["Files", "Simulator", "TLAExport", "TestSupport"]),
    testSuite(
        "Tests/Modules/Visualizer/DrawingTests", dependencies: ["Drawing", "Graphviz", "Simulator", "TestSupport"],
        exclude: ["Golden"], settings: []),
    testSuite("Tests/Modules/Visualizer/SandboxTests", dependencies: ["Sandbox", "TestSupport"]),
    testSuite("Tests/Modules/Tools/MessageGeneratorTests", dependencies: ["TestSupport"]),
    testSuite("Tests/Modules/Visualizer/visualizerTests", dependencies: ["Drawing", "Simulator", "TestSupport"]),
    testSuite("Tests/Modules/Benchmarks/LogBenchmarks", dependencies: ["StorageThreads", "TestSupport"], settings: []),
    testSuite("Tests/Modules/Benchmarks/StoreBenchmarks", dependencies: ["MVCC", "TestSupport"], settings: []),
]

/// The linker redirects these functions to the simulated kernel. It can't redirect calls inside a shared library, so
/// `whole-server` has its own copy of the Swift runtime.
let simulatedFunctions = [
    "swift_allocObject", "swift_stdlib_random", "RAND_bytes", "uv_queue_work", "uv_signal_start", "etcd_threshold",
]

/// Our linter, and the binaries that the tests in Tests/Processes run. They need Linux.
let testPrograms: [Target] = [
    testSuite("Tests/Modules/ArchitectureTests", dependencies: ["TestSupport"], settings: [alwaysOptimized]),
    cModule("Tests/Processes/Benchmarks/AllocationCounter"),
    cModule("Tests/Processes/WholeServer/SystemCalls", settings: [.unsafeFlags(["-fno-builtin"])]),
    module(
        "Tests/Processes/WholeServer/SimulatedKernel", dependencies: ["EventLoop", "Simulator", "SystemCalls"],
        settings: [uncheckedExclusivity]),
    executable(
        "Tests/Processes/WholeServer/whole-server", dependencies: ["GRPCProxy", "SimulatedKernel", "V2Server"],
        linkerSettings: [
            .unsafeFlags(["-static-stdlib"] + simulatedFunctions.flatMap { ["-Xlinker", "--wrap=\($0)"] })
        ]),
    executable("Tests/Processes/Net/netserver", dependencies: ["CommandTree"], settings: [neverOptimized]),
    executable("Tests/Processes/Tutorials/own-student", dependencies: ["Files", "Raft"]),
    executable("Tests/Modules/Server/crashwriter", dependencies: ["StorageThreads"]),
    executable(
        "Tests/Processes/Benchmarks/MessageBenchmarks", dependencies: ["AllocationCounter", "EtcdAPI", "RaftMessages"]),
    .systemLibrary(name: "CLibFuzzer", path: "Tests/Processes/Fuzzing/CLibFuzzer"),
    executable(
        "Tests/Processes/Fuzzing/fuzz", dependencies: ["Bcrypt", "CLibFuzzer", "GRPC", "Peers", "Simulator", "YAML"]),
]

// MARK: The package

let layers = [pureLayers, shell, visualizer, tools, tests]
var targets = layers.flatMap { $0 }

// Only contributors need these, so users shouldn't have to wait for them to compile. Tests/run.sh sets the variable.
if Context.environment["ETCD_TEST_PROGRAMS"] != nil {
    targets += testPrograms
}

// SwiftPM compiles a module again only if a direct dependency has changed. But compiled code also embeds the sizes of
// structs from transitive dependencies, and would go stale when those change. So we make every transitive dependency a
// direct one. The module still isn't allowed to import it.
var allDependencies: [String: Set<String>] = [:]
for target in targets {
    var direct: Set<String> = []
    for case .byNameItem(let name, _) in target.dependencies {
        direct.insert(name)
    }
    let all = direct.union(direct.flatMap { allDependencies[$0, default: []] })
    allDependencies[target.name] = all
    target.dependencies += all.subtracting(direct).sorted().map { .target(name: $0) }
}

/// A library for other packages. It lists all of its modules, or a package that uses it couldn't rename them with
/// module aliases to resolve a name clash.
@MainActor func library(_ name: String) -> Product {
    let modules = targets.filter { $0.type != .system && allDependencies[name, default: []].contains($0.name) }
    return .library(name: name, targets: [name] + modules.map(\.name))
}

let package = Package(
    name: "etcd",
    // Swift's `InlineArray`, and the `span` of an array, need macOS 26.
    platforms: [.macOS(.v26)],
    products: [library("EtcdClient"), library("Raft")],
    targets: targets
)
