"""test_worksheet.py: the first class's worksheet fits on one sheet, and the sandbox agrees with its answer key.

A student opens a case from its link, or types its setup commands, and then types each prediction's check. We do the
same, turn what the cluster did into one of the worksheet's choices, and compare that with the key.
"""

import base64
import json
import re
from urllib.parse import parse_qsl

import pytest
from tutorials import TUTORIALS

from harness.servers import CHECKOUT
from harness.ui.browser import Browser
from harness.ui.cluster_page import ClusterPage, built_page

pytestmark = [pytest.mark.browser, pytest.mark.slow, pytest.mark.timeout(3600)]

#: Width and height in inches.
PAPER_SIZES = {"A4": (8.27, 11.69), "Letter": (8.5, 11)}
#: Simulated milliseconds between two commands. The worksheet asks students to let the messages settle.
GAP = 1300
#: How long to wait after the last command. It's longer than a client's timeout.
REST = 6000

READ_CASES = """[...document.querySelectorAll(".case")].map((section) => {
    const texts = (node, selector) => [...node.querySelectorAll(selector)].map((each) => each.textContent);
    return {
        link: section.querySelector(".setup a").href,
        address: section.querySelector(".setup samp")?.textContent,
        commands: texts(section, ".setup code"),
        logs: [...section.querySelectorAll(".logs tr")].map((row) => texts(row, "td")),
        predictions: [...section.querySelectorAll(".predictions tr")].map((row) =>
            ({ id: row.id, choices: texts(row, "i"), commands: texts(row, ".check code") })),
    };
})"""


@pytest.fixture(scope="module")
def worksheet():
    with Browser() as browser:
        browser.load(f"file://{TUTORIALS}/teaching/worksheet.html", "document.readyState === 'complete'")
        yield browser


@pytest.mark.parametrize("paper", PAPER_SIZES)
def test_it_prints_on_both_sides_of_one_sheet(worksheet, paper):
    width, height = PAPER_SIZES[paper]
    document = base64.b64decode(worksheet.call("Page.printToPDF", paperWidth=width, paperHeight=height)["data"])
    assert len(re.findall(rb"/Type /Page\b", document)) == 2


class Run:
    """A run of the sandbox, stopped at a moment. `then` continues it without changing it."""

    def __init__(self, browser, setup, actions, time):
        self.browser = browser
        self.setup = setup
        self.actions = actions
        self.time = time

    @classmethod
    def at(cls, browser, address):
        browser.visit(address.partition("#")[2])
        browser.settle()
        return cls(browser, **browser.evaluate("({ ...site.sandbox.run, time: site.sandbox.time })"))

    def then(self, *commands):
        actions = [[self.time + GAP * number, command] for number, command in enumerate(commands)]
        return Run(self.browser, self.setup, self.actions + actions, self.time + GAP * len(commands) + REST)

    def state(self):
        """The members by name, and what each command has printed."""
        run = json.dumps({"setup": self.setup, "actions": self.actions})
        members, commands = self.browser.evaluate(f"""site.player.simulator.animation({run}, {self.time}, 0)
            .then((animation) => [animation.scene({self.time}).members, animation.sandbox.commands])""")
        outputs = {line["text"]: [output["kind"] for output in line["outputs"]] for line in commands}
        assert not any("invalidCommand" in kinds for kinds in outputs.values()), outputs
        return {member["name"]: member for member in members}, outputs

    def member(self, name):
        return self.state()[0][name]

    def acknowledges(self, command):
        return self.state()[1][command] == ["text"]

    def logs(self):
        """Each member's log, written as on the worksheet."""
        return [
            [f"{entry['label'] or '♛'} {entry['index']}@{entry['term']}" for entry in member["entries"]]
            for member in self.state()[0].values()
        ]

    def winners(self, names):
        """Lets each member campaign first, and returns the keys that each winner ends up with."""
        members = {name: self.then(f"timeout {name}").member(name) for name in names if name != "None"}
        return {
            name: {f"{write['key']}={write['value']}" for write in member["keys"]}
            for name, member in members.items()
            if member["role"] == "leader"
        }


def observe(prediction, before, after):
    """Returns the choices that came true, given the runs before and after the prediction's check commands."""
    everyone = ["n1", "n2", "n3", "n4", "n5"]
    match prediction["id"]:
        case "1a" | "2a" | "4a" | "5" | "6a":
            return {"Yes" if after.acknowledges("put x 1") else "No"}
        case "1b":
            return {"Yes" if after.member("n4")["role"] == "leader" else "No"}
        case "2b" | "7b" | "8a":
            return set(before.winners(prediction["choices"])) or {"None"}
        case "2c":
            return {"It's acknowledged" if after.then("timeout n3").acknowledges("put x 1") else "It keeps waiting"}
        case "3":
            roles = {"leader": "The leader", "candidate": "A candidate", "follower": "A follower"}
            return {roles[after.member("n1")["role"]]}
        case "4b":
            return {"It's acknowledged" if after.acknowledges("put x 1") else "It keeps waiting"}
        case "6b":
            return {"Yes" if after.acknowledges("put y 1 --endpoints=n3") else "No"}
        case "7a":
            return {f"{key}=1" for key in "abc" if after.acknowledges(f"put {key} 1")}
        case "7c":
            return set.union(*after.winners(everyone[2:]).values())
        case "8b":
            writes = [kinds for command, kinds in before.state()[1].items() if command.startswith("put")]
            assert writes == [["timeout"]] * 3, "the case says that they've all timed out"
            return set.union(*before.winners(everyone).values()) or {"None"}
        case "8c":
            return set.intersection(*before.winners(everyone).values()) or {"None"}


def answer_key():
    """The bold choices in each row of the key's table, by prediction."""
    text = (TUTORIALS / "teaching/answer-key.md").read_text()
    rows = re.findall(r"(?m)^\| (\d[a-z]?) \| (.*?) \|", text)
    return {number: set(re.findall(r"\*\*(.*?)\*\*", answer)) for number, answer in rows}


def check_cases(worksheet, page, open_case):
    """Runs every case, starting from the run that `open_case` returns for it."""
    observed = {}
    with ClusterPage() as browser:
        browser.begin(page)
        for case in worksheet.evaluate(READ_CASES):
            run = open_case(browser, case)
            if case["logs"]:
                assert run.logs() == case["logs"]

            for prediction in case["predictions"]:
                checked = run.then(*prediction["commands"])
                observed[prediction["id"]] = observe(prediction, run, checked)
                assert observed[prediction["id"]] <= set(prediction["choices"]), prediction
                # A case with a diagram has independent predictions. In the others, each continues from the last.
                run = run if case["logs"] else checked
    assert observed == answer_key()


def test_each_link_sets_up_what_its_commands_say(worksheet):
    for case in worksheet.evaluate(READ_CASES):
        path, _, fragment = case["link"].partition("#")
        fields = parse_qsl(fragment)
        assert path == f"file://{CHECKOUT}/Visualizer/Pictures/cluster.html"
        if "address" not in case:
            continue  # It's too long to type.
        assert [value.partition(":")[2] for name, value in fields if name == "do"] == ["timeout n1", *case["commands"]]
        assert set(parse_qsl(case["address"])) <= {("members", "3"), *fields}


def follow_link(browser, case):
    return Run.at(browser, case["link"])


def type_commands(browser, case):
    if "address" not in case:
        return follow_link(browser, case)
    return Run.at(browser, case["address"]).then(*case["commands"])


@pytest.mark.parametrize("open_case", [follow_link, pytest.param(type_commands, marks=pytest.mark.prerelease)])
def test_the_answer_key_is_right_for_the_page_that_students_get(worksheet, open_case):
    check_cases(worksheet, f"{CHECKOUT}/Visualizer/Pictures/cluster.html", open_case)


@pytest.mark.prerelease
@pytest.mark.compilers
def test_the_answer_key_is_right_for_the_next_release_of_the_page(worksheet):
    check_cases(worksheet, built_page(), follow_link)
