"""test_operating_in_browser.py: the commands and the challenges for operators in the cluster in a browser tab.

test_cluster_in_browser.py checks the captions of their stories.
"""
import json
import re
import subprocess

import pytest

from harness.cluster_page import ClusterPage, built_page
from harness.servers import ETCDCTL, Server, work_directory

pytestmark = [pytest.mark.browser, pytest.mark.compilers, pytest.mark.timeout(3600)]

NAMES = ["n1", "n2", "n3"]
LIST = ",".join(f"{name}=http://10.0.0.{name[1]}:2380" for name in NAMES)
FORCED = ["stop n3", "start n3 --force-new-cluster"]


def restores(flags="--initial-cluster-token=second"):
    return [f"etcdutl snapshot restore backup.db --name={name} --initial-cluster=$CLUSTER {flags}" for name in NAMES]


@pytest.fixture(scope="module")
def browser():
    with ClusterPage() as chromium:
        yield chromium.begin(built_page())


def printed(browser, lines):
    """The output of each line, after the cluster has run for five seconds."""
    film = browser.run(["status"] * 7 + lines, style="operated")
    assert film["isPrinted"]
    return ["\n".join(output["text"] for output in line["outputs"]) for line in film["lines"][8:]], film["surveys"]


@pytest.mark.etcd
def test_the_commands_for_members_print_what_etcdctl_prints(browser):
    def shape(text):
        """Without IDs and addresses, and without the order of the members, which is that of their IDs."""
        plain = re.sub(r"http://[\d.:]+", "URL", re.sub(" *[0-9a-f]{13,16}", "ID", text)).replace("default", "n1")
        return sorted(sorted(re.split('[,"]', row)) for row in plain.strip().split("\n"))

    lines = ["member list", "member add n2 --learner --peer-urls=http://10.0.0.2:2380", "member list", "member promote {}", "member remove {}",
             "member remove abc"]
    film = browser.run([line.format("n2") for line in lines], members=1, style="operated")
    server, added = Server("real").start(), ""
    for line, ours in zip(lines, film["lines"][1:]):
        done = subprocess.run([ETCDCTL, f"--endpoints=127.0.0.1:{server.port}", "--command-timeout=60s", *line.format(added).split()],
                              capture_output=True, text=True)
        theirs = done.stdout or done.stderr.splitlines()[-1]
        added = added or "".join(re.findall(r"Member +(\w+) added", theirs))
        assert shape(ours["outputs"][0]["text"]) == shape(theirs), line


@pytest.mark.etcd
def test_a_restore_gives_the_ids_that_etcd_gives(browser):
    lines = ["put x 1", "snapshot save backup.db", "stop", "etcdutl snapshot status backup.db", *restores(""), *restores()]
    outputs, surveys = printed(browser, lines)
    assert re.fullmatch(r"[0-9a-f]+, 2, \d+, \d+ kB", outputs[3]), outputs[3]
    assert ["same ID" in output for output in outputs[4:]] == [True] * 3 + [False] * 3, outputs
    folder, server = work_directory(), Server("real").start()
    subprocess.run([ETCDCTL, f"--endpoints=127.0.0.1:{server.port}", "snapshot", "save", f"{folder}/ids.db"], check=True, capture_output=True)
    for token, survey in [("etcd-cluster", surveys[0]), ("second", surveys[-1])]:
        log = subprocess.run([ETCDCTL, "snapshot", "restore", f"{folder}/ids.db", f"--data-dir={folder}/ids-{token}", "--name=n1",
                              f"--initial-cluster={LIST}", f"--initial-cluster-token={token}",
                              "--initial-advertise-peer-urls=http://10.0.0.1:2380"],
                             check=True, capture_output=True, text=True).stderr
        assert all(machine["id"] in log and machine["cluster"] in log for machine in survey["machines"]), f"{survey}: {log}"


def test_mistakes_get_the_words_of_the_tools_and_of_the_server(browser):
    cases = [("snapshot status x.db", "no such file"), ("snapshot save backup.db", "Snapshot saved"), (restores()[0], "n1 is running"),
             ("start n1 --force-new-cluster", "n1 is running"), ("member add n2", "Peer URLs already exists"), ("member add x", "the machines here"),
             ("wipe n3", ""), ("start n3", "has already been bootstrapped"), (restores("--bump-revision=5")[2], "--mark-compacted required"),
             (restores("")[2].replace("$CLUSTER", LIST[:23]), "couldn't find local name"), (restores("")[2], "same ID"),
             ("start n3 --initial-cluster-state=existing", "n3 has stopped: member"), ("stop n2", ""), ("member add n4", "voters for 5 s"),
             (restores()[1], "deleted the old files of n2"), ("etcdctl endpoint health", "`status` shows")]
    for (line, words), output in zip(cases, printed(browser, [line for line, _ in cases])[0]):
        assert words in output, f"{line}: {output}"
    refused = browser.run(["stop n3", "start n3 --force-new-cluster"], style="manual")["lines"][-1]["outputs"]
    assert "as Raft assumes" in refused[0]["text"], "a challenge about a rule of Raft can be won without that rule"


@pytest.mark.parametrize("style", ["etcd", "operated"])
def test_the_advice_for_a_wiped_majority_works(browser, style):
    advice = [*FORCED, "status", "member add n1 --peer-urls=http://10.0.0.1:2380", "start n1 --initial-cluster-state=existing"]
    lines = ["status", "put x 1", "wipe n1", "wipe n2", "start n1", *advice, "status", "status", "get x --endpoints=n1"]
    outputs = [line["outputs"] for line in browser.run(lines, style=style)["lines"]]
    assert "--force-new-cluster" in outputs[5][0]["text"] and outputs[-1][0]["text"] == "x\n1", outputs


def test_members_that_are_all_wiped_found_an_empty_cluster_also_if_one_starts_late(browser):
    lines = ["put x 1", "wipe n1", "wipe n2", "wipe n3", "start n1", "start n2", "timeout n1", "status", "start n3",
             "status", "put y 2", "get x z --endpoints=n3"]
    film = browser.run(lines)
    assert [output["text"] for output in film["lines"][-1]["outputs"]] == ["y\n2"], film["lines"]
    assert film["reusesIndexes"], "the entries of the new log would get the labels of the old one"


def test_a_reader_fails_tries_again_and_follows_the_hints(browser):
    def enter(click, wait):
        browser.click(click)
        browser.settle()
        browser.wait(wait)

    browser.visit("challenge=replace")
    browser.click("#commands :nth-child(2)")
    browser.type("n4")
    browser.press("Enter")
    enter("#play", 600)
    assert browser.text("#goal").startswith("That went wrong") and "2 of 4 work, 3 needed" in browser.text("#ledger"), browser.text("#goal")
    browser.click("#with-rule")
    browser.settle()
    enter("#hint", 600)
    enter("#follow-hint", 600)
    assert browser.text("#goal").startswith("Hint 2 of 4") and browser.role("n4") == "not started", browser.text("#goal")


#: The verdict, and the lines that lead to it. They are 700 ms apart, plus the numbers between them.
ATTEMPTS = {
    "replace": [("Solved", ["member remove n3", "member add n4", "start n4"]),
                ("Too few voters", ["member add n4", "start n4", 1000, "member remove n3"]),
                ("Too few voters", ["member remove n2"]),
                ("stays dead", ["mend-disk n3"]),
                ("Replace it", ["member remove n3", "member add n4 --learner", "start n4"])],
    "two-disks": [("last copy", ["stop", *restores(), "start"]),
                  ("Get three", ["start", "member remove n1"]),
                  ("Get three", [*FORCED, "member add n1", "member add n2", "start"]),
                  ("Solved", ["snapshot save backup.db", "stop", *restores(), "start"])],
    "undo": [("is gone", ["stop", *restores(), "start"]), ("Give it", ["put pin 11"]), ("Give it", ["compact 5", "get pin --rev=3"])],
}


@pytest.mark.parametrize("name", ATTEMPTS)
def test_the_hints_and_other_right_solutions_win_and_plausible_wrong_ones_do_not(browser, name):
    task = browser.evaluate(f"(({{ setup, hints }}) => ({{ setup, hints }}))(site.challenges.find(({{ name }}) => name === {json.dumps(name)}))")
    hinted = [part for hint in task["hints"] for part in (hint["after"] - 700, hint["enter"])]
    for verdict, lines in [("Solved", hinted), *ATTEMPTS[name]]:
        time, actions = task["setup"]["start"], list(task["setup"]["actions"])
        for line in lines:
            time += line if isinstance(line, int) else 700
            actions += [] if isinstance(line, int) else [[time, line]]
        browser.visit(f"challenge={name}" + "".join(f"&do={when}:{line.replace(' ', '+')}" for when, line in actions) + f"&at={time + 1000}")
        assert verdict in browser.text("#goal"), f"{lines}: {browser.text('#goal')} {browser.text('#output')}"
