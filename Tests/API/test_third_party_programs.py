"""test_third_party_programs.py: programs that were written for etcd work with a cluster of ours.

    etcd3gw     a Python library that uses the JSON gateway: keys, transactions, leases, locks, watches
    systemd     reads our unit file, and waits until the server reports that it is ready
    Patroni     keeps PostgreSQL running: it stores in etcd which server is the primary one, and replaces that when it fails
"""
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import threading

from harness import results
from harness.api import pb
from harness.members import STEADY, Cluster, wait_for
from harness.servers import CHECKOUT, KILLED_WITH_SCRIPT, PIP, PROGRAMS, Server, free_ports, work_directory

#: The account that Debian's package creates, because PostgreSQL does not run as root.
ACCOUNT = "postgres"


def gateway(cluster):
    """Uses each part of the library's interface."""
    import etcd3gw
    client = etcd3gw.client(host="127.0.0.1", port=cluster.members[0].port, api_path="/v3/")
    other = etcd3gw.client(host="127.0.0.1", port=cluster.members[1].port, api_path="/v3/")
    events, cancel = client.watch("color")
    seen = []
    reader = threading.Thread(target=lambda: seen.extend(event["kv"]["value"] for event, _ in zip(events, range(2))))
    reader.start()
    client.put("color", "blue")
    assert other.get("color") == [b"blue"]
    assert client.replace("color", "blue", "red") and not client.replace("color", "blue", "green")
    reader.join(60)
    cancel()
    assert seen == [b"blue", b"red"], seen
    assert client.create("shape", "round") and not client.create("shape", "square")
    assert [pair[0] for pair in client.get_prefix("sha")] == [b"round"]
    lease = client.lease(ttl=60)
    client.put("temporary", "x", lease=lease)
    assert lease.refresh() == 60 and lease.keys() == [b"temporary"]
    lease.revoke()
    assert other.get("temporary") == []
    with client.lock("door", ttl=30) as first:
        assert first.is_acquired() and not other.lock("door", ttl=30).acquire()
    assert client.delete("color") and client.delete_prefix("sha")
    assert len(client.members()) == 3 and int(client.status()["dbSize"]) > 0


def systemd(cluster):
    """Plays systemd, which gives the server a socket for its report. The name of the socket can begin with @."""
    removed = cluster.add("ours", learner=True)
    wait_for(removed.status, "the learner's status")
    removed.stop()
    cluster.ask("MemberRemove", pb.MemberRemoveRequest(ID=cluster.identity(removed)))
    cluster.members.remove(removed)
    name = f"@etcd-{os.getpid()}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
        supervisor.bind("\0" + name[1:])
        supervisor.settimeout(60)
        os.environ["NOTIFY_SOCKET"] = name
        server = Server("ours", name="supervised").spawn()
        assert supervisor.recv(100) == b"READY=1"
        assert server.stop() == -signal.SIGTERM
        # systemd would restart a removed member forever if it ended without a report.
        assert removed.spawn().process.wait(60) == 0
        assert supervisor.recv(100) == b"READY=1"
        assert "run `etcdctl member add`" in removed.tail()
        forwarding = subprocess.Popen(KILLED_WITH_SCRIPT + [PROGRAMS["ours"], "gateway", "start", f"--listen-addr=127.0.0.1:{free_ports(1)[0]}"],
                                      stderr=subprocess.DEVNULL)
        assert supervisor.recv(100) == b"READY=1"
        forwarding.kill()
        del os.environ["NOTIFY_SOCKET"]
    removed.close()
    with open(os.path.join(CHECKOUT, "Tutorials", "operations", "etcd.service")) as file:
        unit = file.read().replace("/usr/local/bin/etcd", PROGRAMS["ours"])
    path = os.path.join(work_directory(), "etcd.service")
    with open(path, "w") as file:
        file.write(unit)
    done = subprocess.run(["systemd-analyze", "verify", path], capture_output=True, text=True)
    assert done.returncode == 0 and not done.stderr, done.stderr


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
  data_dir: {folder}/data
  bin_dir: {programs}
  pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
  authentication: {{superuser: {{username: postgres, password: p}}, replication: {{username: copier, password: p}}}}
  parameters: {{unix_socket_directories: {folder}, shared_buffers: 16MB, fsync: "off"}}
"""


class Database:
    """One PostgreSQL server, which Patroni starts and configures."""

    def __init__(self, name, folder, cluster, api_name):
        self.port, self.api = free_ports(2)
        self.folder = os.path.join(folder, name)
        os.mkdir(self.folder)
        self.programs = subprocess.run(["pg_config", "--bindir"], capture_output=True, text=True).stdout.strip() if shutil.which("pg_config") \
            else max(entry.path for entry in os.scandir("/usr/lib/postgresql")) + "/bin"
        settings = os.path.join(self.folder, "patroni.yml")
        with open(settings, "w") as file:
            file.write(SETTINGS.format(name=name, api=self.api, port=self.port, folder=self.folder, programs=self.programs,
                                       api_name=api_name, hosts=[member.address for member in cluster.members]))
        shutil.chown(self.folder, ACCOUNT, ACCOUNT)
        self.log = open(os.path.join(self.folder, "log"), "w")
        self.process = subprocess.Popen(
            ["setpriv", f"--reuid={ACCOUNT}", f"--regid={ACCOUNT}", "--clear-groups"] + KILLED_WITH_SCRIPT
            + ["/usr/bin/python3", "-m", "patroni", settings], stdout=self.log, stderr=self.log, cwd=self.folder, start_new_session=True,
            env={"PATH": os.environ["PATH"], "PYTHONPATH": f"{folder}/packages", "LC_ALL": "C.UTF-8"})

    def is_in_role(self, role):
        return subprocess.run(["curl", "-sf", "-m", "5", "-o", "/dev/null", f"http://127.0.0.1:{self.api}/{role}"]).returncode == 0

    def run(self, statement):
        """Returns what a statement prints. Nothing if it fails."""
        return subprocess.run([f"{self.programs}/psql", "-qtA", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-c", statement],
                              capture_output=True, text=True).stdout.strip()

    def kill(self):
        """Kills Patroni and its server, like a crash of the machine."""
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        try:
            with open(f"{self.folder}/data/postmaster.pid") as file:
                os.kill(int(file.readline()), signal.SIGQUIT)
        except (OSError, ValueError):
            pass


def patroni(cluster, api_name="etcd3", check_primary=lambda name: None):
    """The machine with the primary server and etcd's leader crashes, and the other server takes over. Patroni calls the old API `etcd`."""
    folder = tempfile.mkdtemp(prefix="patroni-")
    os.chmod(folder, 0o755)
    # The account may not be allowed to read the folder with the checkout.
    shutil.copytree(PIP, f"{folder}/packages", ignore=shutil.ignore_patterns("grpc*", "clients", "bin"))
    databases = []
    try:
        databases.append(Database("first", folder, cluster, api_name))
        wait_for(lambda: databases[0].is_in_role("primary"), "the first server", patience=180)
        databases.append(Database("second", folder, cluster, api_name))
        wait_for(lambda: databases[1].is_in_role("replica"), "a copy of the first server", patience=180)
        databases[0].run("CREATE TABLE colors (name text); INSERT INTO colors VALUES ('blue')")
        wait_for(lambda: databases[1].run("SELECT name FROM colors") == "blue", "the row in the copy")
        check_primary("first")
        cluster.leader().kill()
        databases[0].kill()
        wait_for(lambda: databases[1].is_in_role("primary"), "the second server to take over", patience=120)
        # It announces its new role shortly before it accepts writes.
        wait_for(lambda: "red" in databases[1].run("INSERT INTO colors VALUES ('red') RETURNING name"), "a write to the new primary server")
        assert databases[1].run("SELECT name FROM colors ORDER BY name") == "blue\nred"
        check_primary("second")
    except Exception:
        for database in databases:
            with open(os.path.join(database.folder, "log")) as log:
                print(f"---- {database.folder}\n{log.read()[-3000:]}")
        raise
    finally:
        for database in databases:
            database.kill()
        shutil.rmtree(folder, ignore_errors=True)


def main():
    cluster = Cluster(["ours"] * 3, STEADY).start()
    results.run_all([gateway, systemd, patroni], cluster)
    cluster.close()
    results.finish()


if __name__ == "__main__":
    main()
