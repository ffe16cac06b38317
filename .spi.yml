# Tells the Swift Package Index which products to document. Only Linux has both.
version: 1
builder:
  configs:
    - platform: linux
      swift_version: "6.3"
      documentation_targets: [EtcdClient, Raft]
