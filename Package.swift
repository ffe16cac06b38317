// swift-tools-version: 6.3
//
// Package.swift: all modules, from the lowest layer to the highest.
//
// A module may only import its declared dependencies, and they must come before it in this file.
// Tests/Modules/Architecture checks both rules. Tutorials/reference/modules.md says what each module is for.
//
// Everything comes from the toolchain and from C libraries found with pkg-config. No Swift package is fetched.
//
// There are two build configurations, whose settings are at the end of this file (Tutorials/project/building.md):
//
//     swift build               the debug build, for learning and development
//     swift build -c release    the release build, for production and benchmarks

import PackageDescription

/// Saves compile time by skipping the optimizer even in release builds. For code that only runs for milliseconds.
let unoptimized: [SwiftSetting] = [.unsafeFlags(["-Onone"], .when(configuration: .release))]

// MARK: The pure layers: no clock, randomness, thread or I/O

let base: [Target] = [
    .target(name: "CChecksum", path: "Sources/Base/CChecksum"),
    .target(name: "Bytes", dependencies: ["CChecksum"], path: "Sources/Base/Bytes"),
    .target(name: "Work", path: "Sources/Base/Work"),
    .target(name: "Containers", dependencies: ["Bytes", "Work"], path: "Sources/Base/Containers"),
    .target(name: "Identifiers", path: "Sources/Base/Identifiers"),
    .target(name: "ProjectVersion", path: "Sources/Base/ProjectVersion", swiftSettings: unoptimized),
    .target(name: "JSON", dependencies: ["Bytes"], path: "Sources/Base/JSON"),
    .target(name: "GoText", dependencies: ["Bytes", "JSON"], path: "Sources/Base/GoText"),
    .target(name: "RandomGenerator", dependencies: ["Bytes"], path: "Sources/Base/RandomGenerator"),
    .target(name: "Disk", dependencies: ["Bytes"], path: "Sources/Base/Disk"),
    .target(
        name: "Trace", dependencies: ["Bytes", "Identifiers", "JSON"], path: "Sources/Base/Trace",
        exclude: ["Protos", "Generated/Events.md"]),
]

let wire: [Target] = [
    .target(
        name: "Protobuf", dependencies: ["Bytes", "Identifiers"], path: "Sources/Wire/Protobuf", exclude: ["Protos"]),
    .target(
        name: "RaftMessages", dependencies: ["Bytes", "Identifiers", "Protobuf"], path: "Sources/Wire/RaftMessages",
        exclude: ["Protos"]),
    .target(
        name: "EtcdAPI", dependencies: ["Bytes", "Identifiers", "JSON", "Protobuf"], path: "Sources/Wire/EtcdAPI",
        exclude: ["Protos"]),
    .target(
        name: "Kubernetes", dependencies: ["Bytes", "EtcdAPI", "GoText", "Identifiers", "JSON", "Protobuf", "Trace"],
        path: "Sources/Wire/Kubernetes", exclude: ["list-types"]),
]

let consensus: [Target] = [
    .target(
        name: "Raft",
        dependencies: ["Bytes", "Containers", "Identifiers", "Protobuf", "RaftMessages", "RandomGenerator", "Trace"],
        path: "Sources/Consensus/Raft")
]

let storage: [Target] = [
    .target(name: "BoltFile", dependencies: ["Bytes", "Containers", "Work"], path: "Sources/Storage/BoltFile"),
    .target(
        name: "Backend",
        dependencies: ["BoltFile", "Bytes", "Containers", "Identifiers", "JSON", "RaftMessages", "Work"],
        path: "Sources/Storage/Backend"),
    .target(
        name: "WriteAheadLog", dependencies: ["Bytes", "Disk", "Identifiers", "Protobuf", "RaftMessages", "Work"],
        path: "Sources/Storage/WriteAheadLog"),
    .target(
        name: "MemberStorage",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Disk", "Identifiers", "Protobuf", "Raft", "RaftMessages", "WriteAheadLog",
        ], path: "Sources/Storage/MemberStorage"),
]

let stateMachine: [Target] = [
    .target(
        name: "MVCC",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Containers", "EtcdAPI", "Identifiers", "Protobuf", "Trace", "Work",
        ], path: "Sources/StateMachine/MVCC"),
    .target(
        name: "Watch",
        dependencies: [
            "Backend", "Bytes", "Containers", "EtcdAPI", "Identifiers", "MVCC", "Protobuf", "Trace", "Work",
        ], path: "Sources/StateMachine/Watch"),
    .target(
        name: "Membership",
        dependencies: ["Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "JSON", "Protobuf", "RaftMessages"],
        path: "Sources/StateMachine/Membership"),
    .target(
        name: "Alarms", dependencies: ["Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "Protobuf", "Trace"],
        path: "Sources/StateMachine/Alarms"),
    .target(
        name: "Auth",
        dependencies: ["Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "Protobuf", "Trace", "Work"],
        path: "Sources/StateMachine/Auth"),
    .target(
        name: "Leases",
        dependencies: ["Backend", "BoltFile", "Bytes", "Containers", "EtcdAPI", "Identifiers", "Protobuf", "Trace"],
        path: "Sources/StateMachine/Leases"),
    .target(
        name: "StateMachine",
        dependencies: [
            "Alarms", "Auth", "Backend", "BoltFile", "Bytes", "Containers", "EtcdAPI", "Identifiers", "Leases", "MVCC",
            "Membership", "Protobuf", "RaftMessages", "Trace", "Work",
        ], path: "Sources/StateMachine/StateMachine"),
]

let member: [Target] = [
    .target(
        name: "Member",
        dependencies: [
            "Alarms", "Auth", "Backend", "BoltFile", "Bytes", "Containers", "EtcdAPI", "Identifiers", "Leases", "MVCC",
            "Membership", "Protobuf", "Raft", "RaftMessages", "StateMachine", "Trace", "Watch", "Work",
        ], path: "Sources/Member/Member")
]

let simulation: [Target] = [
    .target(
        name: "Simulation",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Containers", "Disk", "EtcdAPI", "Identifiers", "Leases", "MVCC", "Member",
            "MemberStorage", "Membership", "Protobuf", "Raft", "RaftMessages", "RandomGenerator", "StateMachine",
            "Trace", "Watch", "Work", "WriteAheadLog",
        ], path: "Sources/Simulation/Simulation"),
    .target(
        name: "Course",
        dependencies: ["Bytes", "Identifiers", "JSON", "Raft", "RandomGenerator", "Simulation", "Trace"],
        path: "Sources/Simulation/Course"),
    .target(
        name: "MemoryShell",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Containers", "Identifiers", "Member", "Membership", "Raft", "RaftMessages",
            "Trace",
        ], path: "Sources/Simulation/MemoryShell"),
    .target(
        name: "Disasters",
        dependencies: [
            "Backend", "Bytes", "EtcdAPI", "Identifiers", "Member", "Membership", "MemoryShell", "Protobuf", "Raft",
            "RaftMessages", "RandomGenerator", "Simulation", "StateMachine", "Trace", "Watch",
        ], path: "Sources/Simulation/Disasters"),
]

let recovery: [Target] = [
    .target(
        name: "Salvage",
        dependencies: [
            "Auth", "Backend", "BoltFile", "Bytes", "Disk", "EtcdAPI", "GoText", "Identifiers", "Leases", "MVCC",
            "MemberStorage", "Membership", "Protobuf", "Raft", "RaftMessages", "StateMachine", "Trace", "WriteAheadLog",
        ], path: "Sources/Recovery/Salvage")
]

// MARK: The shell: the layers that connect the pure ones to the operating system

let system: [Target] = [
    .target(name: "SystemLibc", path: "Sources/System/SystemLibc"),
    .target(name: "CFiles", path: "Sources/System/CFiles"),
    .systemLibrary(
        name: "COpenSSL", path: "Sources/System/COpenSSL", pkgConfig: "openssl",
        providers: [.apt(["libssl-dev"]), .yum(["openssl-devel"]), .brew(["openssl@3"])]),
    .systemLibrary(
        name: "CZlib", path: "Sources/System/CZlib", pkgConfig: "zlib",
        providers: [.apt(["zlib1g-dev"]), .yum(["zlib-devel"])]),
    .systemLibrary(
        name: "CYAML", path: "Sources/System/CYAML", pkgConfig: "yaml-0.1",
        providers: [.apt(["libyaml-dev"]), .yum(["libyaml-devel"]), .brew(["libyaml"])]),
    .systemLibrary(
        name: "CCrypt", path: "Sources/System/CCrypt", pkgConfig: "libxcrypt",
        providers: [.apt(["libcrypt-dev"]), .yum(["libxcrypt-devel"]), .brew(["libxcrypt"])]),
    .systemLibrary(
        name: "CUV", path: "Sources/System/CUV", pkgConfig: "libuv",
        providers: [.apt(["libuv1-dev"]), .yum(["libuv-devel"]), .brew(["libuv"])]),
    .systemLibrary(name: "CResolver", path: "Sources/System/CResolver"),
    .systemLibrary(
        name: "CNGHTTP2", path: "Sources/System/CNGHTTP2", pkgConfig: "libnghttp2",
        providers: [.apt(["libnghttp2-dev"]), .yum(["libnghttp2-devel"]), .brew(["libnghttp2"])]),
    .systemLibrary(
        name: "CCiphers", path: "Sources/System/CCiphers", pkgConfig: "libcrypto",
        providers: [.apt(["libssl-dev"]), .yum(["openssl-devel"]), .brew(["openssl@3"])]),
    .target(
        name: "Files", dependencies: ["Bytes", "CFiles", "Disk", "SystemLibc"], path: "Sources/System/Files"),
    .target(name: "Faults", dependencies: ["Files", "Identifiers"], path: "Sources/System/Faults"),
    .target(name: "TLS", dependencies: ["Bytes", "COpenSSL", "SystemLibc"], path: "Sources/System/TLS"),
    .target(name: "GzipCoding", dependencies: ["Bytes", "CZlib"], path: "Sources/System/GzipCoding"),
    .target(name: "YAML", dependencies: ["Bytes", "CYAML"], path: "Sources/System/YAML"),
    .target(name: "Crypt", dependencies: ["Bytes", "CCrypt"], path: "Sources/System/Crypt"),
    .target(name: "Ciphers", dependencies: ["Bytes", "CCiphers"], path: "Sources/System/Ciphers"),
    .target(
        name: "EventLoop",
        dependencies: ["Bytes", "CResolver", "CUV", "Containers", "Disk", "Files", "SystemLibc", "Work"],
        path: "Sources/System/EventLoop"),
    .target(
        name: "HTTP2Session", dependencies: ["Bytes", "CNGHTTP2"], path: "Sources/System/HTTP2Session"),
    .target(
        name: "TraceFiles", dependencies: ["Bytes", "Disk", "Files", "Identifiers", "SystemLibc", "Trace"],
        path: "Sources/System/TraceFiles"),
]

let net: [Target] = [
    .target(
        name: "HTTP", dependencies: ["Bytes", "Containers", "EventLoop", "HTTP2Session", "TLS", "Work"],
        path: "Sources/Net/HTTP"),
    .target(
        name: "GRPC",
        dependencies: ["Bytes", "EventLoop", "GzipCoding", "HTTP", "HTTP2Session", "Protobuf", "TLS", "Work"],
        path: "Sources/Net/GRPC"),
    .target(
        name: "Peers",
        dependencies: [
            "Bytes", "EventLoop", "Faults", "HTTP", "HTTP2Session", "Identifiers", "Protobuf", "RaftMessages", "TLS",
            "Trace", "Work",
        ], path: "Sources/Net/Peers"),
    .target(
        name: "OpenTelemetry",
        dependencies: ["Bytes", "EventLoop", "Files", "GRPC", "HTTP2Session", "Identifiers", "Protobuf", "Trace"],
        path: "Sources/Net/OpenTelemetry"),
]

let client: [Target] = [
    .target(
        name: "EtcdCaller",
        dependencies: [
            "Bytes", "EtcdAPI", "EventLoop", "GRPC", "HTTP", "HTTP2Session", "Identifiers", "Protobuf", "TLS",
        ], path: "Sources/Client/EtcdCaller"),
    .target(
        name: "EtcdClient",
        dependencies: [
            "Bytes", "EtcdAPI", "EtcdCaller", "EventLoop", "Files", "GRPC", "Identifiers", "Protobuf", "TLS",
        ], path: "Sources/Client/EtcdClient"),
]

let server: [Target] = [
    .target(
        name: "StorageThreads",
        dependencies: ["BoltFile", "Disk", "Faults", "Files", "Identifiers", "MemberStorage", "RaftMessages"],
        path: "Sources/Server/StorageThreads"),
    .target(
        name: "ServerSettings",
        dependencies: ["Bytes", "Crypt", "Disk", "EventLoop", "Files", "GoText", "JSON", "Membership", "YAML"],
        path: "Sources/Server/ServerSettings", swiftSettings: unoptimized),
    .target(
        name: "EtcdServer",
        dependencies: [
            "Alarms", "Backend", "BoltFile", "Bytes", "Containers", "Crypt", "Disk", "EtcdAPI", "EtcdCaller",
            "EventLoop", "Faults", "Files", "GRPC", "GoText", "GzipCoding", "HTTP", "HTTP2Session", "Identifiers",
            "JSON", "MVCC", "Member", "MemberStorage", "Membership", "OpenTelemetry", "Peers", "ProjectVersion",
            "Protobuf", "Raft", "RaftMessages", "ServerSettings", "StateMachine", "StorageThreads", "TLS", "Trace",
            "TraceFiles", "Watch", "Work",
        ], path: "Sources/Server/EtcdServer"),
]

let commands: [Target] = [
    .target(name: "OptionReader", path: "Sources/Commands/OptionReader", swiftSettings: unoptimized),
    .target(
        name: "CommandTree", dependencies: ["Bytes", "Files", "GoText", "JSON", "ProjectVersion"],
        path: "Sources/Commands/CommandTree",
        swiftSettings: unoptimized),
    .target(
        name: "ToolConnection",
        dependencies: ["CommandTree", "EtcdAPI", "EtcdCaller", "Files", "GRPC", "HTTP", "Protobuf", "TLS"],
        path: "Sources/Commands/ToolConnection", swiftSettings: unoptimized),
    .target(
        name: "OfflineData",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "CommandTree", "Crypt", "Disk", "EtcdAPI", "Files", "GoText", "Identifiers",
            "Kubernetes", "MVCC", "Member", "MemberStorage", "Membership", "Protobuf", "Raft", "RaftMessages",
            "Salvage", "StateMachine", "TLS", "Trace", "Work", "WriteAheadLog",
        ], path: "Sources/Commands/OfflineData", swiftSettings: unoptimized),
]

let compatibility: [Target] = [
    .target(
        name: "V2API", dependencies: ["Bytes", "EtcdAPI", "GoText", "Identifiers", "JSON", "Trace"],
        path: "Sources/Compatibility/V2API"),
    .target(
        name: "V2Server",
        dependencies: [
            "Bytes", "Containers", "EtcdAPI", "EtcdServer", "EventLoop", "Files", "GRPC", "HTTP", "HTTP2Session",
            "Identifiers", "MVCC", "Member", "Membership", "Peers", "Protobuf", "ServerSettings", "V2API", "Watch",
        ], path: "Sources/Compatibility/V2Server"),
    .target(
        name: "GRPCProxy",
        dependencies: [
            "Bytes", "CommandTree", "Containers", "Disk", "EtcdAPI", "EtcdCaller", "EtcdServer", "EventLoop", "Files",
            "GRPC", "HTTP", "HTTP2Session", "Identifiers", "JSON", "Protobuf", "TLS", "Work",
        ], path: "Sources/Compatibility/GRPCProxy"),
    .target(
        name: "V2Commands",
        dependencies: [
            "Backend", "Bytes", "CommandTree", "Disk", "EtcdAPI", "EtcdCaller", "EventLoop", "Files", "GoText", "HTTP",
            "HTTP2Session", "Identifiers", "JSON", "Member", "MemberStorage", "Membership", "OfflineData", "Protobuf",
            "Raft", "RaftMessages", "TLS", "V2API", "WriteAheadLog",
        ], path: "Sources/Compatibility/V2Commands", swiftSettings: unoptimized),
    .target(
        name: "Gateway",
        dependencies: [
            "Bytes", "EtcdAPI", "EtcdCaller", "EtcdServer", "EventLoop", "Files", "GoText", "HTTP", "ServerSettings",
            "TLS",
        ], path: "Sources/Compatibility/Gateway"),
]

let visualizer: [Target] = [
    .target(
        name: "TraceModel", dependencies: ["Bytes", "Disk", "Identifiers", "Trace"],
        path: "Visualizer/History/TraceModel"),
    .target(
        name: "TLAExport", dependencies: ["Bytes", "Identifiers", "JSON", "Trace", "TraceModel"],
        path: "Visualizer/History/TLAExport", swiftSettings: unoptimized),
    .systemLibrary(
        name: "CGraphviz", path: "Visualizer/Drawing/CGraphviz", pkgConfig: "libgvc",
        providers: [.apt(["libgraphviz-dev"]), .yum(["graphviz-devel"]), .brew(["graphviz"])]),
    .target(
        name: "Graphviz", dependencies: ["Bytes", "CGraphviz"], path: "Visualizer/Drawing/Graphviz",
        swiftSettings: unoptimized),
    .target(
        name: "Diagrams", dependencies: ["Bytes", "Identifiers", "JSON", "Trace", "TraceModel"],
        path: "Visualizer/Drawing/Diagrams"),
    .target(
        name: "StorageMap",
        dependencies: [
            "BoltFile", "Bytes", "Diagrams", "Disk", "EtcdAPI", "GoText", "Identifiers", "MVCC", "Protobuf",
            "RaftMessages", "WriteAheadLog",
        ], path: "Visualizer/Drawing/StorageMap"),
    .target(name: "CEmbeddedFiles", path: "Visualizer/Page/CEmbeddedFiles"),
    .target(
        name: "EmbeddedFiles", dependencies: ["CEmbeddedFiles"], path: "Visualizer/Page/EmbeddedFiles",
        swiftSettings: unoptimized),
    .target(
        name: "Replay",
        dependencies: ["Bytes", "Diagrams", "EmbeddedFiles", "Identifiers", "JSON", "Trace", "TraceModel"],
        path: "Visualizer/Page/Replay"),
    .target(
        name: "Prompts",
        dependencies: ["Bytes", "Diagrams", "EtcdAPI", "GoText", "Identifiers", "Protobuf", "Trace", "TraceModel"],
        path: "Visualizer/Page/Prompts", swiftSettings: unoptimized),
    .target(
        name: "Sandbox",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Diagrams", "Disasters", "Disk", "EtcdAPI", "GoText", "Identifiers", "JSON",
            "MVCC", "Member", "MemberStorage", "Membership", "Prompts", "Protobuf", "Raft", "RaftMessages",
            "RandomGenerator", "Replay", "Salvage", "Simulation", "StorageMap", "Trace", "TraceModel", "Watch",
        ], path: "Visualizer/Page/Sandbox", swiftSettings: unoptimized),
    .target(
        name: "Catalogue", dependencies: ["Bytes", "EmbeddedFiles"], path: "Visualizer/Incidents/Catalogue",
        exclude: ["Messages.txt"], swiftSettings: unoptimized),
    .target(
        name: "Evidence",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Catalogue", "CommandTree", "Disk", "EtcdAPI", "EtcdCaller", "Files",
            "GRPC", "GoText", "GzipCoding", "HTTP", "Identifiers", "JSON", "MVCC", "MemberStorage", "Membership",
            "OfflineData", "Protobuf", "RaftMessages", "StateMachine", "TLS", "Trace", "TraceModel", "WriteAheadLog",
        ], path: "Visualizer/Incidents/Evidence"),
    .target(
        name: "Diagnosis",
        dependencies: ["Catalogue", "Diagrams", "Evidence", "GoText", "Identifiers", "Trace", "TraceModel"],
        path: "Visualizer/Incidents/Diagnosis", swiftSettings: unoptimized),
    .target(
        name: "KubernetesStory",
        dependencies: [
            "Backend", "Bytes", "CommandTree", "Diagrams", "Disk", "EmbeddedFiles", "EtcdAPI", "EtcdCaller",
            "EventLoop", "Files", "GRPC", "Identifiers", "JSON", "Kubernetes", "MVCC", "OfflineData", "Prompts",
            "Protobuf", "Replay", "Trace", "TraceModel",
        ], path: "Visualizer/Kubernetes/KubernetesStory", exclude: ["Files"], swiftSettings: unoptimized),
    .executableTarget(
        name: "visualizer",
        dependencies: [
            "Bytes", "Catalogue", "CommandTree", "Diagnosis", "Diagrams", "Disasters", "Disk", "EtcdCaller", "Evidence",
            "Files", "Graphviz", "Identifiers", "KubernetesStory", "ProjectVersion", "Prompts", "Replay", "Simulation",
            "StorageMap", "TLAExport", "TLS", "Trace", "TraceModel",
        ], path: "Visualizer/Tools/visualizer", swiftSettings: unoptimized),
]

let tools: [Target] = [
    .executableTarget(
        name: "etcd",
        dependencies: [
            "Bytes", "EtcdServer", "EventLoop", "Files", "GRPCProxy", "Gateway", "ServerSettings", "V2Server",
        ], path: "Sources/Tools/etcd", swiftSettings: unoptimized),
    .executableTarget(
        name: "etcdctl",
        dependencies: [
            "Bytes", "CommandTree", "Disk", "EtcdAPI", "EtcdCaller", "EventLoop", "Files", "GRPC", "GoText", "HTTP",
            "Identifiers", "JSON", "Kubernetes", "Membership", "OfflineData", "Protobuf", "TLS", "ToolConnection",
            "V2Commands",
        ], path: "Sources/Tools/etcdctl", swiftSettings: unoptimized),
    .executableTarget(
        name: "etcdutl",
        dependencies: [
            "Bytes", "Ciphers", "CommandTree", "Disk", "EtcdAPI", "EtcdCaller", "Files", "GRPC", "GoText",
            "Identifiers", "Kubernetes", "OfflineData", "Protobuf", "ToolConnection", "V2Commands", "YAML",
        ], path: "Sources/Tools/etcdutl", swiftSettings: unoptimized),
    .executableTarget(
        name: "examiner",
        dependencies: ["Bytes", "CommandTree", "Course", "Disk", "Files", "JSON", "OptionReader", "ProjectVersion"],
        path: "Sources/Tools/examiner", swiftSettings: unoptimized),
    .executableTarget(
        name: "playground",
        dependencies: [
            "Bytes", "CommandTree", "Diagrams", "Disk", "EtcdAPI", "EtcdCaller", "EventLoop", "Files", "GRPC",
            "Graphviz", "HTTP", "HTTP2Session", "Identifiers", "JSON", "KubernetesStory", "OptionReader",
            "ProjectVersion", "Prompts", "Protobuf", "Replay", "TLS", "Trace", "TraceFiles", "TraceModel", "etcd",
            "etcdctl", "etcdutl",
        ], path: "Sources/Tools/playground", swiftSettings: unoptimized),
    .executableTarget(
        name: "MessageGenerator", dependencies: ["Bytes", "Disk", "Files", "Protobuf"],
        path: "Sources/Tools/MessageGenerator", swiftSettings: unoptimized),
]

// MARK: Tests

/// The linker redirects these functions to the simulated kernel. It can't redirect calls inside a shared library, so
/// `whole-server` has its own copy of the Swift runtime.
let simulatedFunctions = [
    "swift_allocObject", "swift_stdlib_random", "RAND_bytes", "uv_queue_work", "uv_signal_start", "etcd_threshold",
]

/// Binaries that the tests in Tests/Processes run. Only Tests/run.sh builds them, and only on Linux.
let testPrograms: [Target] = [
    .target(name: "AllocationCounter", path: "Tests/Processes/Benchmarks/AllocationCounter"),
    .target(
        name: "SystemCalls", path: "Tests/Processes/WholeServer/SystemCalls",
        cSettings: [.unsafeFlags(["-fno-builtin"])]),
    .target(
        name: "SimulatedKernel",
        dependencies: ["Bytes", "Disk", "EventLoop", "RandomGenerator", "Simulation", "SystemCalls"],
        path: "Tests/Processes/WholeServer/SimulatedKernel"),
    .executableTarget(
        name: "whole-server",
        dependencies: [
            "Alarms", "Auth", "Backend", "BoltFile", "Bytes", "Disk", "EtcdAPI", "EtcdCaller", "EtcdServer",
            "EventLoop", "Files", "GRPC", "GRPCProxy", "HTTP", "HTTP2Session", "Identifiers", "JSON", "Leases", "MVCC",
            "Member", "MemberStorage", "Membership", "OptionReader", "Protobuf", "Raft", "RaftMessages",
            "RandomGenerator", "ServerSettings", "SimulatedKernel", "Simulation", "StateMachine", "TLS", "Trace",
            "V2Server", "Work", "WriteAheadLog",
        ], path: "Tests/Processes/WholeServer/whole-server",
        linkerSettings: [
            .unsafeFlags(["-static-stdlib"] + simulatedFunctions.flatMap { ["-Xlinker", "--wrap=\($0)"] })
        ]),
    .executableTarget(
        name: "netserver",
        dependencies: [
            "Bytes", "EtcdAPI", "EventLoop", "GRPC", "HTTP", "HTTP2Session", "Identifiers", "OptionReader", "Protobuf",
            "TLS",
        ], path: "Tests/Processes/Net/netserver", swiftSettings: unoptimized),
    .executableTarget(
        name: "own-student",
        dependencies: ["Bytes", "Files", "Identifiers", "JSON", "Protobuf", "Raft", "RaftMessages"],
        path: "Tests/Processes/Tutorials/own-student"),
    .executableTarget(
        name: "crashwriter",
        dependencies: [
            "BoltFile", "Bytes", "Disk", "Files", "Identifiers", "MemberStorage", "Raft", "RaftMessages",
            "StorageThreads", "WriteAheadLog",
        ], path: "Tests/Modules/Server/crashwriter"),
    .executableTarget(
        name: "MessageBenchmarks",
        dependencies: ["AllocationCounter", "Bytes", "EtcdAPI", "Identifiers", "Protobuf", "RaftMessages"],
        path: "Tests/Processes/Benchmarks/MessageBenchmarks"),
    .executableTarget(
        name: "fuzz",
        dependencies: [
            "BoltFile", "Bytes", "Crypt", "Disk", "EtcdAPI", "Files", "GRPC", "GzipCoding", "HTTP", "HTTP2Session",
            "Identifiers", "JSON", "Peers", "Protobuf", "RaftMessages", "RandomGenerator", "Simulation", "StateMachine",
            "Trace", "WriteAheadLog", "YAML",
        ], path: "Tests/Processes/Fuzzing/fuzz"),
]

let tests: [Target] = [
    .target(name: "TestSupport", path: "Tests/Modules/TestSupport"),
    .target(name: "ServerProcess", dependencies: ["EventLoop", "TestSupport"], path: "Tests/Modules/ServerProcess"),
    .target(name: "RawClient", dependencies: ["Bytes", "EventLoop"], path: "Tests/Modules/Net/RawClient"),
    .testTarget(name: "BytesTests", dependencies: ["Bytes", "RandomGenerator"], path: "Tests/Modules/Base/BytesTests"),
    .testTarget(
        name: "ContainersTests", dependencies: ["Bytes", "Containers", "RandomGenerator"],
        path: "Tests/Modules/Base/ContainersTests"),
    .testTarget(name: "IdentifiersTests", dependencies: ["Identifiers"], path: "Tests/Modules/Base/IdentifiersTests"),
    .testTarget(
        name: "JSONTests", dependencies: ["Bytes", "JSON", "TestSupport"], path: "Tests/Modules/Base/JSONTests"),
    .testTarget(name: "GoTextTests", dependencies: ["Bytes", "GoText"], path: "Tests/Modules/Base/GoTextTests"),
    .testTarget(
        name: "RandomGeneratorTests", dependencies: ["RandomGenerator"], path: "Tests/Modules/Base/RandomGeneratorTests"
    ),
    .testTarget(
        name: "TraceTests",
        dependencies: ["Bytes", "Identifiers", "JSON", "RandomGenerator", "TestSupport", "Trace"],
        path: "Tests/Modules/Base/TraceTests"),
    .testTarget(
        name: "ProtobufTests", dependencies: ["Bytes", "Identifiers", "Protobuf", "RaftMessages", "TestSupport"],
        path: "Tests/Modules/Wire/ProtobufTests"),
    .testTarget(
        name: "RaftMessagesTests",
        dependencies: ["Bytes", "Identifiers", "Protobuf", "RaftMessages", "RandomGenerator", "TestSupport"],
        path: "Tests/Modules/Wire/RaftMessagesTests", exclude: ["Golden"]),
    .testTarget(
        name: "EtcdAPITests",
        dependencies: [
            "Bytes", "EtcdAPI", "Identifiers", "Protobuf", "RandomGenerator", "ServerProcess", "TestSupport",
        ], path: "Tests/Modules/Wire/EtcdAPITests", exclude: ["Golden"]),
    .testTarget(
        name: "RaftTests",
        dependencies: ["Bytes", "Identifiers", "Raft", "RaftMessages", "RandomGenerator", "TestSupport", "Trace"],
        path: "Tests/Modules/Consensus/RaftTests", exclude: ["Scripts"]),
    .testTarget(
        name: "BoltFileTests",
        dependencies: [
            "BoltFile", "Bytes", "Containers", "Disk", "JSON", "MemberStorage", "RandomGenerator", "Simulation",
            "TestSupport",
            "Work",
        ], path: "Tests/Modules/Storage/BoltFileTests"),
    .testTarget(
        name: "BackendTests",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Identifiers", "JSON", "RaftMessages", "RandomGenerator", "ServerProcess",
            "TestSupport", "Work",
        ], path: "Tests/Modules/Storage/BackendTests"),
    .testTarget(
        name: "WriteAheadLogTests",
        dependencies: [
            "Bytes", "Disk", "Files", "Identifiers", "Protobuf", "RaftMessages", "RandomGenerator", "Simulation",
            "TestSupport", "WriteAheadLog",
        ], path: "Tests/Modules/Storage/WriteAheadLogTests", exclude: ["Golden"]),
    .testTarget(
        name: "MVCCTests",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "JSON", "MVCC", "Protobuf", "RandomGenerator",
            "ServerProcess", "TestSupport", "Trace", "Work",
        ], path: "Tests/Modules/StateMachine/MVCCTests", exclude: ["Golden"]),
    .testTarget(
        name: "WatchTests",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Containers", "EtcdAPI", "Identifiers", "MVCC", "Protobuf",
            "RandomGenerator", "TestSupport", "Trace", "Watch", "Work",
        ], path: "Tests/Modules/StateMachine/WatchTests"),
    .testTarget(
        name: "MembershipTests",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "JSON", "Membership", "Protobuf", "RaftMessages",
            "TLS",
        ], path: "Tests/Modules/StateMachine/MembershipTests", exclude: ["Golden"]),
    .testTarget(
        name: "AuthTests",
        dependencies: ["Auth", "Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "Protobuf", "Trace"],
        path: "Tests/Modules/StateMachine/AuthTests"),
    .testTarget(
        name: "StateMachineTests",
        dependencies: [
            "Alarms", "Auth", "Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "Leases", "MVCC", "Membership",
            "Protobuf", "RaftMessages", "StateMachine", "TestSupport", "Trace", "Work",
        ], path: "Tests/Modules/StateMachine/StateMachineTests"),
    .testTarget(
        name: "SalvageTests",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Disk", "EtcdAPI", "Identifiers", "MVCC", "Member", "MemberStorage",
            "Membership", "Protobuf", "Raft", "RaftMessages", "RandomGenerator", "Salvage", "Simulation",
            "StateMachine",
            "TestSupport", "WriteAheadLog",
        ], path: "Tests/Modules/Recovery/SalvageTests"),
    .testTarget(
        name: "MemberTests",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "Leases", "MVCC", "Member", "Membership",
            "MemoryShell", "Protobuf", "Raft", "RaftMessages", "RandomGenerator", "StateMachine", "TestSupport",
            "Trace", "Watch", "Work",
        ], path: "Tests/Modules/Member/MemberTests"),
    .testTarget(
        name: "SimulationTests",
        dependencies: [
            "Bytes", "Diagrams", "Disk", "Identifiers", "Member", "Raft", "RaftMessages", "RandomGenerator",
            "Simulation", "TestSupport", "Trace",
        ], path: "Tests/Modules/Simulation/SimulationTests", exclude: ["Scenarios"]),
    .testTarget(
        name: "FilesTests",
        dependencies: ["Bytes", "Disk", "Files", "RandomGenerator", "Simulation", "TestSupport"],
        path: "Tests/Modules/System/FilesTests"),
    .testTarget(
        name: "TLSTests", dependencies: ["Bytes", "TLS", "TestSupport"], path: "Tests/Modules/System/TLSTests"),
    .testTarget(
        name: "GzipCodingTests", dependencies: ["Bytes", "GzipCoding", "TestSupport"],
        path: "Tests/Modules/System/GzipCodingTests"),
    .testTarget(
        name: "YAMLTests", dependencies: ["Bytes", "RandomGenerator", "YAML"], path: "Tests/Modules/System/YAMLTests"),
    .testTarget(name: "CryptTests", dependencies: ["Bytes", "Crypt"], path: "Tests/Modules/System/CryptTests"),
    .testTarget(
        name: "EventLoopTests", dependencies: ["Bytes", "EventLoop", "Files", "SystemLibc"],
        path: "Tests/Modules/System/EventLoopTests"),
    .testTarget(
        name: "HTTP2SessionTests", dependencies: ["Bytes", "HTTP2Session", "RandomGenerator"],
        path: "Tests/Modules/System/HTTP2SessionTests"),
    .testTarget(
        name: "TraceFilesTests",
        dependencies: [
            "Bytes", "Disk", "Files", "Identifiers", "RandomGenerator", "Simulation", "TestSupport", "Trace",
            "TraceFiles",
        ], path: "Tests/Modules/System/TraceFilesTests"),
    .testTarget(
        name: "HTTPTests", dependencies: ["Bytes", "EventLoop", "HTTP", "HTTP2Session", "RawClient", "TLS"],
        path: "Tests/Modules/Net/HTTPTests"),
    .testTarget(
        name: "GRPCTests",
        dependencies: ["Bytes", "EventLoop", "GRPC", "GzipCoding", "HTTP", "HTTP2Session", "RawClient"],
        path: "Tests/Modules/Net/GRPCTests"),
    .testTarget(
        name: "PeersTests",
        dependencies: [
            "Bytes", "EventLoop", "Faults", "GzipCoding", "HTTP", "HTTP2Session", "Identifiers", "Peers", "Protobuf",
            "RaftMessages", "RandomGenerator", "RawClient", "ServerProcess", "TLS", "TestSupport", "Trace",
        ], path: "Tests/Modules/Net/PeersTests", exclude: ["Golden"]),
    .testTarget(
        name: "EtcdCallerTests",
        dependencies: [
            "Bytes", "EtcdAPI", "EtcdCaller", "EventLoop", "GRPC", "HTTP", "Identifiers", "Protobuf", "RawClient",
            "ServerProcess", "TLS", "TestSupport",
        ], path: "Tests/Modules/Client/EtcdCallerTests"),
    .testTarget(
        name: "StorageThreadsTests",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "Disk", "Faults", "Files", "Identifiers", "MemberStorage", "Protobuf",
            "Raft", "RaftMessages", "RandomGenerator", "ServerProcess", "Simulation", "StorageThreads", "TestSupport",
            "WriteAheadLog",
        ], path: "Tests/Modules/Server/StorageThreadsTests", exclude: ["Golden"]),
    .testTarget(
        name: "EtcdServerTests",
        dependencies: [
            "BoltFile", "Bytes", "Disk", "EtcdAPI", "EtcdServer", "EventLoop", "Files", "GRPC", "HTTP2Session",
            "Identifiers", "Membership", "Protobuf", "RawClient", "ServerProcess", "ServerSettings", "TestSupport",
        ], path: "Tests/Modules/Server/EtcdServerTests"),
    .testTarget(
        name: "OptionReaderTests", dependencies: ["OptionReader"], path: "Tests/Modules/Commands/OptionReaderTests"),
    .testTarget(
        name: "CommandTreeTests", dependencies: ["Bytes", "CommandTree"],
        path: "Tests/Modules/Commands/CommandTreeTests"),
    .testTarget(
        name: "OfflineDataTests",
        dependencies: [
            "Bytes", "CommandTree", "Disk", "Files", "Identifiers", "OfflineData", "Salvage", "TestSupport",
        ],
        path: "Tests/Modules/Commands/OfflineDataTests", exclude: ["Golden"]),
    .testTarget(
        name: "GraphvizTests", dependencies: ["Bytes", "Graphviz"], path: "Tests/Modules/Visualizer/GraphvizTests"),
    .testTarget(
        name: "TraceModelTests",
        dependencies: [
            "Bytes", "Disk", "Files", "Identifiers", "JSON", "Member", "Raft", "RaftMessages", "RandomGenerator",
            "Simulation", "TLAExport", "TestSupport", "Trace", "TraceModel",
        ], path: "Tests/Modules/Visualizer/TraceModelTests"),
    .testTarget(
        name: "DiagramsTests",
        dependencies: [
            "Bytes", "Diagrams", "Graphviz", "Identifiers", "JSON", "Member", "Raft", "RaftMessages", "RandomGenerator",
            "Simulation", "TestSupport", "Trace", "TraceModel",
        ], path: "Tests/Modules/Visualizer/DiagramsTests", exclude: ["Golden"]),
    .testTarget(
        name: "SandboxTests", dependencies: ["RandomGenerator", "Sandbox", "TestSupport"],
        path: "Tests/Modules/Visualizer/SandboxTests"),
    .testTarget(name: "ArchitectureTests", dependencies: ["TestSupport"], path: "Tests/Modules/Architecture"),
    .testTarget(
        name: "MessageGeneratorTests", dependencies: ["TestSupport"], path: "Tests/Modules/Tools/MessageGeneratorTests"),
    .testTarget(
        name: "visualizerTests", dependencies: ["Diagrams", "Simulation", "TestSupport"],
        path: "Tests/Modules/Visualizer/visualizerTests"),
    .testTarget(
        name: "LogBenchmarks",
        dependencies: [
            "Bytes", "Disk", "Files", "Identifiers", "MemberStorage", "Raft", "RaftMessages", "StorageThreads",
            "TestSupport", "WriteAheadLog",
        ], path: "Tests/Modules/Benchmarks/LogBenchmarks"),
    .testTarget(
        name: "StoreBenchmarks",
        dependencies: [
            "Backend", "BoltFile", "Bytes", "EtcdAPI", "Identifiers", "MVCC", "Protobuf", "TestSupport", "Work",
        ],
        path: "Tests/Modules/Benchmarks/StoreBenchmarks"),
]

/// Tests/run.sh and Tests/Processes/Fuzzing/fuzz.sh set these variables.
let fuzzingFlag = Context.environment["ETCD_FUZZING"].map { "-sanitize=\($0)" }
let isSanitized = fuzzingFlag != nil || !Context.environment["ETCD_TEST_SANITIZE", default: ""].isEmpty
let hasTestPrograms = fuzzingFlag != nil || Context.environment["ETCD_TEST_PROGRAMS"] != nil

let layers = [
    base, wire, consensus, storage, stateMachine, member, simulation, recovery, system, net, client, server, commands,
    compatibility, visualizer, tools, hasTestPrograms ? testPrograms : [], tests,
]
// Swift's `InlineArray`, and the `span` of an array, need macOS 26.
let package = Package(name: "etcd", platforms: [.macOS(.v26)], targets: layers.flatMap { $0 })

// ArchitectureTests is our own linter. It's for contributors, so users shouldn't have to wait for it to compile.
if !hasTestPrograms { package.targets.removeAll { $0.name == "ArchitectureTests" } }

// A sanitizer and the simulated kernel both replace `malloc`, so they can't share a binary.
if isSanitized { package.targets.removeAll { $0.name == "whole-server" } }

// MARK: The reduced package and library products

extension Target {
    /// The dependencies declared above, without the transitive ones that are added below.
    var imports: [String] { dependencies.compactMap { if case .byNameItem(let name, _) = $0 { name } else { nil } } }
}

let hasShell = Context.environment["ETCD_PURE_LAYERS"] == nil

// The shell needs C libraries. Without it, we keep the pure layers and those of their tests that don't depend on it.
if !hasShell {
    let pureModules = [base, wire, consensus, storage, stateMachine, member, simulation, recovery].joined().map(\.name)
    // The simulator's tests draw diagrams, so they need two of the visualizer's modules.
    let portableModules = Set(pureModules + ["TraceModel", "Diagrams", "TestSupport"])
    package.targets.removeAll { target in
        guard target.type == .test else { return !portableModules.contains(target.name) }
        return !pureModules.contains(String(target.name.dropLast("Tests".count)))
            || !portableModules.isSuperset(of: target.imports)
    }
}

// A product lists its transitive dependencies too. Otherwise, a package that uses it couldn't rename them with module
// aliases to resolve a name clash.
for name in hasShell ? ["EtcdClient", "Raft"] : ["Raft"] {
    var modules = [name]
    for target in package.targets.reversed() where modules.contains(target.name) {
        modules += target.imports.filter { !modules.contains($0) }
    }
    let libraries = package.targets.filter { $0.type == .system }.map(\.name)
    package.products.append(.library(name: name, targets: modules.filter { !libraries.contains($0) }))
}

// MARK: Transitive dependencies
// The source labs insert their own target above this marker (Tutorials/scripts/labs/source/package.py).

// SwiftPM compiles a module again only if a direct dependency has changed. But compiled code also embeds the sizes of
// structs from transitive dependencies, and would go stale when those change. So we make every transitive dependency a
// direct one. The module still isn't allowed to import it.
var reached: [String: Set<String>] = [:]
for target in package.targets {
    let indirect = Set(target.imports.flatMap { reached[$0] ?? [] }).subtracting(target.imports)
    reached[target.name] = indirect.union(target.imports)
    target.dependencies += indirect.sorted().map { .target(name: $0) }
}

// MARK: Settings for all targets

let commonSettings: [SwiftSetting] = [
    .swiftLanguageMode(.v6), .strictMemorySafety(),
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"), .enableExperimentalFeature("Lifetimes"),
    // This Swift 6.3 optimizer pass can free a value that's still in use (Tests/Processes/Project/test_builds.py).
    .unsafeFlags(["-Xllvm", "-sil-disable-pass=copy-to-borrow-optimization"]),
]

/// The debug build compiles whole modules instead of single files, which cuts build time by more than a third. Despite
/// its name, the first flag doesn't turn on the optimizer. The second keeps the object files that SwiftPM expects.
let wholeModuleFlags = [
    "-whole-module-optimization", "-num-threads", "2", "-disable-batch-mode", "-no-emit-module-separately-wmo",
    "-index-ignore-system-modules",
]
/// These parse megabytes of text, so they're optimized even in debug builds. A diagram would otherwise take five
/// seconds.
let alwaysOptimized = ["Bytes", "Containers", "JSON", "Trace", "ArchitectureTests"]
/// Tests that do heavy computation themselves. The others mostly call the code under test, so we don't optimize them.
let computeHeavyTests = ["ArchitectureTests", "DiagramsTests", "LogBenchmarks", "StoreBenchmarks"]
/// These need to be fast, but aren't on the server's key-value request path. `-Osize` cuts their compile time by a
/// fifth.
let optimizedForSize = [
    "Kubernetes", "Membership", "Simulation", "Course", "Disasters", "Salvage", "V2API", "V2Server", "GRPCProxy",
    "Gateway", "TraceModel", "Diagrams", "StorageMap", "Replay", "Evidence",
]
/// These modules have classes on the request and tracing paths. Swift's runtime checks for overlapping property
/// accesses cost up to a tenth of a request's time, so we only keep them in debug builds.
let withoutExclusivityChecks = [
    "Trace", "Files", "Faults", "TLS", "EventLoop", "HTTP2Session", "TraceFiles", "HTTP", "GRPC", "Peers",
    "OpenTelemetry",
    "EtcdServer", "SimulatedKernel",
]

/// The modules that have line numbers and variables in the debug build.
let debuggable = (consensus + storage + stateMachine + member).map(\.name) + ["Simulation"]

/// A newer compiler may add warnings. They should fail our CI on Linux, but not a user's build.
let isCI = !Context.environment["CI", default: ""].isEmpty

let cTargets = ["CChecksum", "CFiles", "CEmbeddedFiles", "AllocationCounter", "SystemCalls"]
for target in package.targets where target.type != .system && !cTargets.contains(target.name) {
    var settings = commonSettings + (target.swiftSettings ?? [])
    if isCI { settings.append(.treatAllWarnings(as: .error, .when(platforms: [.linux]))) }
    let debugFlags = alwaysOptimized.contains(target.name) ? wholeModuleFlags + ["-O"] : wholeModuleFlags
    settings.append(.unsafeFlags(debugFlags, .when(platforms: [.linux], configuration: .debug)))
    if target.type == .test, !computeHeavyTests.contains(target.name) { settings += unoptimized }
    if optimizedForSize.contains(target.name) {
        settings.append(.unsafeFlags(["-Osize"], .when(configuration: .release)))
    }
    if withoutExclusivityChecks.contains(target.name) {
        settings.append(.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release)))
    }
    // Debug information for every module would slow the build by up to a seventh, so only the core gets it, and only
    // in the debug build (Tutorials/project/building.md). Backtraces still name the other modules' functions.
    if !isSanitized {
        let isCore = debuggable.contains(target.name)
        let condition: BuildSettingCondition =
            isCore ? .when(platforms: [.linux], configuration: .release) : .when(platforms: [.linux])
        settings.append(.unsafeFlags(["-Xfrontend", "-gnone"], condition))
    }
    if let fuzzingFlag { settings.append(.unsafeFlags([fuzzingFlag])) }
    target.swiftSettings = settings
    if target.type == .executable, isSanitized {
        target.linkerSettings = [.unsafeFlags(["-Xlinker", "--export-dynamic"])]
    }
}

if let fuzzingFlag, let fuzz = package.targets.first(where: { $0.name == "fuzz" }) {
    package.targets.append(.systemLibrary(name: "CLibFuzzer", path: "Tests/Processes/Fuzzing/CLibFuzzer"))
    fuzz.dependencies.append("CLibFuzzer")
    fuzz.swiftSettings?.append(.define("LIBFUZZER"))
    fuzz.linkerSettings = [.unsafeFlags([fuzzingFlag, "-use-ld=lld"])]
}
