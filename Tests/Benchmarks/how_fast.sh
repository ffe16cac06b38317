#!/usr/bin/env bash
# Tests/Benchmarks/how_fast.sh: measures this server beside etcd, and writes Tutorials/reference/how-fast.md with its plots,
# and the table in README.md.
#
#     bash Tests/Benchmarks/how_fast.sh               the page; it needs a quiet machine and 3 GB of disk
#     bash Tests/Benchmarks/how_fast.sh small         a small run that only checks this command; writes to .build/tests/how-fast/
#     bash Tests/Benchmarks/how_fast.sh kubernetes    prints what the calls of Kubernetes cost with 300,000 keys; writes nothing
#
# how_fast.py explains the loads. Needs etcd in .build/release/, and the packages that Tests/run.sh fetches.
set -euo pipefail
cd "$(dirname "$0")/../.."
export ETCD_PIP=${ETCD_PIP:-$PWD/.pip}
export PYTHONPATH=$PWD/Tests/Interop:$ETCD_PIP${PYTHONPATH:+:$PYTHONPATH}
exec python3 Tests/Benchmarks/how_fast.py "$@"
