"""test_cluster_in_browser.py: the cluster in a browser tab: its build, its stories, its controls and its challenges.

    python3 test_cluster_in_browser.py           builds the page; needs chromium, firefox-esr, and .build/release/visualizer
    python3 test_cluster_in_browser.py stories   only this test

The page is built from the sources, without optimization. ETCD_PAGE names another one, such as the result of
`Visualizer/Page/Browser/build`. The copy in the repository may be older than the sources, so it only has to work by itself.
With ETCD_PICTURES, a folder, each step of each story is saved there in three sizes.
"""
import http.server
import json
import math
import os
import random
import re
import shlex
import signal
import subprocess
import tempfile
import threading

from harness import results
from harness.browser import PATIENCE, Browser
from harness.replay_moments import same, visualizer
from harness.servers import CHECKOUT, ETCDCTL, Server, work_directory

PUBLISHED = f"{CHECKOUT}/Visualizer/Pictures/cluster.html"
PAGE = os.environ.get("ETCD_PAGE") or f"{CHECKOUT}/.build/browser/cluster.html"
SIZES = {"phone": (390, 760), "laptop": (1440, 820), "projector": (1280, 720)}
DATA = re.compile(r'<script type="application/json">(.*?)</script>\n')
SETTLED = "['ready', 'failed'].includes(document.body?.dataset.state)"


def load(address, page=PAGE):
    browser.load(f"file://{page}#{address}", SETTLED)


def visit(address):
    """Changes the address without loading the page again."""
    browser.evaluate(f"history.replaceState(null, '', {json.dumps('#' + address)}); dispatchEvent(new Event('hashchange'))")
    browser.wait_for(SETTLED)


def resize(size):
    browser.resize(*SIZES[size])
    browser.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")


def settle():
    browser.wait_for(SETTLED)
    same(browser.text("#problem:not([hidden])"), "", "a problem")


def motion(value):
    browser.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-reduced-motion", "value": value}])


def run(lines, gap=700, rest=1000, **setup):
    """Enters a line every `gap` ms into a cluster that n1 leads. Returns what Film.swift reports, without the replay."""
    actions = [[0, "timeout n1"]] + [[700 + gap * number, line] for number, line in enumerate(lines)]
    wanted = {"setup": {"members": 3, "seed": 1, "style": "etcd", **setup}, "actions": actions}
    return browser.evaluate(f"""site.player.simulator.film({json.dumps(wanted)}, {actions[-1][0]}, {rest}).then((film) => ({{
        ...film.sandbox, replay: null, isPrinted: !JSON.stringify(film.sandbox).includes("cannot print") }}))""")


def outputs(film):
    return ["\n".join(output["text"] for output in line["outputs"]) for line in film["lines"][1:]]


def build():
    """The sources compile for the browser."""
    if "ETCD_PAGE" not in os.environ:
        built = subprocess.run([f"{CHECKOUT}/Visualizer/Page/Browser/build", "--quick"], capture_output=True, text=True)
        assert built.returncode == 0, "\n".join(line for line in built.stderr.splitlines() if "error: " in line or "build: " in line)


def native():
    demos = [line.split()[0] for line in visualizer("demo", "--list").splitlines()]
    seeds, large = [1, 2, 999_999_937], set()
    for demo in demos:
        for seed in seeds:
            ours = browser.evaluate(f"site.player.simulator.ask('trace {demo} {seed}')")
            theirs = visualizer("demo", demo, "--seed", seed, "--format", "ndjson")
            # The simulator writes the events in its own order, and the visualizer in that of their causes.
            differences = set(ours.splitlines()) ^ set(theirs.splitlines())
            assert ours.count("\n") == theirs.count("\n") > 20 and not differences, f"{demo} with seed {seed}: {sorted(differences)[:2] or ours[:200]}"
            large |= {number for number in re.findall(r"\b\d{10,}\b", ours) if int(number) >= 2**32}
        ours = browser.evaluate(f"site.player.simulator.ask('replay {demo} 1')")
        theirs = f"[{','.join(DATA.findall(visualizer('demo', demo, '--format', 'html')))}]"
        place = len(os.path.commonprefix([ours, theirs]))
        same(ours[max(0, place - 60):place + 60], theirs[max(0, place - 60):place + 60], f"the replay of {demo}")
    # An `Int` has 32 bits in the browser.
    assert len(large) > 100, f"the traces have only {len(large)} numbers above 2^32"
    return f"{len(demos)} demos with {len(seeds)} seeds have the traces and sentences of the native program, with {len(large)} numbers above 2^32"


def tell(name, count, folder=None):
    visit(f"story={name}")
    for step in range(1, count + 1):
        browser.wait_for(f"document.body.dataset.step === '{step}' || document.body.dataset.state === 'failed'")
        settle()
        assert not re.search(r"undefined|[{}`*]|cannot print", browser.text("main > :not([hidden])")), f"{name} {step}: {browser.text('#caption')}"
        for size in SIZES if folder else []:
            resize(size)
            browser.screenshot(os.path.join(folder, f"{size}-{name}-{step:02}.png"))
        if step < count:
            browser.click("#next")


def stories():
    lengths = browser.evaluate("site.stories.map(({ name, steps }) => [name, steps.length])")
    same(len(browser.texts("#contents li a")), len(lengths) + 1, "the list of stories, and the sandbox")
    assert browser.evaluate("site.stories.every(({ steps }) => steps.every((step) => step.until || step.claim))"), "a caption has no claim"
    for name, count in lengths:
        tell(name, count, folder=os.environ.get("ETCD_PICTURES"))
    return f"the claims of {sum(count for _, count in lengths)} captions in {len(lengths)} stories are true"


def false_caption():
    """A story that does not happen as its caption says shows a problem instead."""
    browser.evaluate("site.stories[0].steps[2].enter = ['get y']")
    visit("story=one-server&step=2")
    browser.click("#next")
    browser.wait_for("document.body.dataset.state === 'failed'")
    assert "step 3 of this story does not happen" in browser.text("#problem").lower(), browser.text("#problem")


def story_controls():
    """Back, the keyboard, motion, the details of the same moment, and taking over."""
    motion("no-preference")
    visit("story=write&step=2")
    browser.evaluate("""window.places = new Set();
        new MutationObserver(() => places.add(document.querySelector(".flight.is-entry")?.getAttribute("transform")))
            .observe(document.querySelector(".ring-flights"), { subtree: true, attributes: true })""")
    browser.press("ArrowRight")
    browser.wait_for("document.body.dataset.step === '3' && document.body.dataset.state === 'ready'")
    assert browser.evaluate("places.size") > 2, "the entry does not move"
    motion("reduce")
    browser.click("#back")
    browser.wait_for("location.hash === '#story=write&step=2'")
    browser.click("#story-details")
    sentence = browser.wait_for("document.querySelector('iframe').contentDocument?.querySelector('.what')?.textContent")
    assert "entry 5" in sentence, f"the details say: {sentence}"
    browser.click("#replay button")
    browser.click("#take-over")
    browser.wait_for("site.sandbox.scene && document.body.dataset.state === 'ready'")
    same(browser.texts(".cell.is-fresh text")[:1], ["x=1"], "the entry after taking over")


def wait(milliseconds):
    """Moves the slider forward, which is faster than watching."""
    browser.evaluate(f"""{{ const slider = document.getElementById("time");
        slider.max = 1e9; slider.value = site.sandbox.time + {milliseconds}; slider.dispatchEvent(new Event("input")); }}""")
    settle()
    browser.wait_for("site.sandbox.shown === site.sandbox.time")


def role(name):
    return browser.text(f'.member[data-name="{name}"] .part')


def choose(name, command, then=10):
    browser.click(f'.member[data-name="{name}"] .body')
    browser.click(f'#menu [data-command="{command}"]')
    settle()
    wait(then)


def controls():
    """Each control of the sandbox has its effect, and the address repeats the run."""
    visit("sandbox&do=0:timeout+n1&at=1000")
    for button in ("write", "read"):
        browser.click(f"#{button}")
        settle()
        wait(600)
    same(browser.texts("#output div")[1:], ["› put x 1", "OK", "› get x", "x\n1"], "the output")
    for name, command, expected in [("n2", "pause", "paused"), ("n2", "resume", "follower"), ("n3", "kill", "down"), ("n3", "start", "follower")]:
        choose(name, command)
        same(role(name), expected, f"{name} after {command}")
    for command, words in [("slow-disk", "slow disk"), ("hang-disk", "disk hangs"), ("mend-disk", "")]:
        choose("n2", command)
        same(browser.text(".alarm"), words, f"the disk after {command}")
    browser.click('[data-link="n2 n3"] .break')
    settle()
    choose("n1", "isolate", then=6000)
    same((len(browser.texts(".is-cut")), browser.texts(".is-leader")), (3, []), "cut links and leaders")
    browser.click("#heal")
    settle()
    wait(5000)
    browser.click("#add")
    settle()
    wait(5000)
    same(role("n4"), "follower", "the new member")
    choose("n4", "remove", then=3000)
    same(browser.texts(".called"), ["n1", "n2", "n3"], "the members")
    picture = "[document.querySelector('.ring-members').textContent, document.querySelector('main #output').textContent]"
    before = browser.evaluate(picture)
    load(browser.wait_for("location.hash === site.sandbox.link && location.hash")[1:])
    same(browser.evaluate(picture), before, "the run behind the link")
    wait(1000 - browser.evaluate("site.sandbox.time") + 100)
    browser.click('.member[data-name="n1"] .body')
    browser.press("Enter")
    settle()
    same(browser.evaluate("site.sandbox.run.actions.map((action) => action[1])"), ["timeout n1", "put x 1", "kill n1"], "the actions after going back")
    browser.click("#again")
    settle()
    same(browser.evaluate("site.sandbox.run.actions"), [], "the actions after starting again")


def dropping():
    """A click on a message loses it. The prompt, the speed and the theme work."""
    visit("sandbox&do=0:timeout+n1&do=1000:put+x+1&at=1120")
    browser.click(".flight.is-entry rect")
    settle()
    wait(60)
    same(browser.texts(".cell text").count("x=1"), 2, "the logs that have the entry")
    browser.click("#line")
    browser.type("get <b>x")
    browser.press("Enter")
    browser.choose("#speed", "5")
    browser.wait_for("site.sandbox.time > 2000 && document.getElementById('output').textContent.includes('get <b>x')")
    browser.click("#play")
    browser.click("#theme")
    same(browser.evaluate("[site.sandbox.isPlaying, document.documentElement.dataset.theme]"), [False, "dark"], "the settings")


def keyboard():
    """The keyboard reaches a member and its menu, and a screen reader learns what has changed."""
    visit("sandbox&do=0:timeout+n1&do=1000:put+x+1&at=2000")
    focused = "document.activeElement.ariaLabel"
    for _ in range(10):
        if not (browser.evaluate(focused) or "").startswith("n2"):
            browser.press("Tab")
    same(browser.evaluate(focused), "n2: follower in term 2, 2 of 2 entries committed, x is 1", "the name of the member")
    for key in ("Enter", "ArrowDown", "Enter"):
        browser.press(key)
    settle()
    wait(10)
    assert browser.evaluate(focused).startswith("n2: paused") and "n2 is paused" in browser.text("#told[aria-live]"), browser.text("#told")
    nodes = browser.call("Accessibility.getFullAXTree")["nodes"]
    controls = [node for node in nodes if not node["ignored"] and node["role"]["value"] in ("button", "link", "slider", "combobox", "textbox")]
    assert len(controls) > 15 and all(node["name"]["value"] for node in controls), f"one of {len(controls)} controls has no name"


def etcdctl():
    """The prompt prints what etcdctl prints."""
    lines = ["put a 1", "put ab 'two words'", "put a 3 --prev-kv", "get a", "get none", "get a --prefix", "get a --prefix --keys-only",
             "get a b --limit=1", "get a --rev=2", "get '' --prefix", "put größe 五", "get größe --consistency=s", "del a --prev-kv", "del none",
             'txn value("ab") = "two words" then put c 1; get c else get ab', 'txn mod("c") > "2147483647"; ver("c") = "1" then put d 1 else del c',
             "compact 4", "lease grant 500", "put e 1 --lease={}", "lease list", "lease keep-alive --once {}", "lease revoke {}", "get e",
             "lease timetolive {}", "get a --rev=2", "get a --rev=4294967299", "put f 1 --lease=7fffffffffff"]
    film = run([line.format("last") for line in lines])
    server, lease = Server("real"), ""
    server.start()
    for line, ours in zip(lines, outputs(film)):
        words, script = shlex.split(line.format(lease)), ""
        if words[0] == "txn":
            words, script = ["txn"], "\n\n".join(part.replace("; ", "\n") for part in re.split(" then | else ", line[4:])) + "\n\n"
        done = subprocess.run([ETCDCTL, f"--endpoints=127.0.0.1:{server.port}", "--command-timeout=60s", *words], input=script, capture_output=True, text=True)
        theirs = done.stdout.removesuffix("\n") or "".join(done.stderr.splitlines()[-1:])
        lease = lease or "".join(re.findall("[0-9a-f]{16}", theirs))
        same(re.sub("[0-9a-f]{16}", "ID", ours), re.sub("[0-9a-f]{16}", "ID", theirs), line)
    server.kill()
    same(outputs(run(["watch a --prefix --endpoints=n2", "put ab 1", "put b 2", "del ab", "watch stop", "put ab 2"]))[0], "PUT\nab\n1\nDELETE\nab\n", "a watch")


def playground():
    """The prompt accepts each example in the help of the playground, and draws pictures. A load notices a lost write."""
    table = open(f"{CHECKOUT}/Sources/Tools/playground/Commands/Commands.swift").read()
    # Kubernetes does not run in a browser.
    examples = re.findall(r'"([^"]+)",\s+Session\.(?!kubectl)', table)
    assert len(examples) > 20, f"the playground has only the examples {examples}"
    for example in examples:
        film = run([example], rest=500)
        assert not any(output["isError"] for output in film["lines"][1]["outputs"]), f"`{example}` prints {outputs(film)[0]}"
    pictures = [f"draw {kind}" for kind in ("election", "replication", "write", "read", "mvcc", "timeline", "key x")]
    film = run(["put x 1", "kill leader", "timeout n2", "put x 2", "get x", "start", *pictures, "logs n2"], style="manual")
    assert film["isPrinted"] and all(text.count("\n") > 5 for text in outputs(film)[6:]), f"the pictures are {outputs(film)[6:]}"
    assert "n2 leads term 3" in outputs(film)[6], outputs(film)[6]
    assert "too old" in outputs(run(["status", "draw election"], gap=20_000))[1], "an election is drawn without its messages"
    for command, words in [("load 3", "All 6 confirmed writes are there"), ("data config", "15 keys were written")]:
        printed = outputs(run([command], rest=5000))[0]
        assert words in printed, printed
    printed = outputs(run(["isolate n1", "load 3", "timeout n2"], rest=7000, style="manual", without="majority"))[1]
    assert "2 of 6 confirmed writes are LOST" in printed, printed


def membership():
    """The leader refuses what a server refuses, each change gets a reply, and only the first entry of a term has a crown."""
    same(outputs(run(["kill follower", "remove follower", "put x 1"]))[1:], ["Error: etcdserver: unhealthy cluster", "OK"], "the replies")
    added, removed = outputs(run(["add", "remove n4"], gap=9000))
    assert "n4 is up to date and votes" in added and "n4 was removed" in removed, f"{added} {removed}"
    visit("sandbox&do=0:timeout+n1&do=6000:add&do=6000:add&at=7000")
    labels = browser.evaluate("site.sandbox.scene.members[0].entries.map(({ label }) => label)")
    same([label == "" for label in labels], [True, False, False, False], "the crowns in the log of n1")


def sentences():
    """The sentence below the ring says what the last actions have done."""
    for lines, words in [(["isolate n3"], "n3 is cut off from n1 n2"), (["stop"], "stops"), (["stop", "start"], "starts")]:
        visit("sandbox&do=0:timeout+n1" + "".join(f"&do=1000:{line.replace(' ', '+')}" for line in lines) + "&at=1010")
        assert words in browser.text("#told"), f"after {lines}: {browser.text('#told')}"


def long_run():
    """A reader can leave a run of six hours before it has been repeated."""
    browser.evaluate("location.hash = 'sandbox&members=7&at=21600000'")
    browser.wait_for("site.player.simulator.waiting.length > 0")
    browser.evaluate("window.busy = site.player.simulator.worker; 0")
    visit("story=write")
    settle()
    assert browser.evaluate("site.player.simulator.worker !== busy"), "the story has waited for the long run"


def mistakes():
    """Wrong addresses and commands get a message, and a trap offers its link and a new start."""
    for address, words in [("story=x", "no story"), ("story=write&step=99", "no step"), ("challenge=x", "no challenge"), ("x", "no part"),
                           ("sandbox&members=8", "1 to 7"), ("sandbox&seed=18446744073709551616", "seed"), ("sandbox&without=x", "no rule"),
                           ("sandbox&do=x", "an action looks"), ("sandbox&at=99999999999", "not a time"), ("sandbox&style=a+b", "wrong value")]:
        visit(address)
        assert words in browser.text("#problem:not([hidden])"), f"#{address}: {browser.text('#problem')}"
    lines = ["x", "put", "put a", "put a 1 --x", "get a b c", "get a --rev=x", "kill", "kill n9", "cut n1 n1", "partition", "slow-disk n1 0", "put 'a",
             "lease", "lease grant 99999999999", "lease revoke last", "lease revoke zz", "txn", "txn a then", "txn x() = 1 then", "txn then kill n1",
             "drop n1 n2 99999999999", "draw x", "draw key", "data x", "load 0", "load stop", "logs n9", "heal n1", "''", "put '' 1"]
    for line in run(lines, gap=10)["lines"][1:]:
        assert line["outputs"] and line["outputs"][0]["isError"], f"`{line['text']}` prints {line['outputs']}"
    visit("sandbox&do=0:timeout+n1&at=1000")
    browser.evaluate("site.player.simulator.film = () => site.player.simulator.ask('trace no-such-demo 1')")
    browser.click("#write")
    browser.wait_for("document.body.dataset.state === 'failed'")
    assert "WebAssembly program has stopped" in browser.text("#problem"), browser.text("#problem")
    assert "do=1000:put+x+1" in browser.evaluate("document.getElementById('repeat').hash"), "the link lacks the action"
    browser.evaluate("delete site.player.simulator.film")
    browser.click("#again")
    settle()


def challenges():
    visit("challenges")
    tasks = browser.evaluate("site.challenges.map(({ name, hints }) => [name, hints.length])")
    for name, count in tasks:
        visit(f"challenge={name}")
        browser.click("#hint")
        for number in range(count):
            wait(1500)
            assert f"Hint {number + 1} of" in browser.text("#goal"), f"{name}: {browser.text('#goal')}"
            browser.click("#follow-hint")
            settle()
        wait(3000)
        assert "You have lost a confirmed write" in browser.text("#goal"), f"{name}: {browser.text('#goal')}"
        end = browser.evaluate("site.sandbox.time")
        browser.click("#with-rule")
        browser.wait_for("!site.sandbox.run.setup.without && document.body.dataset.state === 'ready'")
        wait(end + 2000)
        assert "The rule is on" in browser.text("#goal") and len(browser.texts("#output .is-typed")) == count, f"{name}: {browser.text('#goal')}"
    return f"the hints of {len(tasks)} challenges lose a write without the rule, and none with it"


def monkey():
    generator, confirmed = random.Random(1), 0
    commands = ["put x {n} --endpoints={a}"] * 4 + ["timeout {a}"] * 3 + ["heal", "start"] * 2 + [
        "kill {a}", "pause {a}", "isolate {a}", "cut {a} {b}", "drop {a} {b}", "hang-disk {a}", "slow-disk {a} 300", "get x --endpoints={a}"]
    others = ["add", "remove {a}", "transfer {a}", "restart {a}", "stop {a}", "status", "watch x --endpoints={a}", "compact {n}", "lease grant 2",
              "lease keep-alive last --endpoints={a}", "lease timetolive last --keys", "put y 1 --lease=last", "partition {a} | {b}", "del x*",
              "logs {a}", "draw timeline", "draw election", "draw replication"]

    def lines(choices):
        return [generator.choice(choices).format(n=number, **dict(zip("ab", generator.sample(["n1", "n2", "n3"], 2)))) for number in range(40)]

    for number in range(12):
        style = ["manual", "paper", "etcd"][number % 3]
        script = lines(commands + (others if style == "etcd" else [])) + ["heal", "start", "timeout n2"]
        film = run(script, gap=generator.choice([70, 250, 600]), style=style, seed=generator.getrandbits(53))
        assert film["isPrinted"] and not film["losses"], f"{script}: {film['losses']}"
        confirmed += outputs(film).count("OK")
    assert confirmed > 5, f"only {confirmed} writes were confirmed"
    assert any(run(lines(commands), gap=250, style="manual", without="majority")["losses"] for _ in range(20)), "no loss is found without a rule"
    return f"random commands with all rules on lose none of {confirmed} confirmed writes"


def timers():
    """A timer of the ring runs out exactly when the member's does."""
    actions = [[4000, "kill leader"], [7000, "start"], [8000, "isolate leader"]]
    for style in ("etcd", "paper"):
        wanted = json.dumps({"setup": {"members": 5, "seed": 3, "style": style}, "actions": actions})
        errors = browser.evaluate(f"""site.player.simulator.film({wanted}, 0, 12000).then((film) => film.chapter.tables.timers
            .filter((timer) => film.runsOut(timer)).map((timer) => 100 * timer.ticks - film.timeOf(timer.until) + film.timeOf(timer.from)))""")
        assert len(errors) >= 3 and all(0 <= error <= 100 for error in errors), f"{style}: the timers are wrong by {errors} ms"


def memory():
    """Neither the memory nor the film grows with the time, although one member never stops campaigning."""
    wanted = json.dumps({"setup": {"members": 3, "seed": 1, "style": "paper"}, "actions": [[3000, "load 2"], [8000, "isolate follower"]]})
    # An hour of watching is 800 simulated seconds at the normal speed, and 4,000 at the highest.
    early, late = (browser.evaluate(f"""site.player.simulator.film({wanted}, {time}).then((film) =>
        [site.player.simulator.bytes, film.chapter.steps.length, film.scene({time}).members.map(({{ keys }}) => keys.length)])""")
                   for time in (40_000, 4_000_000 if results.JUDGES_TIMES else 160_000))
    assert late[0] <= early[0] + (1 << 20) and late[1] < 1.2 * early[1] and late[2] == [4, 4, 4], f"first {early}, then {late}"
    return f"{late[0] >> 20} MiB, and {late[1]} events in the film"


#: The parts of the page that leave the window, or cover each other.
COLLISIONS = """(() => {
  const parts = [...document.querySelectorAll(".body, .cell rect, .status, .data, .client, .asked, .result, #terminal, #caption, #told, .transport")]
    .map((node) => [node.getAttribute("class") ?? (node.id || "box"), node.getBoundingClientRect()]).filter(([, box]) => box.width > 0 && box.height > 0);
  const overlap = (one, other) => Math.min(Math.min(one.right, other.right) - Math.max(one.left, other.left), Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top));
  return parts.flatMap(([name, box], number) => [
    ...(box.left < 0 || box.top < 0 || box.right > innerWidth || box.bottom > innerHeight ? [`${name} leaves the window`] : []),
    ...parts.slice(number + 1).filter(([, other]) => overlap(box, other) > 4).map(([other]) => `${name} covers ${other}`)]);
})()"""


def layout():
    """One to seven members with full logs fit a phone, a laptop and a projector."""
    puts = "".join(f"&do=1000:put+key{number}+value" for number in range(6))
    wrong = []
    for count in range(1, 8):
        visit(f"sandbox&members={count}&do=0:timeout+n1{puts}&at=2000")
        for size in SIZES:
            resize(size)
            wrong += [f"{count} members on a {size}: {collision}" for collision in set(browser.evaluate(COLLISIONS))]
    assert not wrong, "; ".join(wrong)


#: How people who lack one kind of cone see linear red, green and blue (Machado, Oliveira and Fernandes, 2009).
VISIONS = {
    "normal": [(1, 0, 0), (0, 1, 0), (0, 0, 1)],
    "protanopia": [(0.152, 1.053, -0.205), (0.115, 0.786, 0.099), (-0.004, -0.048, 1.052)],
    "deuteranopia": [(0.367, 0.861, -0.228), (0.280, 0.673, 0.047), (-0.012, 0.043, 0.969)],
    "tritanopia": [(1.256, -0.077, -0.179), (-0.078, 0.931, 0.148), (0.005, 0.691, 0.304)],
}


def seen(colour, vision):
    """A CSS colour as the coordinates L*, a* and b*, in which a distance of 2 is just visible."""
    def times(matrix, vector):
        return [max(0, sum(weight * part for weight, part in zip(row, vector))) for row in matrix]

    linear = [((int(part) / 255 + 0.055) / 1.055) ** 2.4 for part in re.findall(r"\d+", colour)]
    x, y, z = (part ** (1 / 3) for part in times([(0.434, 0.376, 0.190), (0.213, 0.715, 0.072), (0.018, 0.109, 0.873)], times(VISIONS[vision], linear)))
    return 116 * y - 16, 500 * (x - y), 200 * (y - z)


def colours():
    nearest = []
    for theme in ("light", "dark"):
        visit(f"stories&theme={theme}")
        ground, *inks = browser.evaluate("""["ground", "ink", "soft", "harm", "hue0", "hue1", "hue2", "hue3"].map((name) => {
            document.body.style.color = `var(--${name})`;
            return getComputedStyle(document.body).color; })""")
        for ink in inks:
            darker, lighter = sorted(((seen(colour, "normal")[0] + 16) / 116) ** 3 + 0.05 for colour in (ink, ground))
            assert lighter / darker >= 4.5, f"{ink} has a contrast of only {lighter / darker:.1f} in the {theme} theme"
        for vision in VISIONS:
            terms = [seen(colour, vision) for colour in inks[3:]]
            nearest.append(min(math.dist(terms[number - 1], terms[number]) for number in range(len(terms))))
            assert nearest[-1] > 20, f"with {vision}, two neighbouring terms differ by only {nearest[-1]:.0f} in the {theme} theme"
    return f"all text has a contrast of 4.5, and neighbouring terms differ by at least {min(nearest):.0f} for colour-blind readers"


def recorded():
    """A replay opens with the ring, and its details show the same moment."""
    path = os.path.join(work_directory(), "replay.html")
    visualizer("demo", "leader-dies", "--format", "html", "-o", path)
    browser.load(f"file://{path}", "Boolean(window.viewer)")
    same(browser.texts(".called"), ["n1", "n2", "n3"], "the members")
    browser.click("#ring-play")
    browser.wait_for("Boolean(document.querySelector('.flight'))")
    browser.click("#ring-play")
    for _ in range(40):
        if role("n1") != "down":
            browser.press("ArrowRight")
    assert role("n1") == "down" and "n1 crash" in browser.text("#told"), browser.text("#told")
    browser.click("#view")
    assert "n1 crash" in browser.text(".what"), f"the details say: {browser.text('.what')}"


#: Plays all stories in a browser that no test controls, and posts what has happened.
READER = """<script type="module">
const { dataset } = document.body;
const until = async (isTrue) => { while (!isTrue() && dataset.state !== "failed") await new Promise((done) => setTimeout(done, 10)); };
addEventListener("error", ({ message }) => fetch("/", { method: "POST", body: message }));
let count = 0;
for (const { name, steps } of site.stories) {
  for (let step = 1; step <= steps.length; step++, count++) {
    await until(() => dataset.story === name && dataset.step === `${step}` && dataset.state === "ready" && document.querySelector(".member"));
    document.getElementById("next").click();
  }
}
fetch("/", { method: "POST", body: document.getElementById("problem").textContent || `${count} steps` });
</script>"""


def firefox():
    reports, is_reported = [], threading.Event()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "text/html; charset=utf-8")
            self.end_headers()
            self.wfile.write((open(PAGE).read() + READER).encode())

        def do_POST(self):
            reports.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            is_reported.set()

        def log_message(self, *_):
            pass

    profile = tempfile.mkdtemp(dir=work_directory())
    # Everything but our page goes to a proxy that does not exist.
    settings = {"ui.prefersReducedMotion": 1, "network.proxy.type": 1, "network.proxy.socks": "127.0.0.1", "network.proxy.socks_port": 9,
                "network.proxy.socks_remote_dns": True, "network.proxy.failover_direct": False, "network.dns.disabled": True}
    with open(f"{profile}/user.js", "w") as file:
        file.writelines(f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in settings.items())
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        process = subprocess.Popen(
            ["firefox-esr", "--headless", "--no-remote", "--profile", profile, f"http://127.0.0.1:{server.server_port}/"], process_group=0,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env={**os.environ, "HOME": profile, "LD_PRELOAD": ""})
        is_reported.wait(4 * PATIENCE)
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        server.shutdown()
    assert reports and re.fullmatch(r"\d\d steps", reports[0]), f"Firefox reports {reports}"
    return f"Firefox has played {reports[0]}"


def published():
    assert os.path.getsize(PUBLISHED) <= 3_000_000, "the page in the repository has more than 3 MB"
    browser.requests.clear()
    load("story=election&embed", PUBLISHED)
    first = browser.evaluate("performance.now()")
    tell("election", 7)
    assert all(url.startswith(("file:", "data:", "blob:", "about:")) for url in browser.requests), "the page uses the network"
    assert not results.JUDGES_TIMES or first < 1000, f"the first picture needs {first:.0f} ms"
    return f"the copy in the repository works offline; its first picture needs {first:.0f} ms"


def in_new_page(test):
    # Without motion, a step ends at once, and the sandbox begins paused.
    motion("reduce")
    browser.resize(*SIZES["projector"])
    load("stories")
    return test() or test.__doc__


def main():
    global browser
    tests = results.chosen([build, native, stories, false_caption, story_controls, controls, dropping, keyboard, etcdctl, playground, membership,
                            sentences, long_run, mistakes, challenges, monkey, timers, memory, layout, colours, recorded, firefox, published])
    if build in tests:
        tests.remove(build)
        if not results.run(build):
            results.finish()
    with Browser() as browser:
        for test in tests:
            results.run(in_new_page, test, name=test.__name__)
    results.finish()


if __name__ == "__main__":
    main()
