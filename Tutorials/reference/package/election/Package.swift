// swift-tools-version: 6.3
//
// Package.swift: an example that uses the product Raft.

import PackageDescription

let package = Package(
    name: "election",
    dependencies: [.package(name: "etcd", path: "../../../..")],
    targets: [
        .executableTarget(name: "election", dependencies: [.product(name: "Raft", package: "etcd")], path: "Sources")
    ]
)
