"""true_pictures.py: the pictures of real playgrounds are true, and name their reasons.

    python3 true_pictures.py                                     all checks, with one random run of each size
    ETCD_RUNS=200 ETCD_SEED=1 python3 true_pictures.py random_runs

A picture is compared with what the test has typed, what the client was told, and the logs and data of the members. On a
busy machine, elections happen that no command has caused, and commands fail. The checks therefore judge only what a
picture claims, and wait for what it must show. Set ETCD_PICTURES to a folder to keep the pictures of the random runs.
"""
import contextlib
import glob
import os
import pathlib
import queue
import random
import re
import subprocess
import threading
import time
import urllib.request

from lib import results
from lib.replay_facts import Facts, poor_sentences
from lib.results import expect
from lib.visualizer import visualizer
from playground import PATIENCE, PROGRAM, Desk, wait_for

RUNS, SEED = int(os.environ.get("ETCD_RUNS", "2")), int(os.environ.get("ETCD_SEED", "1"))


class Prompt:
    """A playground with a live page. It reads its commands from a pipe."""

    def __init__(self, name, members=3):
        self.desk, self.lines, self.typed = Desk(name), queue.Queue(), []
        self.process = subprocess.Popen([PROGRAM, "--page", "--tag", "run", "--members", str(members)], env=self.desk.environment,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        threading.Thread(target=lambda: [*map(self.lines.put, self.process.stdout), self.lines.put(None)], daemon=True).start()
        self.greeting = self.type("")
        self.directory, self.names = f"{self.desk.directory}/run", [f"n{number + 1}" for number in range(members)]
        self.traces = ["--from", f"{self.directory}/trace"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            self.process.stdin.close()
        self.process.wait()
        self.desk.run("clean --tag run")

    def type(self, command):
        """Returns what the command prints. The prompt repeats each line before it runs it, so a comment marks the end."""
        print(f"{command}\n# done", file=self.process.stdin, flush=True)
        self.typed.append(command)
        output = ""
        while (line := self.lines.get(timeout=10 * PATIENCE)) != "> # done\n":
            expect(line is not None, f"the playground has ended at `{command}`: {output}")
            output += line * (line != f"> {command}\n")
        return output

    def until(self, command, pattern):
        """Repeats a command until its output matches."""
        outputs = [""]
        try:
            return wait_for(lambda: outputs.append(self.type(command)) or re.search(pattern, outputs[-1], re.S), f"`{pattern}` after `{command}`", 3 * PATIENCE)
        except results.Wrong as error:
            raise results.Wrong(f"{error}:\n{outputs[-1]}") from error

    def live(self):
        address = re.search(r"http://\S+token=\w+", self.greeting)[0].replace("/?", "/data?")
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address, timeout=10 * PATIENCE) as response:
            return Facts(response.read().decode())

    def etcdctl(self, *words, **options):
        """The command line for the first member."""
        endpoint = re.search(r"--endpoints=[^,\s]+", self.greeting)[0]
        return subprocess.Popen(["etcdctl", endpoint, f"--command-timeout={PATIENCE}s", *words], env=self.desk.environment, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, **options)

    def last_time(self, text):
        """The time of day of the last event whose line contains a text."""
        lines = [line for path in glob.glob(f"{self.directory}/trace/*.ndjson") for line in pathlib.Path(path).read_text().splitlines() if text in line]
        return max((re.search(r'"wall":"([^"]+)', line)[1] for line in lines), default="")

    def leaders(self):
        """Who has led which term, according to the members' own logs."""
        logs = {name: pathlib.Path(self.directory, name, "log").read_text() for name in self.names}
        ids = {name: re.search(r'"local-member-id":"(\w+)"', log)[1] for name, log in logs.items()}
        return {(name, int(term)) for name, log in logs.items() for term in re.findall(rf"{ids[name]} became leader at term (\d+)", log)}


def flat(text):
    return " ".join(text.split())


# ---- One check for each mistake that people have found

def fault_before_effect():
    """A pause is drawn above the timeout that it causes, and is named as its cause."""
    with Prompt("pause") as prompt:
        prompt.type("load")
        for _ in range(3):
            old = prompt.until("pause leader", r"^(n\d) does nothing")[1]
            prompt.until("status", rf"\n(?!{old})n\d +leader")
            time.sleep(1)
            prompt.type("heal")
            picture = prompt.until("draw election", r".*Votes for.*")[0]
            # On a busy machine, the last election can have another reason than the pause.
            pause, timeout = prompt.last_time('"fault":"pause"'), prompt.last_time('"timeout-fired"')
            if "process paused" in picture and "election timeout in" in picture and pause < timeout < prompt.last_time('"fault":"resume"'):
                expect(picture.index("process paused") < picture.rindex("election timeout in"), f"the pause should come first:\n{picture}")
                named = re.search(rf"heard nothing from its leader {old} for [\d.]+ s: {old} was paused", flat(picture))
                expect(named or not results.JUDGES_TIMES, f"the pause should be named as the cause:\n{picture}")


def old_entries():
    """When the live page has forgotten old events, it does not claim that a log lacks their entries."""
    with Prompt("entries") as prompt:
        prompt.type("load")
        wait_for(lambda: int(re.search(r"load: (\d+)", prompt.type("status"))[1]) > 300, "300 writes", 3 * PATIENCE)
        prompt.type("load stop")
        judge_replay(prompt.live(), prompt, Truth())


def write_after_heal():
    """A write is found although some members have applied it much later, or never."""
    with Prompt("heal", members=5) as prompt:
        prompt.type("load")
        leader = prompt.until("status", r"\n(n\d) +leader")[1]
        minority = [leader, next(name for name in prompt.names if name != leader)]
        for name in minority:
            for other in set(prompt.names) - set(minority):
                prompt.type(f"cut {name} {other}")
        prompt.until("put color green", "ok, revision")
        written = lambda: sum(map(os.path.getsize, glob.glob(f"{prompt.directory}/trace/*.ndjson")))
        size = written()
        wait_for(lambda: written() > size + 12e6, "more events than one picture reads", 5 * PATIENCE)
        prompt.type("heal")
        prompt.type("load stop")
        prompt.until("status", r"(?:\nn\d +\w+ +\d+ +(\d+) [^\n]*)(?:\nn\d +\w+ +\d+ +\1 [^\n]*){4}")
        picture = prompt.type("draw write color")
        expect("put color" in picture, f"the write should be drawn:\n{picture}")


def hanging_disk():
    """The table shows that a member lags, and the election names its disk."""
    with Prompt("disk") as prompt:
        prompt.type("load")
        old = prompt.until("hang-disk leader", r"of (n\d) ends")[1]
        prompt.until("status", rf"\n{old} [^\n]* lagging ")
        prompt.until("status", rf"\n(?!{old})n\d +leader")
        picture = flat(prompt.until("draw election", r".*Votes for.*")[0])
        if "transfers" in picture and f"{old} led term" in picture:
            expect(f"because the disk of {old} was made to hang" in picture, f"the disk should be named:\n{picture}")


def transactions():
    """A transaction is found by each of its keys, and shows its comparison with the outcome."""
    with Prompt("txn", members=1) as prompt:
        revision = prompt.until("put /a 1", r"revision (\d+)")[1]
        for text, key, lines in [
            ('mod("/a") = "280"\n\nput /b 1\n\nget /a\n\n', "/a", [f"if mod_revision(/a) = 280: no, it is {revision}", "else: 1 operation"]),
            ('value("/a") != "2"\ncreate("/c") = "0"\n\nput /d 1\n\n\n', "/d",
             ['if value(/a) != "2": yes, it is "1"', "if create_revision(/c) = 0: yes, the key does not exist", "then: 1 operation"]),
            ('version("/a") > "0"\nversion("/e") > "0"\n\nput /f 1\n\n\n', "/e", ["if version(/e) > 0: no, the key does not exist", "else: nothing"]),
        ]:
            prompt.etcdctl("txn").communicate(text)
            prompt.until(f"draw write {key}", ".*".join(map(re.escape, lines)))
            for picture in ("write", "timeline"):
                drawn = flat(visualizer(picture, "--keys", key, *prompt.traces).stdout)
                expect(all(line in drawn for line in lines), f"`{picture} --keys {key}` should show {lines}: {drawn}")


def watchers():
    """With --keys, the pictures and the replay show the watchers of these keys and no others. Long keys stay distinct."""
    prefixes = ["/registry/pods/", "/registry/services/", *(f"/other/{number}/" for number in range(9))]
    with Prompt("watchers", members=1) as prompt:
        for prefix in prefixes:
            prompt.type(f"watch {prefix}*")
        drawn = lambda *words: visualizer(*words, "--width", "200", *prompt.traces).stdout
        wait_for(lambda: drawn("timeline", "--all").count("creates watcher") == len(prefixes), "all watchers")
        prompt.type("data kubernetes")
        wait_for(lambda: "sends watcher" in drawn("timeline", "--keys", "/registry/pods/default/web-7d4b9c-3"), "the last watch event")
        timeline = drawn("timeline", "--keys", "/registry/pods")
        (watcher, keys), = re.findall(r"creates watcher (\S+) of (\S+)", timeline)
        expect(keys == prefixes[0] and set(re.findall(r"sends watcher (\S+)", timeline)) == {watcher}, f"other watchers:\n{timeline}")
        table = drawn("mvcc", "--keys", "/registry/pods")
        expect(len(re.findall(r"watch \S+ --prefix", table)) == 1 and "event PUT" in table, f"one watcher of the pods:\n{table}")
        facts = Facts(visualizer("replay", "--keys", "/registry/pods", *prompt.traces).stdout)
        shown = {row["keys"] for row in facts["watchers"]} | {row["key"] for row in facts["revisions"]}
        expect(len(shown) == 4 and all(key.startswith(prefixes[0]) for key in shown), f"the replay shows {shown}")
        events = [step for step in facts["steps"] if f"sends watcher {watcher} " in step["words"]]
        expect(events and all(f"writes {prefixes[0]}" in step["reason"] for step in events), f"the causes of watch events: {events}")
        expect(not (poor := poor_sentences(facts)), "\n".join(poor[:10]))

        table = drawn("mvcc")
        names = re.findall(r"(?m)^(\S+) .*\[1\]", table)
        stored = re.findall(r"(?m)^(\S+) = ", prompt.type("get /*"))
        expect(table.count("/registry/") == 1 + table.count("watch /registry/") and len(names) == len(stored), f"the prefix should be written once:\n{table}")
        for name in names:
            fitting = [key for key in stored if re.fullmatch("/registry/" + ".+".join(map(re.escape, name.split("…"))), key)]
            expect(len(fitting) == 1, f"`{name}` fits {fitting}")


def running_member():
    """A member whose last events are not written yet is not called killed."""
    lines = visualizer("demo", "election", "--format", "ndjson").stdout.splitlines()
    late = [line for line in lines if '"member":"2"' in line][-12:]
    path = pathlib.Path(Desk("late").directory + ".ndjson")
    path.write_text("".join(f"{line}\n" for line in lines if line not in late))
    picture = flat(visualizer("election", "--from", str(path)).stdout)
    expect("The trace of n2 ends early" in picture and "killed" not in picture, picture[-400:])


def sentences():
    """All sentences of all demos explain something."""
    count = 0
    for line in visualizer("demo", "--list").stdout.splitlines():
        page = visualizer("demo", line.split()[0], "--format", "html").stdout
        poor = poor_sentences(facts := Facts(page))
        expect(not poor, f"{line.split()[0]} has {len(poor)} poor sentences:\n" + "\n".join(poor[:10]))
        expect("show%20no%20cause" not in page and "show no cause" not in page, "without a cause, the page should say nothing")
        count += len(facts["steps"])
    return f"{count} sentences"


# ---- Random commands

class Truth:
    """What the commands have done, by their own replies."""

    def __init__(self):
        #: The members that had each fault at some time.
        self.members = {"crash": set(), "pause": set(), "cut": set(), "slow": set(), "hang": set()}
        #: The key and the value of each revision that the client was told, and the keys of all its attempts.
        self.revisions, self.keys = {}, set()

    def learn(self, command, reply, names):
        verb, *words = command.split()
        if verb == "put":
            self.keys.add(words[0])
            if found := re.search(r"ok, revision (\d+)", reply):
                self.revisions[int(found[1])] = tuple(words)
        # A command that fails may have had its effect all the same.
        fault = {"kill": "crash", "pause": "pause", "slow-disk": "slow", "hang-disk": "hang"}.get(verb)
        if fault:
            self.members[fault] |= set(re.findall(r"\bn\d\b", reply))
        if verb in ("cut", "isolate", "partition"):
            self.members["cut"] |= set(words if verb == "cut" else names)

    def judge_causes(self, text):
        for fault, pattern in [("crash", r"(n\d) has crashed"), ("crash", r"trace of (n\d) ends early: it was killed"), ("pause", r"(n\d) was paused"),
                               ("cut", r"(n\d) was cut off"), ("slow", r"disk of (n\d) was slowed"), ("hang", r"disk of (n\d) was made to hang")]:
            named = set(re.findall(pattern, text))
            expect(named <= self.members[fault], f"no {fault} was done to {named - self.members[fault]}: {text[-600:]}")


def judge_election(picture, prompt, truth):
    claimed = {(name, int(term)) for name, term in re.findall(r"(n\d) (?:leads|led) term (\d+)", flat(picture))}
    # A leader that is killed at once may not have logged its election.
    unknown = {(name, term) for name, term in claimed - prompt.leaders() if name not in truth.members["crash"] | truth.members["pause"]}
    expect(not unknown, f"the logs do not know the leaders {unknown}:\n{picture}")
    truth.judge_causes(flat(picture))
    drawing = picture.split("Votes for")[0].split("Pre-votes for")[0]
    for clause, note in [("was paused", "process"), ("has crashed", "crash"), ("was cut off", "cut")]:
        if re.search(rf"starts an election because [^:]*: n\d {clause}", flat(picture)) and note in drawing:
            expect(drawing.index(note) < drawing.rfind("timeout"), f"`{note}` should be above the timeout that it causes:\n{picture}")


def judge_write(key, prompt, truth):
    path = f"{prompt.desk.directory}.svg"
    reply = prompt.type(f"draw write {key} {path}")
    if "The picture is" not in reply:
        # The last events of a killed member are lost, and the oldest ones of a long run.
        is_whole = not truth.members["crash"] and len(glob.glob(f"{prompt.directory}/trace/*-000001-000001.ndjson")) == len(prompt.names)
        return expect(not is_whole or key not in [key for key, _ in truth.revisions.values()], f"the write of {key} is missing: {reply}")
    picture = pathlib.Path(path).read_text()
    truth.judge_causes(flat(picture))
    if found := re.search(r"Applying it gives revision (\d+)", picture):
        expect(truth.revisions.get(int(found[1]), [key])[0] == key, f"{key} does not have revision {found[1]}: {truth.revisions}")
    if found := re.search(r"durable on (n\d(?: \+ n\d)*)", picture):
        holders = found[1].split(" + ")
        expect(2 * len(holders) > len(prompt.names), f"{holders} are no majority")
        for name in holders:
            logs = glob.glob(f"{prompt.directory}/{name}/data/member/wal/*.wal")
            expect(any(key.encode() in pathlib.Path(log).read_bytes() for log in logs), f"{key} is not in the log of {name}")
    return None


def judge_replay(facts, prompt, truth):
    leaders, unsure = prompt.leaders(), truth.members["crash"] | truth.members["pause"]
    for row in facts["roles"]:
        name, role = row["member"], row["role"]
        expect(role != "leader" or (name, row["term"]) in leaders or name in unsure, f"{name} has not led term {row['term']}")
        expect(role != "down" or name in truth.members["crash"], f"{name} was never down")
        expect(role != "paused" or name in truth.members["pause"], f"{name} was never paused")
    has_snapshots = glob.glob(f"{prompt.directory}/*/data/member/snap/*.snap")
    for row in facts["logs"]:
        expect(not row["isWhole"] or row["first"] == 1 or has_snapshots, f"the log of {row['member']} does not begin at {row['first']}")
    for row in facts["revisions"]:
        told = truth.revisions.get(row["revision"], (row["key"], row["value"]))
        expect(told == (row["key"], row["value"]) and row["key"] in truth.keys, f"revision {row['revision']} is {told}, not {row}")
    truth.judge_causes(" ".join({step.get("reason", "") for step in facts["steps"]}))
    expect(not (poor := poor_sentences(facts)), "\n".join(poor[:10]))


def random_command(choose, names):
    one, other = choose.sample(names, 2)
    member = choose.choice(["leader", "leader", one])
    return choose.choice([f"kill {member}", f"pause {member}", f"isolate {member}", f"cut {one} {other}", f"partition {one} {other}",
                          f"slow-disk {member} 200", f"hang-disk {member}"])


def judge_pictures(prompt, truth, name):
    judge_election(prompt.type("draw election"), prompt, truth)
    for key in sorted(truth.keys)[-2:]:
        judge_write(key, prompt, truth)
    for kind in ("read", "replication", "timeline", "mvcc"):
        picture = prompt.type(f"draw {kind}")
        truth.judge_causes(flat(picture))
        for member in re.findall(r"(n\d) (?:\(paused\)|process paused)", picture):
            expect(member in truth.members["pause"], f"{member} was never paused:\n{picture}")
        for member in re.findall(r"(n\d) (?:\(down\)|crash\b)", picture):
            expect(member in truth.members["crash"], f"{member} was never killed:\n{picture}")
    judge_replay(prompt.live(), prompt, truth)
    if folder := os.environ.get("ETCD_PICTURES"):
        for kind in ("election", "write", "read", "replication", "mvcc"):
            prompt.type(f"draw {kind} {folder}/{name}-{kind}.png")


def random_run(seed):
    choose, truth = random.Random(seed), Truth()
    with Prompt(f"random-{seed}", members=3 + seed % 2 * 2) as prompt:
        def do(command):
            truth.learn(command, prompt.type(command), prompt.names)
        try:
            prompt.type("load")
            for number in range(2):
                do(f"put key{number}a {choose.randrange(1000)}")
                for _ in range(choose.choice([1, 1, 2])):
                    do(random_command(choose, prompt.names))
                    time.sleep(choose.uniform(0, 3))
                do(f"put key{number}b {choose.randrange(1000)}")
                if choose.random() < 0.5:
                    judge_pictures(prompt, truth, f"{seed}-{number}")
                do("heal")
                do("start")
            expect("LOST" not in prompt.type("load stop"), "confirmed writes were lost")
            judge_pictures(prompt, truth, f"{seed}-end")
            prompt.type(f"replay {prompt.desk.directory}.html")
            judge_replay(Facts(pathlib.Path(f"{prompt.desk.directory}.html").read_text()), prompt, truth)
        except results.Wrong as error:
            commands = "; ".join(command for command in prompt.typed if command and not command.startswith("draw"))
            raise results.Wrong(f"seed {seed}, after {commands}:\n{error}") from error


def random_runs():
    """Random faults under load, with three and five members; then every picture, the live page and the replay."""
    for seed in range(SEED, SEED + RUNS):
        random_run(seed)
    return f"{RUNS} runs without a false claim"


if __name__ == "__main__":
    results.run_all([sentences, running_member, transactions, watchers, fault_before_effect, old_entries, write_after_heal, hanging_disk, random_runs])
    results.finish()
