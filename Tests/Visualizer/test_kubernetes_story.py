"""test_kubernetes_story.py: `visualizer kubernetes` tells what Kubernetes did, and claims no more than the history shows.

The recording of Tutorials/lessons/inside-kubernetes.md is shown from a file, from etcd and from our server, and in a browser. Then
a real control plane writes a new history. Its audit log knows who made each request, and judges the writers that we name.
"""
import gzip
import json
import os
import pathlib
import re
import subprocess
import time

from harness import results
from harness.browser import Browser
from harness.control_plane import ControlPlane
from harness.servers import CHECKOUT, ETCDCTL, ETCDUTL, PROGRAMS, Server, work_directory
from harness.visualizer import visualizer

FILES, WORK = pathlib.Path(CHECKOUT, "Tutorials/lessons/inside-kubernetes"), pathlib.Path(work_directory())
RECORDING, TRACE = str(WORK / "recording.db"), str(FILES / "conflict.ndjson")
#: A lane, and the end of the name of the user with which that program calls the API server.
USERS = {"scheduler": "kube-scheduler", "garbage collector": "generic-garbage-collector", "kubelet": "admin", "kubectl": "admin",
         **{f"{kind} controller": f":{kind.lower()}-controller" for kind in ("Deployment", "ReplicaSet", "StatefulSet", "Job")}}


def tell(*words, **options):
    return visualizer("kubernetes", "--width=500", *words, **options).stdout


def steps(*words):
    """The data of the replay."""
    return json.loads(re.search(r'<script id="steps" type="application/json">(.*?)</script>', tell("--format=html", *words))[1])


def etcdctl(server, *words):
    return subprocess.run([ETCDCTL, f"--endpoints={server.address}", *words], check=True, capture_output=True, text=True).stdout


def nothing_is_lost():
    """Each revision is shown or counted, and text, picture and replay have the same steps."""
    text, everything = tell(RECORDING), steps(RECORDING)
    shown = [int(number) for number in re.findall(r"(?m)^\W+(?:\d+ ⇢ )?(\d+): ", text)]
    counted = sum(map(int, re.findall(r"\d+", re.search(r"Left out: (.*)", text)[1])))
    newest = steps(RECORDING, "--all")[-1]["revision"]
    assert len(shown) + counted == newest - 1, f"{len(shown)} are shown and {counted} counted, of {newest - 1}"
    assert everything[0]["sentence"].startswith("kubectl creates Deployment"), "the startup is not folded"
    assert shown == [step["revision"] for step in everything], "the replay has other revisions than the text"
    assert all(step["sentence"] in text for step in everything), "the replay has other sentences than the text"
    drawn = re.findall(r">(\d+)</text>", tell(RECORDING, "--format=svg"))
    assert list(map(int, drawn)) == shown, "the picture has other revisions than the text"
    assert all(f'resourceVersion: "{step["revision"]}"' in step["yaml"] for step in everything if not step["isDeletion"]), \
        "a resourceVersion is not the revision"
    return f"{len(shown)} revisions are shown, and {counted} counted"


def conflicts():
    """A conflict is shown only if a trace has recorded it, or as a supposition."""
    refused = [step for step in steps(RECORDING, "--traces", TRACE) if step["revision"] is None]
    assert len(refused) == 1 and refused[0]["certainty"] == "inferred", f"the trace has one conflict: {refused}"
    assert "×" not in tell(RECORDING), "a snapshot cannot show a conflict"
    first, _, last = [str(step["revision"]) for step in steps(RECORDING, "--name=settings")]
    assert "Supposed, not recorded" in tell(RECORDING, "--stale", first), "--stale must say that it only supposes"
    assert "no conflict" in visualizer("kubernetes", RECORDING, "--stale", last, status=1).stderr, "the newest version is not stale"


def other_sources():
    """Debian's etcd and our server tell the same as the file, and say what a compaction has removed."""
    commands = [step["revision"] for step in steps(RECORDING) if step["sentence"].startswith("kubectl")]
    later = f"--revisions={commands[1]}-"
    for kind in ("real", "ours"):
        directory = str(WORK / kind)
        subprocess.run([ETCDUTL, "snapshot", "restore", RECORDING, f"--data-dir={directory}"], check=True, capture_output=True)
        # The recording is of version 3.7, which Debian's etcd does not notice.
        server = Server(kind, directory)
        server.version = None
        url = f"http://{server.start().address}"
        assert steps(url, later) == steps(RECORDING, later), f"{kind} tells another story than the file"
        etcdctl(server, "compact", "--physical", str(commands[1] - 1))
        etcdctl(server, "put", "/registry/pods/default/\x1b[31m</script>", "k8s")
        text = tell(url)
        assert f"up to revision {commands[1] - 1} is compacted" in text and "creates Deployment" not in text, f"{kind}:\n{text}"
        assert "from nginx:1.27 to nginx:1.28" in text, f"{kind}: the value before the compaction is missing"
        assert "\x1b" not in text and "not an object" in steps(url)[-1]["sentence"], "a hostile key is not escaped"
        remote = steps(url, "--keys=/registry/deployments,/registry/pods")
        server.stop()
        assert steps(directory, "--keys=/registry/deployments,/registry/pods") == remote, f"the directory of {kind} tells another story"


def in_browser():
    """Keys and clicks move through the revisions."""
    page, expected = WORK / "story.html", steps(RECORDING)
    tell(RECORDING, "--format=html", "-o", str(page))
    with Browser() as browser:
        browser.load(page.as_uri(), "Boolean(document.querySelector('.what'))")
        browser.press("ArrowRight")
        assert browser.text(".what") == expected[1]["sentence"], "the arrow key does not lead to the second step"
        assert str(expected[1]["revision"]) in browser.text("mark"), "the object does not show its resourceVersion"
        browser.click(".why .link")
        assert browser.text(".what") == expected[0]["sentence"], "the link does not lead to the trigger"


def in_playground():
    """`draw kubernetes` begins at the last command, and a replay has the story as a view."""
    playground, page = pathlib.Path(PROGRAMS["ours"]).with_name("playground"), WORK / "run.html"

    def put(name, manager):
        fields = [{"manager": manager, "fieldsV1": {"f:spec": {}}}]
        pizza = {"apiVersion": "example.com/v1", "kind": "Pizza", "metadata": {"name": name, "managedFields": fields}, "spec": {}}
        return f"put /registry/example.com/pizzas/{name} '{json.dumps(pizza)}'"

    script = [put("one", "kubectl-create"), put("two", "kubectl-edit"), "draw kubernetes", f"replay {page}"]
    done = subprocess.run([playground], input="\n".join(script), capture_output=True, text=True,
                          env={**os.environ, "PLAYGROUND_DIR": str(WORK / "playground")})
    assert "3: kubectl creates Pizza two" in done.stdout and "creates Pizza one" not in done.stdout, done.stdout + done.stderr
    with Browser() as browser:
        browser.load(page.as_uri(), "Boolean(document.getElementById('kubernetes'))")
        browser.click("#kubernetes")
        sentence = browser.wait_for("document.getElementById('kubernetes-view').contentDocument.querySelector('.what')?.textContent")
        assert sentence == "kubectl creates Pizza one", f"the view begins with `{sentence}`"


def use(plane):
    def run(command):
        plane.kubectl(*command.split())

    template = {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [{"name": "db", "image": "postgres"}]}}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "db"}}, "template": template}
    plane.kubectl("create", "-f", "-", input=json.dumps({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}))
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


def live():
    policy, log = WORK / "policy.json", WORK / "audit.log"
    rules = [{"level": "Metadata", "verbs": ["create", "update", "patch", "delete"], "namespaces": ["default"]}]
    policy.write_text(json.dumps({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "rules": rules}))
    server = Server("ours").start()
    url = f"http://{server.address}"
    with ControlPlane([url], [f"--audit-policy-file={policy}", f"--audit-log-path={log}", "--etcd-compaction-interval=0"]) as plane:
        use(plane)
    requests = [json.loads(line) for line in log.read_text().splitlines() if line.endswith("}")]
    shown, judged = steps(url), 0
    for step in shown:
        lane = next((lane for lane in USERS if step["sentence"].removeprefix("the ").startswith(lane)), None)
        if lane is None or "/default/" not in step["key"]:
            continue
        _, _, resource, *_, name = step["key"].split("/")
        deletes = re.search(" (deletes|marks|ends) ", step["sentence"])
        # The request that creates an object need not name it.
        users = {request["user"]["username"] for request in requests if request["objectRef"]["resource"] == resource
                 and request["objectRef"].get("name", name) == name and (request["verb"] == "delete" or not deletes)}
        assert any(user.endswith(USERS[lane]) for user in users), f"`{step['sentence']}`, but the audit log has {users}"
        judged += 1
    text = tell(url)
    for sentence in ("the StatefulSet controller creates pod db-1", "the Job controller creates pod pi-", "kubectl creates Secret db",
                     "kubectl scales Deployment web from 2 to 1", "the garbage collector deletes ReplicaSet web-"):
        assert sentence in text, f"`{sentence}` is missing:\n{text}"
    assert not re.search("hunter|aHVudGVy", tell(url, "--format=html", "--name=db")), "the replay reveals a Secret"
    assert judged >= 30, f"only {judged} writers were judged"
    return f"the audit log agrees with {judged} writers in {len(shown)} steps"


pathlib.Path(RECORDING).write_bytes(gzip.decompress((FILES / "recording.db.gz").read_bytes()))
results.run_all([nothing_is_lost, conflicts, other_sources, in_browser, in_playground, live])
results.finish()
