"""Code that the process tests share.

Start with servers.py, which launches one server, and members.py, which launches a cluster.

    clients/      ways to talk to a server, from raw HTTP/2 to Patroni and Kubernetes
    workloads/    generated traffic: random calls, concurrent clients, upgrades and benchmarks
    faults/       partitions, slow links, injected disk and network faults, and a proxy that misbehaves on purpose
    checkers/     what must hold afterward: linearizability, complete watches, the same replies as etcd
    storage/      inspecting, corrupting and restoring data directories and snapshots
    ui/           driving the visualizer, the playground and a browser

A helper for one directory's subject lives in that directory, next to its tests.
"""
