// swift-tools-version: 6.3
//
// Package.swift: an example that uses the product Raft.

import PackageDescription

let package = Package(
    name: "counter",
    dependencies: [.package(name: "etcd", path: "../../../..")],
    targets: [
        .executableTarget(name: "counter", dependencies: [.product(name: "Raft", package: "etcd")], path: "Sources")
    ]
)
