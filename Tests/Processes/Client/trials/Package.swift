// swift-tools-version: 6.3
//
// Package.swift: tests that see both products as another package does.

import PackageDescription

let package = Package(
    name: "trials",
    dependencies: [.package(name: "etcd", path: "../../../..")],
    targets: [
        .executableTarget(
            name: "trials",
            dependencies: [.product(name: "EtcdClient", package: "etcd"), .product(name: "Raft", package: "etcd")],
            path: "Sources")
    ]
)
