"""test_command_line.py: the binaries find their arguments, and `etcd gateway` checks its flags and limits."""

import os
import resource
import subprocess

import pytest

from harness.members import PATIENCE
from harness.servers import PROGRAMS, SANITIZE, free_ports, program, work_directory

#: A library that sets an environment variable when it's loaded, as libfaketime does.
SETTER = """
#include <stdlib.h>
__attribute__((constructor)) static void set(void) { setenv("A_NEW_VARIABLE", "1", 1); }
"""


@pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer must be the first library")
@pytest.mark.parametrize("name", ["etcd", "etcdctl", "etcdutl", "visualizer"])
def test_a_library_that_sets_a_variable_hides_no_argument(name):
    library = os.path.join(work_directory(), "setter.so")
    subprocess.run(["clang", "-shared", "-fPIC", "-o", library, "-xc", "-"], input=SETTER, text=True, check=True)
    # With this invalid log level, a server that has lost its flags exits instead of starting a cluster.
    environment = {**os.environ, "LD_PRELOAD": library, "ETCD_LOG_LEVEL": "none"}
    done = subprocess.run(
        [program(name), "--no-such-flag"],
        env=environment,
        cwd=work_directory(),
        capture_output=True,
        text=True,
        timeout=PATIENCE,
    )
    assert "no-such-flag" in done.stderr


@pytest.mark.etcd
@pytest.mark.parametrize("flag", ["--insecure-discovery=banana", "--retry-delay=banana", "--banana", "--endpoints"])
def test_the_tcp_proxy_rejects_a_bad_flag_like_etcd(flag):
    def error(kind):
        done = subprocess.run([PROGRAMS[kind], "gateway", "start", flag], capture_output=True, text=True, timeout=10)
        return done.returncode, done.stderr.splitlines()[0]

    assert error("ours") == error("real")


def test_the_tcp_proxy_raises_its_limit_of_open_files():
    command = [program("etcd"), "gateway", "start", f"--listen-addr=127.0.0.1:{free_ports(1)[0]}"]
    with subprocess.Popen(["prlimit", "--nofile=100:1000", *command], stderr=subprocess.PIPE, text=True) as proxy:
        first_log_line = proxy.stderr.readline()
        limits = resource.prlimit(proxy.pid, resource.RLIMIT_NOFILE)
        proxy.kill()
    assert "ready to proxy" in first_log_line
    assert limits == (1000, 1000)
