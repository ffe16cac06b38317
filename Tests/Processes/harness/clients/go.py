"""go.py: compiles Go programs with Debian 13's compiler and libraries, including etcd's own client."""

import fcntl
import os
import subprocess

from harness.servers import DEBIAN

RELEASE = os.path.join(DEBIAN, "trixie")
#: Builds share the cache only if their flags are equal. Less debug information and garbage collection make the compiler
#: faster, and do not change the code that it produces.
FAST_COMPILE_ENV = {"GOFLAGS": "-trimpath -gcflags=all=-dwarf=false", "GOGC": "400"}


def go(*arguments, folder=None):
    """Runs `go` under a lock, so that a concurrent caller finds gRPC in the cache instead of compiling it again."""
    program = f"{RELEASE}/usr/lib/go-1.24/bin/go"
    assert os.access(program, os.X_OK), f"There is no {program}. `bash Tests/run.sh all` fetches it."
    environment = {
        **os.environ,
        "GOROOT": f"{RELEASE}/usr/lib/go-1.24",
        "GOPATH": f"{RELEASE}/usr/share/gocode",
        "GOCACHE": f"{RELEASE}/go-cache",
        "GO111MODULE": "off",
        "GOPROXY": "off",
        "CGO_ENABLED": "0",
        **FAST_COMPILE_ENV,
    }
    with open(f"{RELEASE}/go.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        subprocess.run(["nice", "-n", "5", program, *arguments], cwd=folder, env=environment, check=True)
