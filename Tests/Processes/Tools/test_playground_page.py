"""test_playground_page.py: tests `playground --page` and `playground replay`, in Chromium and with forged requests.

Set ETCD_PICTURES to a directory to keep screenshots.
"""

import contextlib
import http.client
import os
import pathlib
import re
import select
import socket
import socketserver
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

import pytest

from harness.members import wait_for
from harness.servers import CHECKS_TIMING, at_end, work_directory
from harness.ui.live_page import LiveCluster, LivePage
from harness.ui.playground import PlaygroundCLI

#: Every path, with a body if it takes a POST.
PATHS = {"/": None, "/data": None, "/output": None, "/command": "kill n1", "/diagram": "draw", "/complete": "ki"}
#: Captions for single events, which go by too quickly to read.
TRANSIENT_CAPTIONS = r"commits up to|replies to request|heartbeat|->|undefined|NaN"


@pytest.fixture
def live():
    return LiveCluster()


@pytest.fixture
def slow_motion():
    """With an election timeout of five seconds, even a busy machine keeps its leader."""
    return LiveCluster("--slow-motion")


@pytest.fixture(scope="module")
def chromium():
    with LivePage(1280, 720) as browser:
        yield browser


@pytest.fixture
def browser(chromium):
    """The shared browser, reset after each test."""
    yield chromium
    chromium.reset()


def test_every_path_checks_the_token_the_host_and_the_origin(live):
    hosts = ["example.com", "127.0.0.1.example.com", "localhost.example.com", "localhost:1@example.com"]
    foreign_headers = [{"Host": host + port} for host in hosts for port in ("", f":{live.port}")] + [
        {"Origin": "http://example.com"},
        {"Origin": "null"},
        {"Origin": "http://127.0.0.1:1", "Sec-Fetch-Site": "same-site"},
        # After DNS rebinding, the browser believes that the attacker's page is ours.
        {"Host": "example.com", "Origin": "http://example.com", "Sec-Fetch-Site": "same-origin"},
    ]
    for path, body in PATHS.items():
        for query in (
            "",
            "?token=",
            "?token=" + "0" * 32,
            "?token=" + live.token[:-1],
            "?token=TOKEN0",
            "?xtoken=TOKEN",
        ):
            status, text = live.request(path + query, body)
            assert status == 403 and live.token not in text, f"{path}{query} returned {status}"
        for headers in foreign_headers:
            assert live.request(path + "?token=TOKEN", body, **headers)[0] == 403, f"{path} accepted {headers}"
    assert live.attempt("kill n1" + " " * 300)[0] == 413, "a long body should be rejected"
    assert live.request("/command?token=TOKEN&kill%20n1")[0] == 404, "a GET shouldn't run a command"
    assert len(live.cli.processes()) == 3 and live.output() == [], "a rejected request ran its command"

    # Loopback names are accepted with any port, so port forwarding works.
    for path, body in {**PATHS, "/command": "help"}.items():
        for host in (f"127.0.0.1:{live.port}", "localhost:1234", "[::1]:1234"):
            assert live.request(path + "?token=TOKEN", body, Host=host, Origin=f"http://{host}")[0] == 200, (
                f"{path} rejected {host}"
            )
    # A server that listened on every interface would accept this address too.
    with socket.socket() as other:
        assert other.connect_ex(("127.0.0.2", live.port)) != 0, "the page should listen on 127.0.0.1 only"


def test_the_page_cannot_run_programs_or_write_files(live):
    live.retry("put a 1")
    file = f"{live.directory}/x"
    forbidden = [
        ("etcdctl", "snapshot save x.db"),
        ("etcdutl", "wal dump n1"),
        ("kubectl", "get pods"),
        ("replay", ""),
        ("replay", f"{file}.html"),
        ("wipe", "n1"),
        ("commands", ""),
        ("exit", ""),
    ]
    for path in ("/command?token=TOKEN", "/diagram?token=TOKEN"):
        # Quotes and leading flags mustn't hide a forbidden command. The page reports a failed command as HTTP 409.
        for name, rest in forbidden:
            for disguise in (
                name,
                f"  {name}",
                f'"{name}"',
                f"'{name}'",
                f'{name[:2]}""{name[2:]}',
                f"--endpoints=n1 {name}",
                f"--endpoints n1 {name}",
                f"-w table {name}",
                f"-- {name}",
            ):
                reply = live.request(path, f"{disguise} {rest}")
                assert reply == (409, f"Error: `{name}` only works in the playground's terminal"), f"{disguise} {rest}"
        for line in (
            # Ways to name an output file.
            "draw x.svg",
            f"draw timeline {file}.png",
            'draw election "x.txt"',
            "draw 1 x.'dot'",
            "draw key a x.pdf",
            "--lecture draw timeline x.svg",
            "draw timeline -- x.svg",
            "draw kubernetes x.html",
            "draw write x.mmd",
            f"draw -o {file}",
            "draw -o=x",
            "draw write --output=x --format txt",
            "--output=x draw",
            "draw kubernetes -o x",
            "draw replay",
            "draw replay -o x",
        ):
            status, text = live.request(path, line)
            assert status == 409 and "can't write files" in text, f"`{line}` returned {status}: {text[:200]}"
        for line in (
            # Flags that refer to other files or clusters.
            f"draw --from {file}",
            f"draw kubernetes --traces {file}",
            "draw --tag other",
            "draw demo --save-steps x",
        ):
            assert live.request(path, line)[0] == 409, f"`{line}` should fail"
        for line in (
            # Other unavailable commands, injection attempts and invalid arguments.
            "clean",
            "status; replay",
            "status\nreplay",
            "txn then replay",
            "snapshot save x.db",
            "start n1 --data-dir=x",
            "logs ../../x",
            "member add ../x",
            b"\xff\0",
            "kill",
            "kill n9",
            "kill n1 n2",
            "delay n1 -1",
            "slow-disk n1 " + "9" * 30,
        ):
            assert live.request(path, line)[0] == 409, f"`{line}` should fail"
    assert (
        live.request("/complete?token=TOKEN", "etcd")
        == live.request("/complete?token=TOKEN", "replay x.html")
        == (200, "")
    )
    assert os.listdir(live.directory) == [] and len(live.cli.processes()) == 3


def test_members_started_from_the_page_exit_with_the_playground(live):
    live.run("kill n1")
    live.run("start n1")
    live.roles()
    live.process.stdin.close()
    assert live.process.wait() == 0
    wait_for(live.cli.is_clean, "all members to exit")


def test_a_page_needs_a_free_port_and_a_prompt():
    cli = PlaygroundCLI()
    assert "takes no command" in cli.run("status --page", status=1)
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for option in ("", "--page-host localhost"):
            assert "Choose a free port" in cli.run(
                f"--members 1 {option} --page-port {taken.getsockname()[1]}", status=1
            )
    wait_for(lambda: not cli.processes(), "the member to exit")


def on_another_machine(name, printed):
    """Starts `playground --page-host NAME` in a network namespace behind a virtual Ethernet link, like a container."""
    setup = f"""ip link set lo up; ip link add inner type veth peer name outer netns {os.getpid()}
                ip address add 192.0.2.2/24 dev inner; ip link set inner up; exec "$@" """
    live = LiveCluster(
        "--slow-motion", "--page-host", name, host=printed, launcher=["unshare", "--net", "sh", "-ec", setup, "sh"]
    )
    subprocess.run("ip address add 192.0.2.1/24 dev outer && ip link set outer up", shell=True, check=True)
    live.address = "192.0.2.2"
    return live


@pytest.mark.own_network
def test_a_named_host_opens_only_the_page_to_the_network_and_keeps_its_checks():
    live = on_another_machine("Lab.Test", "lab.test")
    assert live.port == 8080 and "isn't encrypted" in live.introduction
    # Pairs of Host and Origin headers.
    accepted = [
        ("lab.test:8080", "http://lab.test:8080"),
        ("LAB.test:9000", "http://lab.test:9000"),
        ("localhost:9000", "http://localhost:9000"),
        ("lab.test", "https://lab.test"),
        ("lab.test:8443", "https://lab.test:8443"),
        ("localhost:8080", "https://lab.test"),
    ]
    rejected = [
        (host, f"http://{host}") for host in ("example.com", "lab.test.example.com", "x.lab.test", "192.0.2.2:8080")
    ] + [
        ("lab.test:8080", origin)
        for origin in ("null", "https://example.com", "http://lab.test:1", "https://lab.test.example.com")
    ]
    for path, body in {"/": None, "/data": None, "/command": "help"}.items():
        for host, origin in accepted + rejected:
            statuses = [
                live.request(f"{path}?token={token}", body, Host=host, Origin=origin)[0]
                for token in ("TOKEN", "0" * 32)
            ]
            assert statuses == [200 if (host, origin) in accepted else 403, 403], f"{path} on {host} from {origin}"

    # Browsers don't send Sec-Fetch-Site over plain HTTP, so the referrer policy must let them name the origin.
    connection = http.client.HTTPConnection(live.address, live.port)
    connection.request("GET", f"/?token={live.token}", headers={"Host": "lab.test"})
    with connection.getresponse() as page:
        assert page.headers["Referrer-Policy"] == "same-origin" and b'<meta name="referrer"' not in page.read()

    listeners = subprocess.check_output(["nsenter", "--net", f"--target={live.process.pid}", "ss", "-Hltn"], text=True)
    addresses = [line.split()[3].rpartition(":") for line in listeners.splitlines()]
    assert {host for host, _, port in addresses if port != "8080"} == {"127.0.0.1"}, (
        "the members should stay on loopback"
    )


@pytest.mark.own_network
def test_a_stranger_cannot_hold_unlimited_connections_or_lock_others_out():
    live = LiveCluster("--members", "1", "--page-host", "localhost", host="localhost")
    with contextlib.ExitStack() as stack:
        for _ in range(800):
            stack.enter_context(socket.create_connection(("127.0.0.1", live.port), source_address=("127.0.0.2", 0)))
        live.run("help")
        # The page keeps at most 500 connections. The margin is for the playground's other file descriptors.
        assert len(os.listdir(f"/proc/{live.process.pid}/fd")) < 700


@pytest.mark.own_network
@pytest.mark.parametrize(
    "name, printed",
    [("192.0.2.2", "192.0.2.2"), ("2001:DB8:0::1", "[2001:db8::1]"), ("[2001:db8::1]", "[2001:db8::1]")],
)
def test_a_page_host_can_be_an_ip_address(name, printed):
    live = LiveCluster("--members", "1", "--page-port", "9000", "--page-host", name, host=printed)
    live.address = "::1" if ":" in name else "127.0.0.2"
    assert live.port == 9000 and live.request("/?token=TOKEN", Host=f"{printed}:9000")[0] == 200


def test_a_page_host_must_name_one_host():
    cli = PlaygroundCLI()
    for name in (
        "",
        "0.0.0.0",
        "0",
        "::",
        "[::]",
        "*",
        "*.test",
        ".test",
        "a,b",
        "lab:80",
        "[::1]:80",
        "https://lab",
        "unix:x",
        "--tls",
    ):
        assert "that you'll type in the browser" in cli.run(f"--page-host={name}", status=1), name


@pytest.mark.browser
@pytest.mark.own_network
def test_the_page_works_from_another_machine_without_a_secure_context():
    with LivePage(1280, 720, host="192.0.2.2") as browser:
        browser.begin(on_another_machine("192.0.2.2", "192.0.2.2").url)
        assert not browser.evaluate("isSecureContext")
        browser.enter("kill n3")
        browser.expect("#output", "n3 was killed")
        browser.enter("draw timeline")
        browser.wait_for("document.querySelector('#diagram[open] img')?.naturalWidth > 0")


def forward(port):
    """Relays TCP connections to a port, like `ssh -L`. Returns the port that it listens on."""

    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as remote:
                # Read from whichever socket is ready and write to the other, until one of them closes.
                other = {remote: self.request, self.request: remote}
                while data := (source := select.select(list(other), [], [])[0][0]).recv(65536):
                    other[source].sendall(data)

    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    at_end(server.server_close)
    at_end(server.shutdown)
    return server.server_address[1]


@pytest.mark.browser
def test_a_chosen_port_can_be_forwarded_from_a_different_one(browser):
    # Binding without listening reserves the port, yet still lets the playground listen on it.
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        live = LiveCluster("--page-port", str(reserved.getsockname()[1]))
        assert live.port == reserved.getsockname()[1]
    origin = f"http://localhost:{forward(live.port)}/"
    browser.begin(f"{origin}?token={live.token}")
    browser.enter("kill n3")
    browser.expect("#output", "n3 was killed")
    assert [url for url in browser.requests if not url.startswith((origin, "data:"))] == []
    live.process.stdin.close()
    browser.expect("#problem:not([hidden])", "isn't responding")


def assert_steady(browser):
    """Checks that 30 samples of the page each show three members, one leader and no transient caption.

    The samples span several polls. Returns their distinct captions.
    """
    samples = browser.evaluate("""(async () => {
        const samples = [], count = (selector) => document.querySelectorAll(selector).length;
        while (samples.length < 30) {
            // After a late poll the page reaches the very end of its data, where some traces have already stopped.
            const atEnd = live.present.scene(live.present.now).members.filter((member) => !member.isUnrecorded).length;
            const solid = Math.min(atEnd, count(".member:not(.is-unrecorded, .is-down)"));
            samples.push([solid, count(".member.is-leader"), document.getElementById("event-caption").textContent]);
            await new Promise((done) => setTimeout(done, 100));
        }
        return samples;
    })()""")
    unsteady = [sample for sample in samples if sample[:2] != [3, 1] or re.search(TRANSIENT_CAPTIONS, sample[2])]
    assert not unsteady, f"{len(unsteady)} of 30 samples lack a member, the leader or a milestone"
    return {caption for *_, caption in samples}


def wait_for_entry(browser, label):
    """Waits until all three members show a committed entry with this label."""
    wait_for(
        lambda: all(browser.texts(f'[data-name="n{n}"] .cell.is-committed[data-label="{label}"]') for n in (1, 2, 3)),
        f"the entry {label} in every log",
    )


@pytest.mark.browser
def test_an_idle_page_is_steady_and_labels_earlier_entries(slow_motion, browser):
    slow_motion.run("put old 1")
    # Reads add no entries, but they push the write out of the recent events that the page receives in full.
    size = slow_motion.trace_bytes()
    while slow_motion.trace_bytes() < size + 300_000:
        slow_motion.run("get old")
    slow_motion.run("put __proto__ 3")
    slow_motion.run("put new 2")
    browser.begin(slow_motion.url)
    for label in ("old=1", "__proto__=3", "new=2"):
        wait_for_entry(browser, label)
    assert not browser.texts('.cell[data-label="…"]')
    browser.expect("#event-caption", "put new 2: (?!.*under load)")
    assert len(assert_steady(browser)) == 1, "the caption changed although nothing happened"
    browser.keep_screenshot("idle")


@pytest.mark.browser
def test_the_page_shows_typed_and_external_requests_and_completes_their_keys(slow_motion, browser):
    browser.begin(slow_motion.url)
    browser.enter("put color red")
    browser.expect("#output div", "› put color red\nOK")
    wait_for_entry(browser, "color=red")

    endpoint = re.search(r"--listen-client-urls[ =](\S+)", slow_motion.cli.run("commands"))[1]
    assert slow_motion.cli.etcdctl(f"--endpoints={endpoint}", "put outside <img>") == "OK\n"
    wait_for_entry(browser, "outside=<img>")
    browser.expect("#event-caption", "put outside")
    browser.wait_for("""Boolean(document.querySelector('[data-episode][title*="put outside"]'))""")

    for typed, completed in (("ge", "get "), ("ou", "outside "), ("--end", "--endpoints="), ("f", "follower ")):
        browser.type(typed)
        browser.press("Tab")
        browser.wait_for(f"document.getElementById('command-input').value.endsWith('{completed}')")
    browser.press("Enter")
    browser.expect("#output div", "› get outside --endpoints=follower\noutside\n<img>")
    assert not browser.texts("main img"), "a value was parsed as HTML"


def bounds(browser, selector):
    """Returns an element's bounding rectangle."""
    return browser.evaluate(f"document.querySelector('{selector}').getBoundingClientRect().toJSON()")


def enter_and_wait(browser, line):
    """Types a command into the page and waits for its output."""
    browser.enter(line)
    browser.expect("#output .is-typed:not(.is-pending):has(+ div)", f"› {line}$")
    browser.evaluate("live.commandQueue")


#: The edges of the output window that cut off part of the latest command's output.
CLIPPED_EDGES = """(() => {
    const output = document.getElementById("output");
    const range = new Range();
    range.setStartBefore([...output.querySelectorAll(".is-typed")].at(-1));
    range.setEndAfter(output.lastChild);
    const text = range.getBoundingClientRect();
    const frame = output.getBoundingClientRect();
    const overflow = {
        top: Math.max(0, frame.top) - text.top,
        left: -text.left,
        right: text.right - frame.left - output.clientWidth,
        bottom: text.bottom - frame.bottom,
    };
    return Object.keys(overflow).filter((edge) => overflow[edge] > 1);
})()"""


@pytest.mark.browser
@pytest.mark.parametrize(("width", "height"), [(1280, 720), (1920, 1080), (1024, 768), (390, 844)])
def test_output_is_readable_and_never_resizes_the_stage(slow_motion, browser, width, height):
    browser.resize(width, height)
    at_end(lambda: browser.resize(1280, 720))
    slow_motion.run("data kubernetes")
    browser.begin(slow_motion.url)
    stage = bounds(browser, "#ring")

    # Only output that is larger than the stage may scroll, and we must see its beginning.
    # On a phone, tables also scroll sideways.
    table_edges = {"right"} if width < 600 else set()
    commands = {
        "status": table_edges,
        "endpoint status -w table": table_edges,
        "help": {"bottom"},
        "get / --prefix": {"bottom"},
        "kill n9": set(),
    }
    for line, scrolling_edges in commands.items():
        enter_and_wait(browser, line)
        browser.keep_screenshot(f"output-{width}-{line.split()[0]}")
        assert bounds(browser, "#ring") == stage, f"`{line}` resized the stage"
        wait_for(
            lambda allowed=scrolling_edges: set(browser.evaluate(CLIPPED_EDGES)) <= allowed,
            f"the output of `{line}` to be visible",
        )


@pytest.mark.browser
def test_long_output_only_covers_the_stage_while_it_is_wanted(slow_motion, browser):
    browser.begin(slow_motion.url)
    collapsed = bounds(browser, "#terminal")
    for dismiss in (
        lambda: browser.press("Escape"),
        lambda: browser.click("#title"),
        lambda: browser.click("#expand"),
        lambda: enter_and_wait(browser, "put a 1"),
    ):
        enter_and_wait(browser, "help")
        wait_for(lambda: bounds(browser, "#terminal") != collapsed, "the terminal to expand")
        dismiss()
        assert bounds(browser, "#terminal") == collapsed

    # Output that this tab didn't ask for neither expands the terminal nor interrupts someone who is reading.
    slow_motion.run("endpoint status -w table")
    browser.expect("#output", "IS LEADER")
    assert bounds(browser, "#terminal") == collapsed
    browser.click("#expand")
    browser.evaluate("document.getElementById('output').scrollTop = 100")
    slow_motion.run("put b 2")
    browser.expect("#output", "put b 2")
    assert browser.evaluate("document.getElementById('output').scrollTop") == 100


@pytest.mark.browser
@pytest.mark.parametrize(
    ("restarts", "unsynced", "pattern"),
    [(True, 6, "eegee"), (True, 10, "eeeeg"), (False, 10, "g")],
    ids=["middle", "end", "everything"],
)
def test_entries_that_the_page_has_not_loaded_are_marked_as_a_gap(slow_motion, browser, restarts, unsynced, pattern):
    """The page knows a log's end at the last restart, and its last eight appends. Losing those in a crash exposes the
    gap in between.

    `pattern` lists the expected cells from left to right, with `e` for an entry and `g` for the gap.
    """
    leader, follower, _ = slow_motion.roles()
    if restarts:
        slow_motion.run(f"restart {follower}")
        slow_motion.retry(f"get synced --endpoints={follower}")
    for number in range(12):
        slow_motion.run(f"put synced {number} --endpoints={follower}")
    browser.begin(slow_motion.url)
    wait_for_entry(browser, "synced=11")
    last_synced = browser.evaluate("live.scene.members[0].entries.at(-1).index")
    assert not browser.texts(".is-gap")

    slow_motion.run(f"hang-disk {follower}")
    for number in range(unsynced):
        slow_motion.run(f"put unsynced {number} --endpoints={follower}")
    # Reads push the appends out of the recent events that the page receives in full.
    size = slow_motion.trace_bytes()
    while slow_motion.trace_bytes() < size + 400_000:
        slow_motion.run(f"get synced --endpoints={leader}")
    slow_motion.run(f"kill {follower}")
    browser.expect(role_label(follower), "down")
    browser.wait_for("document.getAnimations().length === 0")
    browser.keep_screenshot(f"gap-{pattern}")

    # From left to right, the entries (TERM/INDEX) and the gap (+COUNT) must account for every index on the member's
    # disk.
    labels = browser.evaluate(f"""[...document.querySelectorAll('[data-name="{follower}"] .index')]
        .sort((one, other) => one.getBoundingClientRect().x - other.getBoundingClientRect().x)\
.map((node) => node.textContent)""")
    assert "".join("g" if label.startswith("+") else "e" for label in labels) == pattern, labels
    first = int(labels[0].split("/")[1]) if restarts else 1
    assert sum(int(label) if label.startswith("+") else 1 for label in labels) == last_synced - first + 1, labels


def role_label(name):
    """Returns the CSS selector for the label that shows a member's role."""
    return f'.member[data-name="{name}"] .role-label'


@pytest.mark.browser
def test_a_failover_can_be_caused_rewound_and_downloaded_from_the_page(live, browser):
    browser.begin(live.url)

    # On a busy machine the leader can change at any time, so we repeat the write until one leader has seen it through.
    for attempt in range(10):
        old_leader = live.roles()[0]
        if live.attempt(f"put before {attempt} --endpoints={old_leader}")[0] == 200 and live.roles()[0] == old_leader:
            break
    browser.use_menu(old_leader, "kill")
    browser.expect(role_label(old_leader), "down")
    assert not live.cli.processes(old_leader) and len(live.cli.processes()) == 2
    wait_for(
        lambda: (
            (new_leader := browser.text(".member.is-leader .member-name"))
            and re.search(rf"{new_leader} [a-z ]*term \d", browser.text("#event-caption"))
        ),
        "a caption that names the new leader",
    )
    browser.wait_for(f"live.time > {browser.evaluate('live.time')} + 1000")
    assert not re.search(TRANSIENT_CAPTIONS, browser.text("#event-caption")) and browser.texts(".strip-outage")
    browser.keep_screenshot("failover")

    # Rewind to the write. The strip rescales as it grows, so a click can miss.
    episode = f'[data-episode][title*="put before {attempt}"]'
    number = browser.evaluate(f"document.querySelector('{episode}').dataset.episode")
    wait_for(
        lambda: browser.click(episode) or browser.text("#open-diagram") == f"Diagram {number}",
        "the episode to be selected",
    )
    browser.expect(role_label(old_leader), "leader")
    assert browser.text("#go-live") == "Go live"
    browser.keep_screenshot("rewound")

    # Open the episode's diagram and download it.
    downloads = work_directory()
    browser.call("Page.setDownloadBehavior", behavior="allow", downloadPath=downloads)
    browser.click("#open-diagram")
    browser.wait_for("document.querySelector('#diagram[open] img')?.naturalWidth > 0")
    browser.keep_screenshot("diagram")
    browser.click("#download")
    file = pathlib.Path(downloads, f"episode-{number}.svg")
    wait_for(lambda: file.exists() and file.stat().st_size, "the download")
    assert "put before" in " ".join(ElementTree.parse(file).getroot().itertext()).replace("\xa0", " ")
    browser.click("#diagram button")

    # The detailed replay also shows the old leader still in charge.
    browser.click("#details")
    browser.wait_for(f"""[...document.querySelector('#replay[open] iframe')\
?.contentDocument.querySelectorAll('.column-header') ?? []]
        .some((head) => head.textContent.startsWith('{old_leader}leader'))""")
    browser.click("#replay button")

    # Return to the present and restart the killed member.
    browser.click("#go-live")
    browser.expect(role_label(old_leader), "down")
    assert browser.text("#go-live") != "Go live"
    browser.use_menu(old_leader, "start")
    browser.expect(role_label(old_leader), "follower|leader")


@pytest.mark.browser
def test_heal_works_while_a_write_hangs(slow_motion, browser):
    """If `heal` had to wait for the write, the write would time out instead of succeeding."""
    for name in slow_motion.roles()[1:]:
        slow_motion.retry(f"hang-disk {name}")
    with ThreadPoolExecutor() as pool:
        write = pool.submit(slow_motion.run, "put a 1")
        wait_for(lambda: any(row.startswith("Still waiting") for row in slow_motion.output()), "the write to hang")
        slow_motion.retry("heal")
        assert write.result().endswith("OK")

    # The page has a queue of its own. A starved browser can't beat the write's timeout, so here we make a write hang
    # forever.
    browser.begin(slow_motion.url)
    browser.evaluate("""{ const send = fetch;
        window.fetch = (url, options) => options.body === "put a 2" ? new Promise(() => {}) : send(url, options); }""")
    browser.enter("put a 2")
    heals = slow_motion.output().count("› heal")
    browser.click("#heal")
    wait_for(lambda: slow_motion.output().count("› heal") > heals, "the page to send `heal`")


@pytest.mark.browser
@pytest.mark.prerelease
def test_the_page_shows_outages_and_keeps_its_labels_across_a_restart(live, browser):
    live.run("load 1")
    browser.begin(live.url)
    live.run("stop")
    browser.expect("#event-caption", "[Ww]rites are unavailable")
    live.run("start")
    size = live.trace_bytes()
    wait_for(lambda: live.trace_bytes() > size + 300_000, "the restart to drop out of the recent events")
    assert browser.texts('.cell[data-label="load"]') and not browser.texts('.cell[data-label="…"]')

    for name in live.roles()[:2]:
        live.run(f"kill {name}")
    browser.enter("put waiting 1")
    browser.expect("#event-caption", r"put waiting.*Waiting for n\d")


@pytest.mark.browser
@pytest.mark.prerelease
def test_a_delayed_write_is_not_answered_on_the_stage_before_it_commits(slow_motion, browser):
    for name in slow_motion.roles()[1:]:
        slow_motion.run(f"delay {name} 300")
    slow_motion.run("put slow 1")
    browser.begin(slow_motion.url)
    browser.expect("#event-caption", "put slow 1: revision")
    # Just after the reply leaves for the client, the leader's last entry must already be drawn as committed.
    assert (
        browser.evaluate("""live.animationAt(live.episode.start).then((animation) => {
        const reply = animation.packets.find(({ to }) => to === "");
        return animation.scene(reply.start + 0.001).members.find(({ role }) => role === "leader").entries.at(-1).state;
    })""")
        == "committed"
    )


@pytest.mark.browser
@pytest.mark.prerelease
def test_each_menu_item_has_the_effect_of_its_command(slow_motion, browser):
    browser.begin(slow_motion.url)
    name = slow_motion.roles()[1]
    for command, amount, undo in (
        ("pause", "", "resume"),
        ("slow-disk", 500, "heal"),
        ("hang-disk", "", "heal"),
        ("delay", 200, None),
        ("isolate", "", None),
    ):
        browser.use_menu(name, command)
        browser.expect("#output div", rf"› {command} .*\n.*(until|longer).*$")
        faults = wait_for(slow_motion.faults, f"`{command}` to take effect")
        if undo:
            browser.use_menu(name, undo)
        else:
            browser.click("#heal")
        wait_for(lambda: not slow_motion.faults(), f"`{command}` to end")

        # The equivalent shell command must cause exactly the same faults.
        slow_motion.cli.run(f"{command} {name} {amount}")
        assert slow_motion.faults() == faults
        slow_motion.retry("heal")


@pytest.mark.browser
@pytest.mark.benchmark
@pytest.mark.parametrize("size", [1_000_000, pytest.param(8_000_000, marks=pytest.mark.prerelease)])
def test_the_page_is_steady_under_load_and_still_shows_a_write(slow_motion, browser, size):
    slow_motion.run("put a 0")
    browser.begin(slow_motion.url)
    browser.enter("load")
    browser.expect("#event-caption", "under load")
    wait_for(lambda: slow_motion.trace_bytes() > size, "long traces", 600)
    assert_steady(browser)
    slow_motion.run("put b 1")
    start = time.monotonic()
    browser.expect(".key-values", "b=1")
    latency = time.monotonic() - start
    browser.keep_screenshot("load")
    assert "a=0" in browser.text(".key-values"), "the load's keys crowded out an earlier one"
    response_size = len(slow_motion.request("/data?token=TOKEN")[1])
    print(f"the write appeared after {latency:.2f} s, and a poll returns {response_size} bytes")
    assert response_size < 500_000 and (latency < 2 or not CHECKS_TIMING)


@pytest.mark.browser
@pytest.mark.parametrize("is_long", [False, pytest.param(True, marks=pytest.mark.prerelease)], ids=["short", "long"])
def test_a_replay_covers_the_whole_run_and_marks_what_it_omits(live, browser, is_long):
    live.retry("put first 1")
    if is_long:
        live.run("load")
        wait_for(lambda: live.trace_bytes() > 28_000_000, "more events than a replay can hold", 900)
        live.run("load stop")
    live.retry("put last 2")
    wait_for(lambda: "last=2" in live.request("/data?token=TOKEN")[1], "the write to reach the traces")
    assert "must end in .html" in live.cli.run("replay n1", status=1)
    live.cli.run(f"replay {live.directory}/run.html")
    browser.load(f"file://{live.directory}/run.html", "Boolean(window.viewer)")
    browser.click('[data-episode][title*="put first"]')
    browser.keep_screenshot("long-replay" if is_long else "replay")
    assert browser.texts(".member.is-leader") and "last" not in browser.text("#ring")
    hatches = browser.evaluate(
        "[...document.querySelectorAll('.strip-omitted')].map((band) => getComputedStyle(band).backgroundImage)"
    )
    assert bool(hatches) == is_long and all("gradient" in hatch for hatch in hatches)
    browser.click("#view")
    browser.click("#last")
    assert {"first", "last"} <= set(browser.texts(".keys .key td"))
