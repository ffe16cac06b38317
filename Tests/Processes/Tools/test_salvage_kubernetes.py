"""test_salvage_kubernetes.py: a real control plane survives a corrupt directory, and gets a deleted namespace back."""

import re

import pytest

from harness.clients.control_plane import ControlPlane
from harness.members import wait_for
from harness.servers import Server
from harness.storage.salvage import PAGE, Salvaged, ask, backup, database_of, flip, logs_of, overwrite, pages_with

pytestmark = [pytest.mark.prerelease, pytest.mark.kubernetes, pytest.mark.slow]
#: How many seconds to wait for the control plane.
PATIENCE = 300


def test_a_control_plane_runs_again_and_a_deleted_namespace_comes_back():
    """Both scenarios share a control plane, which is slow to start. It keeps running throughout, so its caches must
    notice each change."""
    server = Server("ours").start()
    with ControlPlane([f"http://{server.address}"]) as plane:

        def shop_objects():
            """Returns the names of the ConfigMaps, Deployments and Pods in the namespace."""
            return set(
                plane.kubectl(
                    "get", "configmap,deployment,pod", "-n", "shop", "-o", "name", "--request-timeout=20s", check=False
                ).split()
            )

        def restart_from(salvaged):
            """Restarts the server from the salvaged data, and waits until Kubernetes lists every object again."""
            assert salvaged.code == 0, salvaged
            server.directory = salvaged.directory
            server.start()
            wait_for(lambda: shop_objects() == expected, "the objects of the namespace", PATIENCE)

        plane.kubectl("create", "namespace", "shop")
        plane.kubectl("create", "configmap", "prices", "-n", "shop", "--from-literal=tea=three-coins")
        plane.kubectl("create", "deployment", "web", "-n", "shop", "--image=nginx")
        # Wait for four objects: our two, the Pod, and the kube-root-ca.crt ConfigMap that every namespace gets.
        expected = wait_for(
            lambda: len(names := shop_objects()) == 4 and all("/" in name for name in names) and names,
            "a pod",
            PATIENCE,
        )

        # First scenario: corrupt the same value in the WAL and the database, so the server refuses to start.
        server.kill()
        wal = logs_of(server.directory)[0]
        database = database_of(server.directory)
        flip(wal, wal.read_bytes().index(b"three-coins"))
        for start in pages_with(database, b"three-coins"):
            overwrite(database, start, bytes(PAGE))
        assert server.spawn().process.wait(PATIENCE) == 1
        restart_from(Salvaged(server.directory))

        # Second scenario: delete the namespace and compact its history away. The backup and the WAL together must take
        # us back to the revision just before the deletion began.
        saved = backup(server)
        plane.kubectl("create", "configmap", "after-the-backup", "-n", "shop")
        expected.add("configmap/after-the-backup")
        plane.kubectl("delete", "namespace", "shop", "--timeout=250s")
        ask(server, "Compact", revision=ask(server, "Range", key=b"a").header.revision, physical=True)
        server.stop()
        history = Salvaged(server.directory, saved, flags=["--history", "/registry/namespaces/shop"]).report
        revision = int(re.search(r"(?m)^(\d+) .* Namespace shop  is being deleted", history)[1]) - 1
        restart_from(Salvaged(server.directory, saved, flags=[f"--until-revision={revision}"]))
        assert plane.kubectl("get", "namespace", "shop", "-o", "jsonpath={.status.phase}") == "Active"
        assert plane.kubectl("get", "configmap", "prices", "-n", "shop", "-o", "jsonpath={.data.tea}") == "three-coins"
        plane.kubectl("scale", "deployment", "web", "-n", "shop", "--replicas=2")
        wait_for(lambda: len(shop_objects()) == 6, "the controllers to create another pod", PATIENCE)
