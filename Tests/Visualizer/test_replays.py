"""test_replays.py: replays in a real browser: each control works, and each view agrees with the text pictures.

    python3 test_replays.py            needs chromium, .build/release/etcd and .build/release/visualizer
    python3 test_replays.py predict    only this test

The histories are scenarios of the simulator, and real clusters of three and five members (recorded_clusters.py). Set
ETCD_PICTURES to a folder to keep the traces, the replays and screenshots. Times are judged only with ETCD_BENCH=1.
"""
import concurrent.futures
import http.server
import json
import os
import re
import tempfile
import threading

from harness import recorded_clusters, replay_moments, results
from harness.api import pb
from harness.browser import Browser
from harness.members import wait_for
from harness.replay_moments import Trace, plain, same, visualizer
from harness.servers import CHECKOUT, Server, work_directory
from expensive_requests import call

FOLDER = os.environ.get("ETCD_PICTURES") or work_directory()
DATA = re.compile(r'<script type="application/json">(.*?)</script>\n')
CLUSTERS = {"three": (3, 0), "five": (5, 105_000)}
recordings = {}


def show(name, *words):
    path = os.path.join(FOLDER, f"{name}.html")
    visualizer(*words, "-o", path)
    browser.open(f"file://{path}")


def demo(name, *words):
    show(name + "".join(words), "demo", name, "--format", "html", *words)


def screenshot(name):
    if os.environ.get("ETCD_PICTURES"):
        browser.screenshot(os.path.join(FOLDER, f"{name}.png"))


def says(words):
    same(plain(browser.text(".leading .what")), words, "the sentence")


def count(selector):
    return len(browser.texts(selector))


def search(kind, text):
    browser.choose("#search-by", kind)
    browser.evaluate("document.activeElement.blur()")
    browser.press("/")
    browser.type(text)
    browser.press("Enter")
    browser.press("Escape")


def views():
    for name, steps in (("leader-dies", (211, 300)), ("follower-repair", range(150, 700, 120)), ("snapshot", (300, 9999))):
        demo(name)
        if name == "leader-dies":
            replay_moments.sentences(browser, visualizer("demo", name, "--picture", "timeline", "--width", 500))
        trace = Trace(visualizer("demo", name, "--format", "ndjson"), os.path.join(FOLDER, "moment.ndjson"))
        for step in steps:
            assert trace.compare(browser, min(step, browser.evaluate("viewer.stage.last"))) > 0, f"{name}: no entry was compared"
        replay_moments.request(browser, "demo", name, "--picture")


def moving():
    """Once with the mouse, and once with the keyboard."""
    keys = {"first": "Home", "last": "End", "step": "ArrowRight", "back": "ArrowLeft", "election": "e", "crash": "c", "commit": "m", "error": "r"}
    for use in (lambda name, **how: browser.click(f"#{name}", **how), lambda name, **how: browser.press(keys[name], **how)):
        demo("leader-dies")
        for name, is_back, words in [
            ("step", False, "n2 starts (3.5.33)"), ("back", False, "n1 starts (3.5.33)"), ("commit", False, "n1 commits up to 4"),
            ("crash", False, "n1 crashes"), ("step", False, "n2 reaches its election timeout in term 2"),
            ("election", False, "n3 becomes candidate in term 3 and votes for itself"), ("commit", True, "n1 commits up to 5"),
            ("error", False, "n1 commits up to 5"),
        ]:
            use(name, shift=is_back)
            says(words)
        same(browser.text("#notice"), "These traces have no later error.", "the notice")
        use("last")
        use("back", shift=True)
        same(browser.evaluate("viewer.stage.last - viewer.step"), 1, "the distance from the end")
        use("first")
        says("n1 starts (3.5.33)")
    browser.click("#position")
    assert abs(browser.evaluate("viewer.step / viewer.stage.last") - 0.5) < 0.05, "a click on the slider does not lead to the middle"
    demo("follower-repair")
    browser.press("r")
    assert re.search("truncates|no contact|rejects", browser.text(".what")), f"this is no error: {browser.text('.what')}"


def causes():
    demo("leader-dies")
    search("text", "n3 becomes leader")
    screenshot("election")
    for words in ["n3 counts the vote of n2: 2 granted, 0 rejected", "n2 -> n3 vote granted",
                  "n2 grants n3 its vote", "n3 -> n2 Vote t3 · last entry 2/5"]:
        browser.click('[data-name="cause"]')
        says(words)
    for _ in range(20):
        if "election timeout" not in browser.text(".what"):
            browser.press("w")
    says("n3 reaches its election timeout in term 2")
    why = plain(browser.text(".why"))
    assert re.fullmatch(r"Because n3 heard nothing from its leader n1 for [\d.]+ s: n1 has crashed", why), f"a timeout has the cause: {why}"
    browser.press("w")
    says("n1 crashes")
    assert not plain(browser.text(".why")), f"the traces do not know why n1 has crashed: {browser.text('.why')}"


def playing():
    demo("leader-dies")
    search("text", "n3 sends to n2: Vote")
    browser.press("t")
    browser.press("[")
    # Collects where the first message in flight is in each frame, until the moment has passed its arrival.
    browser.evaluate("""void (window.watching = new Promise((done) => {
        const places = new Set(), end = viewer.stage.now.time + 3000;
        const look = () => {
            places.add(document.querySelector(".flying.vote circle")?.getAttribute("cx"));
            viewer.stage.now.time >= end ? done(places.size) : requestAnimationFrame(look);
        };
        look();
    }))""")
    browser.press(" ")
    places = browser.evaluate("window.watching")
    assert places > 4, f"a message in flight was at only {places} places"
    same(browser.evaluate("viewer.speed"), 0.5, "the speed")
    browser.evaluate("viewer.play(true), viewer.speed = 0")
    browser.click("#play")
    same([browser.text("#play"), browser.evaluate("viewer.isPlaying")], ["Play", False], "the state after a pause")
    browser.evaluate("viewer.go(viewer.stage.last - 60)")
    browser.choose("#speed", "16")
    browser.click("#play")
    browser.wait_for("viewer.speed === 16 && !viewer.isPlaying && !viewer.stage.nextStop(viewer.step, 1)")


def filters():
    demo("leader-dies")
    search("term", "3")
    says("n2 -> n1 PreVote t3 · last entry 2/5 (never received)")
    assert count(".message.lost") > 0 and count(".message.notRecorded") == 0, "the lost messages have no cross"
    browser.click('#member-switches [data-name="n1"]')
    same([browser.texts(".head .name"), browser.texts('.logs [scope="row"]')], [["n2", "n3"]] * 2, "the members")
    same(count(".message.lost"), 0, "the messages to a hidden member")
    # The button keeps the focus although it is drawn again.
    browser.press("Enter")
    same(count(".head"), 3, "the members")
    browser.click('#kind-switches [data-name="vote"]')
    browser.press("ArrowRight")
    says("n3 ignores the vote request of n2: it heard from its leader recently")
    same(count('[data-kind="vote"]'), 0, "the arrows of votes")
    browser.press("a")
    browser.press("Home")
    for _ in range(3):
        browser.press("ArrowRight")
    same(browser.evaluate("viewer.step"), 3, "the step after three of any kind")
    browser.press("a")
    search("key", "x")
    says("n1 receives the request: put x")
    browser.press("End")
    browser.press("ArrowLeft")
    says("n1 writes x at revision 2.0")
    browser.click("#follow")
    same(browser.text("#follow"), "follow x", "the button")
    search("request", "42")
    says("n1 receives the request: put x")
    search("text", "no such words")
    same(browser.text("#notice"), "No event matches the text “no such words”.", "the notice")


def zooming():
    demo("leader-dies")
    search("text", "n3 -> n2  Vote")
    # The vote request arrives 3 ms after the pre-vote.
    distance = lambda: browser.evaluate("""(() => {
        const y = (words) => [...document.querySelectorAll(".words")].find((text) => text.textContent.includes(words)).getAttribute("y");
        return Math.round(y("n3 -> n2  Vote") - y("n2 -> n3  pre-vote granted"));
    })()""")
    lines = distance()
    browser.click("#zoom-in")
    same(distance(), round(lines * 1.3), "the distance along causes")
    browser.click("#axis")
    same(distance(), 36, "3 ms in pixels")
    browser.press("+")
    browser.press("+")
    browser.click("#zoom-out")
    same(distance(), 72, "3 ms in pixels")
    screenshot("true-time")


def address():
    demo("follower-repair")
    for key in "eedpt+":
        browser.press(key)
    browser.click('#member-switches [data-name="n3"]')
    page = "[document.documentElement.dataset.theme, document.querySelector('main').innerHTML]"
    before = browser.evaluate(page)
    browser.open(link := browser.evaluate("location.href"))
    assert browser.evaluate(page) == before, f"the link {link} shows another page"
    browser.evaluate("""location.hash = 'view="details"&event=2&side=7&zoom="a"&hiddenKinds={'""")
    browser.wait_for("viewer.step === 1")
    same(count(".head"), 3, "the members after a damaged address")
    assert "#event=" in link and all(url.startswith(("file:", "data:")) for url in browser.requests), "the page uses the network"


def looks():
    demo("follower-repair")
    search("text", "truncates")
    browser.press("ArrowLeft")
    style = lambda selector, name: browser.evaluate(f"getComputedStyle(document.querySelector('{selector}')).{name}")
    light = style("section", "backgroundColor")
    same([style(".committed", "borderStyle"), style(".conflicting", "textDecorationLine")], ["solid", "line-through"], "signs without colour")
    browser.click("#theme")
    assert style("section", "backgroundColor") != light, "the dark page is light"
    screenshot("dark")
    browser.click("#projector")
    same(style("html", "fontSize"), "19px", "the size for a projector")
    screenshot("projector")
    browser.evaluate("void (window.print = () => { window.printed = true; })")
    browser.click("#print")
    browser.call("Emulation.setEmulatedMedia", media="print")
    printed = [browser.evaluate("window.printed"), style("nav", "display"), style("section", "backgroundColor")]
    screenshot("print")
    browser.call("Emulation.setEmulatedMedia", media="")
    same(printed, [True, "none", light], "the printed page")
    browser.press("?")
    assert "Next election" in browser.text("dialog[open]"), "the list of keys is missing"


def predict():
    demo("leader-dies", "--predict")
    asked = []
    browser.press("End")
    while question := browser.text(".question b"):
        if not asked:
            assert "grants" not in browser.text("main"), "the page shows the vote before the viewer has predicted it"
        if len(asked) == 8:
            screenshot("predict")
        browser.click('[data-name="Yes"]') if len(asked) % 2 else browser.press("y")
        asked.append((question, "Right" in browser.text(".verdict b")))
        browser.press("End")
    for question in [("Does n2 grant n1 its pre-vote for term 2?", True), ("Does n3 grant n2 its pre-vote for term 3?", False),
                     ("n1 learns that entry 5 is on its own disk. Is the entry committed now?", False),
                     ("n1 learns that entry 4 is on the disk of n2. Is the entry committed now?", True)]:
        assert question in asked, f"{question} is not among {asked}"
    demo("leader-dies", "--predict")
    browser.press("End")
    browser.press("n")
    assert "Not this time. n2 grants n1 its pre-vote. 0 of 1" in browser.text(".verdict"), "a wrong prediction counts as right"
    browser.press("End")
    browser.click('[data-name="Stop asking"]')
    browser.press("End")
    same(browser.evaluate("viewer.stage.last - viewer.step"), 0, "the distance from the end")


def futures():
    demo("leader-dies", "--skip-event", "n3-n2-vote-1")
    assert all("the first difference" in words for words in browser.texts(".when")), f"it opens at {browser.texts('.when')}"
    same([plain(words) for words in browser.texts(".what")],
         ["n3 sends to n2: Vote t3 · last entry 2/5", "n3 -> n2 Vote t3 · last entry 2/5 (never received)"], "the first difference")
    left, right = browser.evaluate("[...document.querySelectorAll('.stage')].map((stage) => stage.getBoundingClientRect().toJSON())")
    assert left["right"] <= right["left"] and left["top"] == right["top"], "the futures are not side by side"
    browser.press("m")
    screenshot("what-if")
    says("n3 commits up to 6")
    same([words for words in browser.texts(".head") if words.startswith("n3")], ["n3leaderterm 3", "n3candidateterm 3"], "n3 at the same time")
    browser.click("#other")
    browser.press("e")
    assert "candidate in term 4" in browser.text(".stage:nth-child(2).leading .what"), "the other future has no second election"
    browser.press("i")
    browser.press("ArrowLeft")
    assert len(set(browser.texts(".said"))) == 1, "the futures differ before their first difference"


def restarts():
    """A server loses its newest revisions in a crash, and later runs without a trace. No step may show an old value as current."""
    traces, values = tempfile.mkdtemp(dir=FOLDER), {}
    server = Server("ours")

    def run(*flags):
        server.flags = ["--backend-batch-interval=1h", *flags]
        server.start()
        for _ in range(2):
            value = f"v{len(values)}"
            values[call(server, "Put", pb.PutRequest(key=b"k", value=value.encode())).header.revision] = value

    run(f"--trace-dir={traces}")
    wait_for(lambda: visualizer("export", "--from", traces, "--format", "ndjson").count("revision-written") == 2, "the trace of both writes")
    server.kill()
    for flags in [f"--trace-dir={traces}"], [], [f"--trace-dir={traces}"]:
        run(*flags)
        server.stop()
    show("restarts", "replay", "--from", traces)
    views = browser.evaluate("""Array.from({ length: viewer.stage.last + 1 }, (_, step) => (viewer.go(step),
        [".keys", ".keys .key td:nth-child(2)"].map((part) => document.querySelector(part)?.innerText)))""")
    seen = set()
    for step, (text, shown) in enumerate(views):
        if found := re.search(r"at revision (\d+)", text):
            revision, gap = int(found[1]), re.search(r"Revisions (\d+) to (\d+) were not recorded", text)
            known = int(gap[1]) - 1 if gap and revision <= int(gap[2]) else revision
            same(shown, values.get(known), f"step {step}, at revision {revision}")
            seen.add(revision)
    same(sorted(seen), [1, 2, 3, 4, 5, 7, 8, 9], "the revisions")


def missing():
    """The trace of n2 begins in the middle, and that of n3 ends before a message arrives."""
    path = os.path.join(FOLDER, "missing.ndjson")
    events = [(json.loads(line), line) for line in visualizer("demo", "election", "--format", "ndjson").splitlines(keepends=True)]
    since, until = (min(event["seq"] for event, _ in events if event["member"] == member and event["event"] == "raft-message-received")
                    for member in "23")
    with open(path, "w") as file:
        file.writelines(line for event, line in events
                        if {"1": True, "2": event["seq"] >= since, "3": event["seq"] < until}[event["member"]])
    show("missing", "replay", "--from", path)
    browser.press("End")
    screenshot("missing")
    assert count(".message.notRecorded") > 0 and count(".message.lost") == 0, "a message that was not recorded is shown as lost"
    same(browser.texts(".head")[-1], "n3followerterm 1last known", "the member whose trace has ended")
    search("text", "grants n1 its pre-vote")
    same(browser.texts(".head")[0], "2unknown", "the member whose name and role are missing")


def live():
    """A server of the test stands in for the playground, and replies with one history after the other."""
    pages = [visualizer("demo", name, "--format", "html").replace('"isLive":0', '"isLive":1') for name in ("election", "leader-dies")]
    state = {"page": 0, "commands": []}

    class Handler(http.server.BaseHTTPRequestHandler):
        def reply(self, text):
            self.send_response(200 if self.path.endswith("?token=secret") else 403)
            self.send_header("Content-Type", "text/html; charset=utf-8")
            self.end_headers()
            self.wfile.write(text.encode())

        def do_GET(self):
            page = pages[state["page"]]
            self.reply(f"[{','.join(DATA.findall(page))}]" if self.path.startswith("/data?") else page)

        def do_POST(self):
            state["commands"].append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.reply(f"<b>done {len(state['commands'])}")

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        browser.open(f"http://127.0.0.1:{server.server_port}/?token=secret")
        browser.click("#back")
        same(browser.evaluate("document.getElementById('now').ariaPressed"), "false", "following after a step back")
        state["page"] = 1
        browser.click("#now")
        browser.wait_for("document.title.includes('crashes') && viewer.step === viewer.stage.last")
        says("n1 commits up to 6")
        browser.choose("#target", "n3")
        for number, name in enumerate(["kill", "start", "pause", "slow-disk", "isolate", "cut", "heal"]):
            browser.click(f"#{name}")
            browser.wait_for(f"document.getElementById('reply').textContent === '<b>done {number + 1}'")
        screenshot("live")
        server.shutdown()
    same(state["commands"], ["kill n3", "start n3", "pause n3", "slow-disk n3 200", "isolate n3", "cut n3 n2", "heal"], "the commands")
    browser.wait_for("document.getElementById('notice').textContent.includes('does not reply')")
    browser.requests.clear()


def real(name):
    """Compares the views at the moments that the run was recorded for. Returns the traces, and how long the page took to open."""
    folder = recordings[name].result()
    show(name, "replay", "--from", folder)
    opening = browser.evaluate("new Promise((done) => requestAnimationFrame(() => setTimeout(() => done(performance.now()))))")
    trace = Trace(visualizer("export", "--from", folder), os.path.join(FOLDER, "moment.ndjson"))
    entries = 0
    for words in ("cut off from", "replaces its log with the snapshot", ": add learner"):
        search("text", words)
        assert words in browser.text(".what"), f"the replay has no event `{words}`"
        entries += trace.compare(browser, browser.evaluate("viewer.step"))
        screenshot(f"{name}-{words.split()[-1]}")
    assert entries > 0, "no entry was compared"
    return folder, opening


def three():
    folder, _ = real("three")
    for words in ("request: get load/0", "request: put load/5"):
        browser.press("Home")
        search("text", words)
        replay_moments.request(browser, "--from", folder, "--color", "never")
    major = browser.evaluate("viewer.stage.chapter.steps.filter((step) => step.isMajor).map((step) => step.words)")
    same([plain(words) for words in major], replay_moments.timeline(visualizer("timeline", "--from", folder, "--width", 500)), "the sentences")
    browser.press("Home")
    search("text", "sends watcher")
    search("text", "sends watcher")
    browser.click(f'.keys [data-name="store {browser.evaluate("viewer.stage.now.member")}"]')
    same(browser.texts(".keys .key td")[1:4:2] + browser.texts(".keys .lease"), ["green", "abc", "lease abc: TTL 3600 s"], "the key `color`")
    assert re.search(r"of color: 2 changes sent, up to revision \d", browser.text(".watcher")), f"the watcher: {browser.text('.watcher')}"
    screenshot("three-watcher")
    for key, value in recorded_clusters.HOSTILE.items():
        search("key", key.decode()[:12])
        search("text", "writes " + key.decode()[:8])
        browser.press("End")
        shown = browser.texts(".keys .key td")
        assert shown[0] == key.decode() and value.decode().startswith(shown[1].rstrip("…")) and "<" in shown[1], f"{key} is shown as {shown}"
        browser.open(browser.evaluate("location.href"))
        same(browser.evaluate("[window.hacked, document.querySelectorAll('img, main script, svg[onload]').length]"), [None, 0], "markup")
    browser.click(".keys .key button")
    assert count(".keys .key") > 8, "a click on the key that is followed does not show the others"


def five():
    _, opening = real("five")
    slowest = browser.evaluate("""Math.max(...Array.from({ length: 12 }, (_, number) => {
        const start = performance.now();
        viewer.settings.isTrueTime = number % 2 === 1;
        viewer.go((number * 37813) % 100000);
        document.body.getBoundingClientRect();
        return performance.now() - start;
    }))""")
    assert not os.environ.get("ETCD_BENCH") or opening < 3000 and slowest < 100, f"it opens in {opening} ms, a moment takes {slowest} ms"
    state = "[...document.querySelectorAll('.head .role, .logs .commit')].map((node) => node.className.baseVal ?? Number(node.textContent) > 0)"
    browser.evaluate("viewer.change({ isTrueTime: false }), viewer.go(99999)")
    before = browser.evaluate(state), count(".keys .key")
    browser.press("ArrowRight", shift=True)
    same(browser.evaluate("document.getElementById('chapter').selectedIndex"), 1, "the chapter")
    same((browser.evaluate(state), count(".keys .key")), before, "the state at the beginning of a chapter")
    browser.choose("#chapter", browser.texts("#chapter option")[0])
    search("key", "end")
    assert browser.evaluate("viewer.step") > 100_000, "a search does not continue in the next chapter"
    return f"{browser.evaluate('viewer.stage.last') + 1} events open in {opening:.0f} ms; the slowest of 12 moments takes {slowest:.0f} ms"


def published():
    for name, words in (("leader-dies", []), ("follower-repair", ["--predict"])):
        words = ["demo", name, "--format", "html", *words]
        path = f"Visualizer/Pictures/{name}.html"
        assert open(f"{CHECKOUT}/{path}").read() == visualizer(*words), f"{path} is old; run `visualizer {' '.join(words)} -o {path}`"
    for name in os.listdir(folder := f"{CHECKOUT}/Visualizer/Page/ReplayPage"):
        source = open(f"{folder}/{name}").read()
        assert source.count("\n") <= 300 and "innerHTML" not in source, f"{name} is too long, or parses text as HTML"


def main():
    global browser
    tests = [views, moving, causes, playing, filters, zooming, address, looks, predict, futures, restarts, missing, live, three, five, published]
    tests = results.chosen(tests)
    with concurrent.futures.ThreadPoolExecutor() as pool, Browser() as browser:
        for name in CLUSTERS.keys() & {test.__name__ for test in tests}:
            size, events = CLUSTERS[name]
            recordings[name] = pool.submit(recorded_clusters.record, size, os.path.join(FOLDER, f"{name}-{os.getpid()}"), events)
        for test in tests:
            results.run(test)
    results.finish()


if __name__ == "__main__":
    main()
