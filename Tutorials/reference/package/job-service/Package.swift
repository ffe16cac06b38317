// swift-tools-version: 6.3
//
// Package.swift: an example that uses the product EtcdClient.

import PackageDescription

let package = Package(
    name: "job-service",
    dependencies: [.package(name: "etcd", path: "../../../..")],
    targets: [
        .executableTarget(
            name: "job-service", dependencies: [.product(name: "EtcdClient", package: "etcd")], path: "Sources")
    ]
)
