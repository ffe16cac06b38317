"""test_page_types.py: the JSON that Swift sends to the pages matches the types in Visualizer/Page/JavaScript/Types.

The type checker can't see across that boundary, so we paste real output into a module as a typed literal and check it.
That catches missing fields, undeclared fields and unexpected values.
"""

import gzip
import json
import re
from pathlib import Path

import pytest
from replay_tables import DATA, decode_table

from harness.servers import CHECKOUT, work_directory
from harness.ui.cluster_page import ClusterPage, built_page
from harness.ui.deno import check_types
from harness.ui.live_page import LiveCluster
from harness.ui.visualizer import printed

pytestmark = pytest.mark.programs


def declaration(module, type_name, value):
    """Returns a block of JavaScript that only type-checks if `value` has the type."""
    annotation = f'/** @type {{import("Types/{module}.js").{type_name}}} */'
    return f"{{\n{annotation}\nconst value = {json.dumps(value, indent=1)};\n}}\n"


def table_declaration(replay, type_name="Tables"):
    """Declares the decoded tables of the first chapter. Rows that only differ in their numbers are checked once."""
    chapter = replay[1]
    tables = {}
    for name in chapter["tables"]:
        distinct = {re.sub(r"\d", "", str(row)): row for row in decode_table(chapter, name)}
        tables[name] = list(distinct.values())
    assert tables["events"], "the replay is empty"
    return declaration("ReplayData", type_name, tables)


def check(*declarations):
    """Type-checks the declarations as one module."""
    file = Path(work_directory(), "output.js")
    file.write_text("".join(declarations))
    check_types(file)


def test_a_replay_matches_its_types():
    page = printed("demo", "follower-repair", "--format", "html", "--predict")
    replay = [json.loads(part) for part in DATA.findall(page)]
    check(declaration("ReplayData", "ReplayData", replay), table_declaration(replay))


def test_a_kubernetes_story_matches_its_types():
    files = Path(CHECKOUT, "Tutorials/visualizer/kubernetes")
    database = Path(work_directory(), "recording.db")
    database.write_bytes(gzip.decompress((files / "recording.db.gz").read_bytes()))
    page = printed("kubernetes", "--format=html", database, "--traces", files / "conflict.ndjson")
    steps = json.loads(re.search(r'<script id="steps" type="application/json">(.*?)</script>', page)[1])
    assert steps, "the story is empty"
    check(declaration("KubernetesData", "KubernetesStep[]", steps))


def test_the_live_page_data_matches_its_types():
    live = LiveCluster()
    live.retry("put x 1")
    data = json.loads(live.request("/data?token=TOKEN")[1])
    output = json.loads(live.request("/output?token=TOKEN")[1])
    check(
        declaration("LiveData", "LiveData", data),
        declaration("LiveData", "LiveOutput", output),
        table_declaration(data["replay"], "RingTables"),
    )


@pytest.mark.browser
@pytest.mark.compilers
@pytest.mark.slow
@pytest.mark.timeout(3600)
def test_the_sandbox_data_matches_its_types():
    # Use a wide range of commands, so the optional parts of the data are filled in. They run 700 ms apart.
    requests = ["watch x", "put x 1", "lease grant 60", "del x", "snapshot save backup.db", "member list -w table"]
    faults = ["delay n2 10", "slow-disk n2 100", "isolate n3", "hang-disk n3", "wipe n3"]
    commands = ["timeout n1", "disk n1", *requests, "disk close", "nonsense", *faults]
    actions = [[700 * index, command] for index, command in enumerate(commands)]
    run = {"setup": {"members": 3, "seed": 1, "style": "operated"}, "actions": actions}
    page = built_page()
    with ClusterPage() as browser:
        request = f"site.player.simulator.askAt({json.dumps(run)}, {actions[-1][0]}, 500, 'animation')"
        data = json.loads(browser.begin(page).evaluate(request))
    assert data["pieces"] and data["inventories"][-1]["backups"], "the run doesn't cover the disk or the backup"
    check(declaration("SandboxData", "SandboxData", data), table_declaration(data["replay"]))
