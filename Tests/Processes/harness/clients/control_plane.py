"""control_plane.py: starts Tutorials/scripts/control-plane for a test.

with ControlPlane([f"http://{server.address}"]) as plane:
    plane.kubectl("create", "deployment", "web", "--image=nginx")
"""

import functools
import os
import subprocess
import tempfile

from harness import servers


@functools.cache
def programs():
    """The directory with the Kubernetes binaries, which `Tests/run.sh all` installs."""
    return subprocess.check_output(
        ["bash", os.path.join(servers.CHECKOUT, "Tutorials/scripts/kubernetes.sh")], stdin=subprocess.DEVNULL, text=True
    ).strip()


def kubectl(kubeconfig, *arguments, input=None, check=True):
    """Returns what kubectl prints. Without `check` it may fail, and the result includes its errors."""
    cache = os.path.join(os.path.dirname(kubeconfig), "cache")
    done = subprocess.run(
        [os.path.join(programs(), "kubectl"), f"--kubeconfig={kubeconfig}", f"--cache-dir={cache}", *arguments],
        input=input or "",
        capture_output=True,
        text=True,
        timeout=300,
    )
    assert done.returncode == 0 or not check, f"kubectl {' '.join(arguments)}: {done.stderr}"
    return done.stdout if check else done.stdout + done.stderr


class ControlPlane:
    """`flags` are those of the script, such as --only-api-server, and those of the API server."""

    def __init__(self, endpoints, flags=()):
        self.directory = tempfile.mkdtemp(prefix="kubernetes-", dir=servers.work_directory())
        self.kubeconfig = os.path.join(self.directory, "kubeconfig")
        self.command = [
            os.path.join(servers.CHECKOUT, "Tutorials/scripts/control-plane"),
            f"--dir={self.directory}",
            f"--port={servers.free_ports(1)[0]}",
            f"--endpoints={','.join(endpoints)}",
            *flags,
        ]

    def __enter__(self):
        self.process = subprocess.Popen(
            servers.KILLED_WITH_SCRIPT + self.command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True
        )
        # `with` does not call __exit__ if the start fails.
        servers.at_end(self.__exit__)
        assert self.process.stdout.readline() == "ready\n", "the control plane does not start"
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()
        self.process.stdout.close()

    def kubectl(self, *arguments, **options):
        return kubectl(self.kubeconfig, *arguments, **options)
