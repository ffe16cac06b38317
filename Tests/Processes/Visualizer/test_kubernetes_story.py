"""test_kubernetes_story.py: `visualizer kubernetes` describes what Kubernetes did, as far as the history shows it.

The recording of Tutorials/visualizer/kubernetes.md is shown from a file, from etcd and from our server, and in a
browser. Then a real control plane writes a new history. Its audit log records who made each request, so we can check
the writers that we name.
"""

import gzip
import json
import os
import pathlib
import re
import subprocess
import time

import pytest

from harness.clients.control_plane import ControlPlane
from harness.servers import CHECKOUT, ETCDCTL, ETCDUTL, Server, work_directory
from harness.ui.browser import Browser
from harness.ui.playground import PlaygroundCLI
from harness.ui.visualizer import visualizer

FILES = pathlib.Path(CHECKOUT, "Tutorials/visualizer/kubernetes")
TRACE = str(FILES / "conflict.ndjson")
#: For each lane, the suffix of the user name that its component has in the audit log.
USERS = {
    "scheduler": "kube-scheduler",
    "garbage collector": "generic-garbage-collector",
    "kubelet": "admin",
    "kubectl": "admin",
    **{
        f"{kind} controller": f":{kind.lower()}-controller"
        for kind in ("Deployment", "ReplicaSet", "StatefulSet", "Job")
    },
}


@pytest.fixture
def recording():
    path = pathlib.Path(work_directory(), "recording.db")
    path.write_bytes(gzip.decompress((FILES / "recording.db.gz").read_bytes()))
    return str(path)


def render(*words, **options):
    return visualizer("kubernetes", "--width=500", *words, **options).stdout


def steps(*words):
    """Returns the steps that the HTML replay embeds as JSON."""
    return json.loads(
        re.search(r'<script id="steps" type="application/json">(.*?)</script>', render("--format=html", *words))[1]
    )


def etcdctl(server, *words):
    return subprocess.run(
        [ETCDCTL, f"--endpoints={server.address}", *words], check=True, capture_output=True, text=True
    ).stdout


@pytest.mark.prerelease
def test_each_revision_is_shown_or_counted_in_text_picture_and_replay(recording):
    text = render(recording)
    replay_steps = steps(recording)
    shown = [int(number) for number in re.findall(r"(?m)^\W+(?:\d+ ⇢ )?(\d+): ", text)]
    omitted = sum(map(int, re.findall(r"\d+", re.search(r"Omitted: (.*)", text)[1])))
    newest = steps(recording, "--all")[-1]["revision"]

    # An empty store is at revision 1, so there's one write fewer than the newest revision.
    assert len(shown) + omitted == newest - 1, f"{len(shown)} are shown and {omitted} counted, of {newest - 1}"
    assert replay_steps[0]["caption"].startswith("kubectl creates Deployment"), "the startup is not folded"
    assert shown == [step["revision"] for step in replay_steps], "the replay has other revisions than the text"
    assert all(step["caption"] in text for step in replay_steps), "the replay has other sentences than the text"
    drawn = re.findall(r">(\d+)</text>", render(recording, "--format=svg"))
    assert list(map(int, drawn)) == shown, "the picture has other revisions than the text"
    assert all(
        f'resourceVersion: "{step["revision"]}"' in step["yaml"] for step in replay_steps if not step["isDeletion"]
    ), "a resourceVersion is not the revision"


@pytest.mark.prerelease
def test_a_conflict_is_shown_only_if_it_was_recorded_or_as_a_supposition(recording):
    refused = [step for step in steps(recording, "--traces", TRACE) if step["revision"] is None]
    assert len(refused) == 1 and refused[0]["certainty"] == "inferred", f"the trace has one conflict: {refused}"
    assert "×" not in render(recording), "a snapshot cannot show a conflict"
    first, _, last = [str(step["revision"]) for step in steps(recording, "--name=settings")]
    assert "Hypothetical, not recorded" in render(recording, "--stale", first), "--stale must say that it only supposes"
    assert "no conflict" in visualizer("kubernetes", recording, "--stale", last, status=1).stderr, (
        "the newest version is not stale"
    )


@pytest.mark.etcd
@pytest.mark.parametrize("kind", ["real", "ours"])
@pytest.mark.prerelease
def test_a_server_tells_the_same_as_the_file_and_says_what_was_compacted(recording, kind):
    kubectl_revisions = [step["revision"] for step in steps(recording) if step["caption"].startswith("kubectl")]
    revisions_flag = f"--revisions={kubectl_revisions[1]}-"
    directory = os.path.join(work_directory(), kind)
    subprocess.run(
        [ETCDUTL, "snapshot", "restore", recording, f"--data-dir={directory}"], check=True, capture_output=True
    )
    # The recording is of version 3.7, which Debian's etcd does not notice.
    server = Server(kind, directory)
    server.version = None
    url = f"http://{server.start().address}"
    assert steps(url, revisions_flag) == steps(recording, revisions_flag), f"{kind} tells another story than the file"

    # Compact everything before the second kubectl command, and add a key with terminal and HTML escapes.
    etcdctl(server, "compact", "--physical", str(kubectl_revisions[1] - 1))
    etcdctl(server, "put", "/registry/pods/default/\x1b[31m</script>", "k8s")
    text = render(url)
    assert f"up to revision {kubectl_revisions[1] - 1} is compacted" in text and "creates Deployment" not in text, (
        f"{kind}:\n{text}"
    )
    assert "from nginx:1.27 to nginx:1.28" in text, f"{kind}: the value before the compaction is missing"
    assert "\x1b" not in text and "not an object" in steps(url)[-1]["caption"], "a hostile key is not escaped"

    # The stopped server's data directory must give the same steps as its endpoint did.
    remote = steps(url, "--keys=/registry/deployments,/registry/pods")
    server.stop()
    assert steps(directory, "--keys=/registry/deployments,/registry/pods") == remote, (
        f"the directory of {kind} tells another story"
    )


@pytest.mark.browser
def test_keys_and_clicks_move_through_the_revisions(recording):
    page = pathlib.Path(work_directory(), "story.html")
    expected = steps(recording)
    render(recording, "--format=html", "-o", str(page))
    with Browser() as browser:
        browser.load(page.as_uri(), "Boolean(document.querySelector('.event-text'))")
        browser.press("ArrowRight")
        assert browser.text(".event-text") == expected[1]["caption"], "the arrow key does not lead to the second step"
        assert str(expected[1]["revision"]) in browser.text("mark"), "the object does not show its resourceVersion"
        browser.click(".event-cause .link")
        assert browser.text(".event-text") == expected[0]["caption"], "the link does not lead to the trigger"


@pytest.mark.browser
@pytest.mark.prerelease
def test_the_playground_draws_the_last_command_and_its_replay_has_the_story():
    page = pathlib.Path(work_directory(), "run.html")

    def put(name, manager):
        fields = [{"manager": manager, "fieldsV1": {"f:spec": {}}}]
        pizza = {
            "apiVersion": "example.com/v1",
            "kind": "Pizza",
            "metadata": {"name": name, "managedFields": fields},
            "spec": {},
        }
        return f"put /registry/example.com/pizzas/{name} '{json.dumps(pizza)}'"

    script = [put("one", "kubectl-create"), put("two", "kubectl-edit"), "draw kubernetes", f"replay {page}"]
    output = PlaygroundCLI().run("", script="\n".join(script))
    assert "3: kubectl creates Pizza two" in output and "creates Pizza one" not in output, output
    with Browser() as browser:
        browser.load(page.as_uri(), "Boolean(document.getElementById('kubernetes'))")
        browser.click("#kubernetes")
        sentence = browser.wait_for(
            "document.getElementById('kubernetes-view').contentDocument.querySelector('.event-text')?.textContent"
        )
        assert sentence == "kubectl creates Pizza one", f"the view begins with `{sentence}`"


def run_workload(plane):
    """Gives each component in USERS something to write, and waits for the deleted Deployment's pods to go."""

    def run(command):
        plane.kubectl(*command.split())

    template = {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"name": "db", "image": "postgres"}]}}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "db"}}, "template": template}
    plane.kubectl(
        "create",
        "-f",
        "-",
        input=json.dumps({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}),
    )
    run("create job pi --image=perl")
    run("create secret generic db --from-literal=password=hunter2")
    run('patch secret db -p {"stringData":{"password":"hunter3"}}')
    run("create deployment web --image=nginx --replicas=2")
    run("rollout status deployment web")
    run("scale deployment web --replicas=1")
    run("rollout status deployment web")
    run("rollout status statefulset db")
    run("wait --for=condition=Complete --timeout=280s job/pi")
    run("delete deployment web")
    deadline = time.monotonic() + 280
    while "web-" in plane.kubectl("get", "pods") and time.monotonic() < deadline:
        time.sleep(0.5)


@pytest.mark.kubernetes
@pytest.mark.prerelease
def test_the_audit_log_of_a_real_control_plane_confirms_the_writers():
    policy = pathlib.Path(work_directory(), "policy.json")
    log = pathlib.Path(work_directory(), "audit.log")
    rules = [{"level": "Metadata", "verbs": ["create", "update", "patch", "delete"], "namespaces": ["default"]}]
    policy.write_text(json.dumps({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": rules}))
    server = Server("ours").start()
    url = f"http://{server.address}"
    with ControlPlane(
        [url], [f"--audit-policy-file={policy}", f"--audit-log-path={log}", "--etcd-compaction-interval=0"]
    ) as plane:
        run_workload(plane)

    # Whenever a step names a writer, the audit log must have a request from that user for the same object.
    requests = [json.loads(line) for line in log.read_text().splitlines() if line.endswith("}")]
    shown = steps(url)
    checked = 0
    for step in shown:
        lane = next((lane for lane in USERS if step["caption"].removeprefix("the ").startswith(lane)), None)
        if lane is None or "/default/" not in step["key"]:
            continue
        _, _, resource, *_, name = step["key"].split("/")
        deletes = re.search(" (deletes|marks|ends) ", step["caption"])
        # The request that creates an object need not name it.
        users = {
            request["user"]["username"]
            for request in requests
            if request["objectRef"]["resource"] == resource
            and request["objectRef"].get("name", name) == name
            and (request["verb"] == "delete" or not deletes)
        }
        assert any(user.endswith(USERS[lane]) for user in users), f"`{step['caption']}`, but the audit log has {users}"
        checked += 1

    text = render(url)
    for sentence in (
        "the StatefulSet controller creates pod db-1",
        "the Job controller creates pod pi-",
        "kubectl creates Secret db",
        "kubectl scales Deployment web from 2 to 1",
        "the garbage collector deletes ReplicaSet web-",
    ):
        assert sentence in text, f"`{sentence}` is missing:\n{text}"
    assert not re.search("hunter|aHVudGVy", render(url, "--format=html", "--name=db")), "the replay reveals a Secret"
    assert checked >= 30, f"only {checked} writers were judged"
