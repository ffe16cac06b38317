// swift-tools-version: 6.3
//
// Package.swift: an example that uses the product EtcdClient.

import PackageDescription

let package = Package(
    name: "leader-service",
    dependencies: [.package(name: "etcd", path: "../../../..")],
    targets: [
        .executableTarget(
            name: "leader-service", dependencies: [.product(name: "EtcdClient", package: "etcd")], path: "Sources")
    ]
)
