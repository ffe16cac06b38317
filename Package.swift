// swift-tools-version: 6.3
//
// Package.swift: two libraries for other packages, and the modules of this one.
//
// A row has the folder of a module, what it depends on, and what its tests need in addition. It leaves out modules that
// come with the named ones. Tutorials/source/modules.md lists all that a module may import, and Tests/Architecture enforces it.
// Everything comes from the toolchain and from Debian's C libraries; no Swift package is fetched.

import PackageDescription

let products: [Product] = [
    .library(name: "EtcdClient", targets: ["EtcdClient"]),
    .library(name: "Raft", targets: ["Raft"]),
]

// MARK: Compiler settings

/// Tests/Fuzzing/fuzz.sh and Tests/run.sh set these variables.
let fuzzing = Context.environment["ETCD_FUZZING"].map { ["-sanitize=\($0)"] } ?? []
let isSanitized = Context.environment["ETCD_TEST_SANITIZE"].map { !$0.isEmpty } ?? false

let strict: [SwiftSetting] =
    [.swiftLanguageMode(.v6), .strictMemorySafety(), .treatAllWarnings(as: .error)]
    + names("ExistentialAny InternalImportsByDefault MemberImportVisibility").map { .enableUpcomingFeature($0) }
    + [.enableExperimentalFeature("Lifetimes")] + (fuzzing.isEmpty ? [] : [.unsafeFlags(fuzzing)])
/// For code that every request passes through, where the check for exclusive access costs a tenth of the time.
let hot: [SwiftSetting] = [.unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))]
/// For code that works for milliseconds at a time. It compiles in a fifth of the time.
let unhurried: [SwiftSetting] = [.unsafeFlags(["-Onone"], .when(configuration: .release))]

/// Files that are neither code nor resources, and the targets that have them.
let excluded: KeyValuePairs = [
    "Protos": "EtcdAPI Protobuf RaftMessages Trace", "Generated/Events.md": "Trace", "list-types": "Kubernetes",
    "Scripts": "RaftTests", "Scenarios": "SimulationTests",
    "Golden": "DiagramsTests EtcdAPITests MVCCTests MembershipTests OfflineDataTests PeersTests RaftMessagesTests",
    "Golden": "StorageThreadsTests WriteAheadLogTests",
]

// MARK: The modules, from the lowest layer to the highest

let pure = [
    c("Sources/Base/CChecksum"),
    module("Base/Bytes", "CChecksum", tests: ""),
    module("Base/Work"),
    module("Base/Containers", "Bytes Work", tests: ""),
    module("Base/Identifiers", tests: ""),
    module("Base/JSON", "Bytes", tests: ""),
    module("Base/GoText", "JSON", tests: ""),
    module("Base/RandomGenerator", "Bytes", tests: ""),
    module("Base/Disk", "Bytes"),
    module("Base/Trace", "Identifiers JSON", tests: ""),
    module("Wire/Protobuf", tests: "RaftMessages"),
    module("Wire/RaftMessages", "Protobuf", tests: ""),
    module("Wire/EtcdAPI", "JSON Protobuf", tests: "RawClient"),
    module("Wire/V2API", "EtcdAPI GoText Trace"),
    target("Sources/Wire/Kubernetes", "EtcdAPI GoText Trace", embedding: "Types.txt"),
    module("Consensus/Raft", "RaftMessages RandomGenerator Trace", tests: ""),
    module("Storage/BoltFile", tests: "Simulation"),
    module("Storage/Backend", "BoltFile JSON RaftMessages", tests: "RawClient"),
    module("Storage/WriteAheadLog", "Disk RaftMessages", tests: "Files Simulation"),
    module("Storage/MemberStorage", "Backend Raft WriteAheadLog"),
    module("StateMachine/MVCC", "Backend EtcdAPI Trace", tests: "RawClient"),
    module("StateMachine/Watch", "MVCC", tests: ""),
    module("StateMachine/Membership", "Backend EtcdAPI", tests: "TLS"),
    module("StateMachine/Alarms", "Backend EtcdAPI Trace"),
    module("StateMachine/Auth", "Backend EtcdAPI Trace", tests: ""),
    module("StateMachine/Leases", "Backend EtcdAPI Trace"),
    module("StateMachine/StateMachine", "Alarms Auth Leases MVCC Membership", tests: ""),
    module("Member/Member", "Raft StateMachine Watch", tests: "MemoryShell"),
    module("Simulation/Simulation", "Member MemberStorage", tests: ""),
    module("Simulation/Course", "Simulation"),
    module("Simulation/MemoryShell", "Member"),
    module("Simulation/Disasters", "MemoryShell Simulation"),
]

let shell = [
    c("Sources/System/CFiles"),
    library("COpenSSL", "libssl-dev"), library("CZlib", "zlib1g-dev"), library("CYAML", "libyaml-dev"),
    library("CCrypt", "libcrypt-dev"), library("CUV", "libuv1-dev"), library("CResolver", "libc6-dev"),
    library("CNGHTTP2", "libnghttp2-dev"), library("CCiphers", "libssl-dev"),
    module("System/Files", "CFiles Disk", tests: "Simulation"),
    module("System/Faults", "Files"),
    module("System/TLS", "COpenSSL", tests: ""),
    module("System/Zlib", "CZlib", tests: ""),
    module("System/YAML", "CYAML", tests: ""),
    module("System/Crypt", "CCrypt", tests: ""),
    module("System/Ciphers", "CCiphers"),
    module("System/EventLoop", "CResolver CUV", tests: "Files"),
    module("System/HTTP2Session", "CNGHTTP2", tests: ""),
    module("System/TraceFiles", "Files Trace", tests: "Simulation"),
    module("Net/HTTP", "EventLoop HTTP2Session TLS", tests: "RawClient"),
    module("Net/GRPC", "HTTP Protobuf Zlib", tests: "RawClient"),
    module("Net/Peers", "Faults HTTP RaftMessages Trace", tests: "RawClient Zlib"),
    module("Net/OpenTelemetry", "Files GRPC Trace"),
    module("Client/EtcdCaller", "EtcdAPI GRPC", tests: "RawClient"),
    module("Client/EtcdClient", "EtcdCaller Files"),
    module("Server/StorageThreads", "Faults MemberStorage", tests: "RawClient Simulation"),
    module("Server/ServerSettings", "Crypt EventLoop Files GoText Membership YAML"),
    module(
        "Server/EtcdServer", "EtcdCaller Member OpenTelemetry Peers ServerSettings StorageThreads TraceFiles V2API",
        tests: "RawClient"),
    module("Tools/GRPCProxy", "CommandTree EtcdServer"),
    module("Tools/OptionReader", tests: ""),
    module("Tools/CommandTree", "Files GoText", tests: ""),
    module("Tools/ToolConnection", "CommandTree EtcdCaller"),
    module("Tools/V2Commands", "EtcdCaller OfflineData"),
    module("Tools/OfflineData", "CommandTree Kubernetes Member MemberStorage TLS V2API", tests: ""),
    program("Sources/Tools/etcd", "GRPCProxy"),
    program("Sources/Tools/etcdctl", "ToolConnection V2Commands", unhurried),
    program("Sources/Tools/etcdutl", "Ciphers OfflineData ToolConnection YAML"),
    program("Sources/Tools/examiner", "Course Files OptionReader"),
    program(
        "Sources/Tools/playground",
        "CommandTree EtcdCaller Graphviz KubernetesStory OptionReader Prompts Replay TraceFiles etcd etcdctl"),
    program("Sources/Tools/MessageGenerator", "Files Protobuf", unhurried),
]

/// The files of a replay become arrays of bytes, so a program stays a single file.
let page = """
    Page.html Page.css Start.js Chapter.js Viewer.js Stage.js Elements.js Axis.js MembersView.js LogsView.js
    KeysView.js RequestView.js SentenceView.js Controls.js Search.js Address.js Live.js Overview.js Film.js
    Flights.js Ring.js RingLayout.js RingMember.js Ring.css
    """

let visualizer = [
    library("CGraphviz", "libgraphviz-dev", in: "Visualizer", pkgConfig: "libgvc"),
    target("Visualizer/ReplayPage", "", unhurried, embedding: page),
    target("Visualizer/Catalogue", "Containers Identifiers", embedding: "Messages.txt"),
    module("Visualizer/Graphviz", "CGraphviz", tests: ""),
    module("Visualizer/TraceModel", "Files Trace", tests: "Simulation TLAExport"),
    module("Visualizer/Diagrams", "TraceModel", tests: "Graphviz Simulation"),
    module("Visualizer/Exports", "Diagrams"),
    module("Visualizer/TLAExport", "TraceModel"),
    module("Visualizer/Replay", "Diagrams ReplayPage"),
    module("Visualizer/Prompts", "Diagrams"),
    module("Visualizer/Sandbox", "Disasters Prompts Replay", tests: ""),
    module("Visualizer/Evidence", "Catalogue EtcdCaller OfflineData TraceModel"),
    module("Visualizer/Diagnosis", "Diagrams Evidence"),
    target(
        "Visualizer/KubernetesStory", "Diagrams EtcdCaller Kubernetes OfflineData ReplayPage", unhurried,
        embedding: "Steps.html Steps.css Steps.js Switch.html"),
    program(
        "Visualizer/visualizer", "Diagnosis Disasters Exports Graphviz KubernetesStory OptionReader Replay TLAExport"),
]

/// The functions that the simulated kernel replaces.
let replaced = """
    malloc calloc realloc free aligned_alloc posix_memalign malloc_usable_size swift_allocObject swift_stdlib_random
    RAND_bytes uv_queue_work uv_signal_start etcd_threshold
    """

/// Tests that belong to no module, and programs for tests.
let testing = [
    test("Tests/Architecture", named: "ArchitectureTests"),
    test("Tests/Tools/MessageGeneratorTests"),
    test("Tests/Visualizer/visualizerTests", "Diagrams Simulation"),
    test("Tests/Benchmarks/LogBenchmarks", "StorageThreads"),
    test("Tests/Benchmarks/StoreBenchmarks", "MVCC"),
    target("Tests/Net/RawClient", "EventLoop"),
    target("Tests/Benchmarks/AllocationCounter"),
    target("Tests/WholeServer/SystemCalls"),
    target("Tests/WholeServer/SimulatedKernel", "EventLoop Simulation SystemCalls", hot),
    program("Tests/WholeServer/whole-server", "GRPCProxy OptionReader SimulatedKernel", replacing: replaced),
    program("Tests/Net/netserver", "EtcdAPI GRPC OptionReader"),
    program("Tests/Simulation/own-student", "Files Raft"),
    program("Tests/Server/crashwriter", "StorageThreads"),
    program("Tests/Benchmarks/MessageBenchmarks", "AllocationCounter EtcdAPI RaftMessages"),
    program("Tests/Benchmarks/loader", "EtcdAPI GRPC RandomGenerator"),
    [
        .executableTarget(
            name: "fuzz",
            dependencies: list("Crypt GRPC Peers Simulation YAML" + (fuzzing.isEmpty ? "" : " CLibFuzzer")),
            path: "Tests/Fuzzing", exclude: names("CLibFuzzer fuzz.sh replay.sh floors.txt"),
            swiftSettings: strict + (fuzzing.isEmpty ? [] : [.define("LIBFUZZER")]),
            linkerSettings: [inRelease(fuzzing.isEmpty ? ["-static-stdlib"] : fuzzing + ["-use-ld=lld"])])
    ],
    fuzzing.isEmpty ? [] : [.systemLibrary(name: "CLibFuzzer", path: "Tests/Fuzzing/CLibFuzzer")],
]

let package = Package(name: "etcd", products: products, targets: (pure + shell + visualizer + testing).flatMap { $0 })

// MARK: What a row means

/// A module, and its tests in `Tests/<layer>/<name>Tests`. Above `Base`, all modules have four dependencies in common.
func module(_ place: String, _ uses: String = "", tests: String? = nil) -> [Target] {
    let (layer, name) = (String(place.prefix { $0 != "/" }), name(place))
    let shared = "Bytes Containers Identifiers Work "
    let isHot = names("System Net").contains(layer) || names("EtcdServer Trace").contains(name)
    let isUnhurried = names("CommandTree Diagnosis OfflineData ServerSettings ToolConnection V2Commands").contains(name)
    let code = target(
        layer == "Visualizer" ? place : "Sources/\(place)", layer == "Base" ? uses : shared + uses,
        isHot ? hot : isUnhurried ? unhurried : [])
    guard let tests else { return code }
    // The tests of Diagrams examine every pixel of 600 images.
    let speed = name == "Diagrams" ? [] : unhurried
    return code + test("Tests/\(place)Tests", "\(shared) RandomGenerator \(name) \(tests)", speed)
}

/// A release build is linked statically, so it runs on any Linux and starts in a third of the time. The files in
/// `Static` name the static version of each C library. A sanitizer needs shared libraries.
func program(_ path: String, _ uses: String, _ settings: [SwiftSetting] = [], replacing: String = "") -> [Target] {
    let linking = ["-static-stdlib", "-L\(Context.packageDirectory)/Sources/System/Static"]
    let wraps = names(replacing).flatMap { ["-Xlinker", "--wrap=\($0)"] }
    let program = Target.executableTarget(
        name: name(path), dependencies: list("Bytes Containers Identifiers Work \(uses)"), path: path,
        swiftSettings: strict + settings,
        linkerSettings: [inRelease(isSanitized ? ["-Xlinker", "--export-dynamic"] : linking)])
    if !wraps.isEmpty { program.linkerSettings?.append(.unsafeFlags(wraps)) }
    return [program]
}

func target(_ path: String, _ uses: String = "", _ settings: [SwiftSetting] = [], embedding: String = "") -> [Target] {
    [
        .target(
            name: name(path), dependencies: list(uses), path: path, exclude: exclusions(path),
            resources: names(embedding).map { .embedInCode($0) }, swiftSettings: strict + settings)
    ]
}

func test(_ path: String, _ uses: String = "", _ settings: [SwiftSetting] = [], named: String? = nil) -> [Target] {
    [
        .testTarget(
            name: named ?? name(path), dependencies: list(uses), path: path, exclude: exclusions(path),
            swiftSettings: strict + settings)
    ]
}

func library(_ name: String, _ debian: String, in folder: String = "Sources/System", pkgConfig: String? = nil)
    -> [Target]
{
    [.systemLibrary(name: name, path: "\(folder)/\(name)", pkgConfig: pkgConfig, providers: [.apt([debian])])]
}

func c(_ path: String) -> [Target] { [.target(name: name(path), path: path)] }
func name(_ path: String) -> String { String(path.split(separator: "/").last!) }
func names(_ text: String) -> [String] { text.split(whereSeparator: \.isWhitespace).map(String.init) }
func list(_ text: String) -> [Target.Dependency] { Set(names(text)).sorted().map { .byName(name: $0) } }
func exclusions(_ path: String) -> [String] { excluded.filter { names($1).contains(name(path)) }.map(\.key) }
func inRelease(_ flags: [String]) -> LinkerSetting { .unsafeFlags(flags, .when(configuration: .release)) }
