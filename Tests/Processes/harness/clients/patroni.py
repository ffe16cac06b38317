"""patroni.py: two PostgreSQL servers under Patroni, which keeps its leader key in a cluster of ours."""

import http.client
import os
import shutil
import signal
import subprocess
import sysconfig
import tempfile
import time
import urllib.request
from pathlib import Path

from harness.members import wait_for
from harness.servers import KILLED_WITH_SCRIPT, at_end, free_ports

#: The account that Debian's package creates, because PostgreSQL does not run as root.
ACCOUNT = "postgres"
SETTINGS = """
scope: demo
name: {name}
restapi: {{listen: "127.0.0.1:{api}", connect_address: "127.0.0.1:{api}"}}
{api_name}: {{hosts: {hosts}}}
bootstrap:
  dcs: {{ttl: 20, loop_wait: 1, retry_timeout: 9}}
  initdb: [{{encoding: UTF8}}, {{auth: trust}}]
postgresql:
  listen: "127.0.0.1:{port}"
  connect_address: "127.0.0.1:{port}"
  data_dir: {directory}/data
  bin_dir: {programs}
  pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
  authentication: {{superuser: {{username: postgres, password: p}}, replication: {{username: copier, password: p}}}}
  parameters: {{unix_socket_directories: {directory}, shared_buffers: 16MB, fsync: "off"}}
"""


class Database:
    """One PostgreSQL server, which Patroni starts and configures."""

    def __init__(self, name, directory, cluster, api_name):
        self.port, self.api = free_ports(2)
        self.directory = os.path.join(directory, name)
        os.mkdir(self.directory)
        self.programs = (
            subprocess.run(["pg_config", "--bindir"], capture_output=True, text=True).stdout.strip()
            if shutil.which("pg_config")
            else max(entry.path for entry in os.scandir("/usr/lib/postgresql")) + "/bin"
        )
        config_path = os.path.join(self.directory, "patroni.yml")
        with open(config_path, "w") as file:
            file.write(
                SETTINGS.format(
                    name=name,
                    api=self.api,
                    port=self.port,
                    directory=self.directory,
                    programs=self.programs,
                    api_name=api_name,
                    hosts=[member.address for member in cluster.members],
                )
            )
        shutil.chown(self.directory, ACCOUNT, ACCOUNT)
        log = Path(self.directory, "log")
        with open(log, "w") as file:
            self.process = subprocess.Popen(
                ["setpriv", f"--reuid={ACCOUNT}", f"--regid={ACCOUNT}", "--clear-groups"]
                + KILLED_WITH_SCRIPT
                + ["/usr/bin/python3", "-m", "patroni", config_path],
                stdout=file,
                stderr=file,
                cwd=self.directory,
                start_new_session=True,
                env={"PATH": os.environ["PATH"], "PYTHONPATH": f"{directory}/packages", "LC_ALL": "C.UTF-8"},
            )
        # pytest shows this only after a failure.
        at_end(lambda: print(f"---- {name}\n{log.read_text()[-3000:]}"))
        at_end(self.kill)

    def is_in_role(self, role):
        """Asks Patroni's health check whether this server is the "primary" or a "replica"."""
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{self.api}/{role}", timeout=5):
                return True
        except (OSError, http.client.HTTPException):
            time.sleep(0.25)  # Each request costs Patroni a query.
            return False

    def run(self, statement):
        """Returns a SQL statement's output, which is empty if it fails."""
        psql = [f"{self.programs}/psql", "-qtA", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres"]
        return subprocess.run([*psql, "-c", statement], capture_output=True, text=True).stdout.strip()

    def kill(self):
        """Kills Patroni and its server, like a crash of the machine."""
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        try:
            with open(f"{self.directory}/data/postmaster.pid") as file:
                os.kill(int(file.readline()), signal.SIGQUIT)
        except (OSError, ValueError):
            pass


def fail_over(cluster, api_name, check_primary=lambda name: None):
    """Kills the primary and etcd's leader together, and checks that the replica takes over.

    `api_name` is Patroni's name for the API. It calls the v2 API `etcd`.
    """
    # The account may not be allowed to read the checkout or the work directory.
    directory = tempfile.mkdtemp(prefix="patroni-")
    at_end(shutil.rmtree, directory, ignore_errors=True)
    os.chmod(directory, 0o755)
    shutil.copytree(
        sysconfig.get_path("purelib"),
        f"{directory}/packages",
        ignore=shutil.ignore_patterns("grpc*", "pip", "*pytest", "pygments"),
    )

    # Start a primary and a replica, and check that a row replicates.
    first = Database("first", directory, cluster, api_name)
    wait_for(lambda: first.is_in_role("primary"), "the first server", patience=180)
    second = Database("second", directory, cluster, api_name)
    wait_for(lambda: second.is_in_role("replica"), "a copy of the first server", patience=180)
    first.run("CREATE TABLE colors (name text); INSERT INTO colors VALUES ('blue')")
    wait_for(lambda: second.run("SELECT name FROM colors") == "blue", "the row in the copy")
    check_primary("first")

    # Patroni now has to fail over while etcd is electing a leader of its own.
    cluster.leader().kill()
    first.kill()
    wait_for(lambda: second.is_in_role("primary"), "the second server to take over", patience=120)
    # It announces its new role shortly before it accepts writes.
    wait_for(
        lambda: "red" in second.run("INSERT INTO colors VALUES ('red') RETURNING name"),
        "a write to the new primary server",
    )
    assert second.run("SELECT name FROM colors ORDER BY name") == "blue\nred"
    check_primary("second")
