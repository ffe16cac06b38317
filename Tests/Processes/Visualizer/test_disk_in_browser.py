"""test_disk_in_browser.py: the browser's disk view shows real files, and corruption has the same effect as on a server.

The tests reassemble files from the bytes on the page, and pass them to the native binaries. test_cluster_in_browser.py
checks the captions of the stories.
"""

import json
import pathlib
import random
import re
import subprocess
import tempfile

import pytest

from harness.servers import ETCDUTL, IS_LONG, Server, program, work_directory
from harness.ui.cluster_page import SIZES, ClusterPage, built_page

pytestmark = [pytest.mark.prerelease, pytest.mark.browser, pytest.mark.compilers, pytest.mark.timeout(3600)]

#: `fill KEY SIZE` puts a value of SIZE bytes.
WRITES = ["put x 1", "fill a 700", "fill b 2000", "del x", "put y 2"]

PAGE_BYTES = 4096
SECTORS_PER_PAGE = 8
#: A database file starts with two meta pages, and the B+tree's pages follow.
META_PAGES = 2
#: The zeros that we append to a WAL segment, in place of its preallocated space.
WAL_TAIL_BYTES = 8192
#: The size of a protobuf field that holds one character: a tag, a length and the character.
ONE_CHARACTER_FIELD_BYTES = 3

#: The simulated time of a test's first command, when n1 has been elected.
START_MS = 700
#: How long we give a write to reach both the WAL and the database file.
FLUSH_MS = 700
#: When to corrupt a file, so that it already holds the writes from START_MS.
CORRUPTION_MS = 1400
#: How long we wait for the reply to a final request.
REPLY_MS = 300


@pytest.fixture(scope="module")
def page():
    return built_page()


@pytest.fixture(scope="module")
def browser(page):
    with ClusterPage() as chromium:
        yield chromium.begin(page)


def schedule(lines, start=START_MS, gap=300):
    """Turns commands into [time in ms, command] actions, `gap` ms apart."""
    return [[start + gap * number, line] for number, line in enumerate(lines)]


def simulate_disk(browser, actions, rest=FLUSH_MS, members=1):
    """Runs the actions, and returns the data behind n1's disk view `rest` ms after the last one.

    "records" (the WAL) and "pages" (the database) are lists of pieces. A piece has its "start" and "end" in the file,
    its bytes as "hex", and decoded "fields" whose "range" is relative to the piece. "currentMeta" is the current meta
    page's number, and "startupError" says why n1 refused to start. We add each frame's time as "times", and each
    command's last output as "outputs".
    """
    # Elect n1 and open its disk view before the first action.
    run = {
        "setup": {"members": members, "seed": 1, "style": "paper"},
        "actions": [[0, "timeout n1"], [600, "disk n1"], *actions],
    }
    return browser.evaluate(f"""site.player.simulator.animation({json.dumps(run)}, {actions[-1][0]}, {rest})
        .then((animation) => ({{
        ...animation.scene(animation.end).disk, index: [...animation.scene(animation.end).disk.index],
        times: animation.sandbox.diskFrames.map(({{ time }}) => time),
        outputs: Object.fromEntries(
            animation.sandbox.commands.map(({{ text, outputs }}) => [text, outputs.at(-1)?.text ?? null])) }}))""")


def write_data_directory(disk):
    """Reassembles the disk view's WAL and database into a real data directory, and returns its path."""
    member = pathlib.Path(tempfile.mkdtemp(dir=work_directory()), "member")
    for path, pieces, tail_bytes in [
        (member / "wal" / disk["walSegment"], disk["records"], WAL_TAIL_BYTES),
        (member / "snap/db", disk["pages"], 0),
    ]:
        # Each piece must start where the previous one ends.
        assert [piece["start"] for piece in pieces] == [0, *(piece["end"] for piece in pieces)][:-1], (
            f"{path.name} has a gap"
        )

        # A piece's "hex" can leave out trailing zeros, so pad it to its full size.
        path.parent.mkdir(parents=True)
        path.write_bytes(
            b"".join(bytes.fromhex(piece["hex"]).ljust(piece["end"] - piece["start"], b"\0") for piece in pieces)
            + bytes(tail_bytes)
        )
    return str(member.parent)


def etcdutl(*words):
    return subprocess.run([program("etcdutl"), *words], capture_output=True, text=True, check=True).stdout


def field_values(piece, name):
    """Returns the values of all fields with this name in a WAL record or database page."""
    return [field["value"] for field in piece["fields"] if field["name"] == name]


def test_the_records_are_those_of_wal_dump_and_each_byte_has_a_name(browser):
    disk = simulate_disk(browser, schedule(WRITES))
    dump = etcdutl("wal", "dump", write_data_directory(disk))

    # Both must list the same entries, operations and commit indexes. The last five entries are WRITES, and the view
    # shortens "delete" to "del".
    entries = [record for record in disk["records"] if record["type"] == "entry"]
    assert re.findall(r"entry (\d+)@(\d+)", dump) == [
        (field_values(entry, "index")[0], field_values(entry, "term")[0]) for entry in entries
    ]
    assert [f"{verb[:3]} {key}" for verb, key in re.findall(r'(put|delete) "(\w)"', dump)] == [
        entry["title"] for entry in entries[-5:]
    ]
    assert re.findall(r"committed (\d+)", dump) == [
        value for record in disk["records"] for value in field_values(record, "commit")
    ]
    assert f"\n{len(disk['records'])} records. The rest of the file contains only zeros" in dump

    # A record's fields must cover all its bytes, with no gaps or overlaps.
    for record in disk["records"]:
        ends = [0] + [field["range"][1] for field in record["fields"]]
        assert [field["range"][0] for field in record["fields"]] + [record["end"] - record["start"]] == ends, record


@pytest.mark.etcd
def test_the_pages_and_the_index_are_those_of_db_pages_and_db_keys(browser):
    disk = simulate_disk(browser, schedule([*WRITES, "fill c 4000", "fill d 4000", "fill a 3000"]))

    # The view only keeps the end of a WAL this long, so we rebuild just the database.
    directory = write_data_directory({**disk, "records": []})

    # `db pages` prints the number of pages and elements for each kind of node. A node can span several pages.
    tree = [page for page in disk["pages"][META_PAGES:] if page["role"] == "current"]
    table = etcdutl("db", "pages", directory)
    for kind in ("leaf", "branch"):
        nodes = [page for page in tree if field_values(page, "kind")[0] == kind]
        counts = [
            sum((node["end"] - node["start"]) // PAGE_BYTES for node in nodes),
            sum(int(field_values(node, "elements")[0]) for node in nodes),
        ]
        assert nodes and re.search(rf"{kind}\W+{counts[0]}\W+{counts[1]}\W", table), f"{counts} in {table}"
    assert re.search(rf"all\W+{field_values(disk['pages'][disk['currentMeta']], 'pages used')[0]}\W", table), table

    # `db keys` lists every put and tombstone in revision order, which must match the view's key index.
    rows = sorted(
        (row["revision"], "delete" if row["isTombstone"] else "put", key)
        for key, versions in disk["index"]
        for row in versions
    )
    assert [
        (int(revision), *rest)
        for revision, *rest in re.findall(r'(\d+)_0  (\w+) "(\w)"', etcdutl("db", "keys", directory))
    ] == rows

    # etcd's own etcdutl must be able to read the file too.
    status = subprocess.run(
        [ETCDUTL, "snapshot", "status", "-w", "json", f"{directory}/member/snap/db"], capture_output=True, check=True
    )
    assert json.loads(status.stdout)["revision"] == rows[-1][0], "the revision that etcd's own tool reads"


@pytest.mark.parametrize("damage", [["flip n1 log 300"], ["zero n1 log 1"], ["zero n1 db 0", "zero n1 db 8"]])
def test_a_corrupt_member_fails_with_the_same_error_as_a_real_server(browser, damage):
    """Flips a bit in the WAL, zeroes a WAL sector, or zeroes the first sector of both meta pages."""
    # The two `status` commands only pass time, so the writes reach the disk before we corrupt it.
    disk = simulate_disk(browser, schedule([*WRITES, "status", "status", *damage, "start n1"]), rest=0)
    server = Server("ours", directory=write_data_directory(disk)).spawn()
    assert server.process.wait(60) == 1

    # The server logs JSON, so look for the message in its escaped form, without the quotes.
    assert disk["startupError"] and json.dumps(disk["startupError"])[1:-1] in server.tail(), (
        f"{disk['startupError']}\n{server.tail()}"
    )


def test_a_member_survives_a_lost_meta_page_but_does_not_notice_a_changed_value(browser):
    put = [[START_MS, "put x 1"]]
    restart_and_read = ["start n1", "timeout n1", "get x"]
    disk = simulate_disk(browser, put)

    # The whole tree fits in one page. Find the file offset of x's value, which is the last byte of its field.
    [root] = [page for page in disk["pages"][META_PAGES:] if page["role"] == "current"]
    [value_offset] = [
        root["start"] + field["range"][1] - 1
        for field in root["fields"]
        if (field["name"], field["value"]) == ("value", "1")
        and field["range"][1] - field["range"][0] == ONE_CHARACTER_FIELD_BYTES
    ]

    # Without its current meta page, n1 falls back to the older one and replays the WAL. But no checksum covers a value,
    # so flipping its lowest bit silently turns "1" into "0".
    for corruption, value in [
        (f"zero n1 db {SECTORS_PER_PAGE * disk['currentMeta']}", "1"),
        (f"flip n1 db {value_offset}", "0"),
    ]:
        assert (
            simulate_disk(browser, put + schedule([corruption, *restart_and_read], CORRUPTION_MS), rest=REPLY_MS)[
                "outputs"
            ]["get x"]
            == f"x\n{value}"
        ), corruption


def test_a_wiped_member_is_refused_by_a_cluster_that_knows_it(browser):
    disk = simulate_disk(browser, schedule(["put x 1", "wipe n1", "start n1"]), rest=0, members=3)
    assert (disk["records"], disk["pages"]) == ([], []) and "has already been bootstrapped" in disk["startupError"], (
        disk
    )


def test_no_power_cut_between_two_disk_writes_loses_an_acknowledged_put(browser):
    put = [[START_MS, "fill a 2000"]]
    repairs = 0
    times = [time for time in simulate_disk(browser, put)["times"] if time > START_MS]
    assert len(times) >= 6, "a record, its sync, the pages, their sync, the meta page and its sync"

    # Cut the power after each disk operation in two ways: keeping random unsynced sectors, and tearing the WAL at byte
    # 1024, inside the put's record. n1 must restart, and must have the value if it replied OK.
    for time in times:
        for tear_arguments in ("", " log 1024"):
            disk = simulate_disk(
                browser,
                [
                    *put,
                    [time, f"power-cut n1{tear_arguments}"],
                    *schedule(["start n1", "timeout n1", "get a"], time + 100),
                ],
                rest=REPLY_MS,
            )
            assert not disk["startupError"] and disk["outputs"]["get a"] is not None, (
                f"at {time}: {disk['startupError']}"
            )
            assert disk["outputs"]["fill a 2000"] != "OK" or disk["outputs"]["get a"] == "a\n" + 2000 * "z", (
                f"lost at {time}"
            )
            repairs += bool(disk["repairMessage"])
    assert repairs > 0, "no write was torn"


def test_a_corrupt_field_never_crashes_the_simulator(browser):
    writes = schedule(["fill a 1500", "fill b 3000", "put x 1"], gap=10)
    generator = random.Random(1)
    disk = simulate_disk(browser, writes)

    # Pick a random byte in every field that's in use. We'll corrupt a sample of these.
    field_offsets = [
        (file, piece["start"] + generator.randrange(*field["range"]))
        for file, pieces in [("log", disk["records"]), ("db", disk["pages"])]
        for piece in pieces
        if piece.get("role") != "free"
        for field in piece["fields"]
    ]

    # Always corrupt the root's element count. Flipping the lowest bit of an even count adds an element, so the reader
    # takes a key's bytes for lengths, which may not fit in WebAssembly's 32-bit `Int`.
    count_offsets = [
        ("db", page["start"] + field["range"][0])
        for page in disk["pages"]
        if (page["type"], page["role"]) == ("buckets", "current")
        for field in page["fields"]
        if field["name"] == "elements" and field["value"] in ("2", "4", "10")
    ]

    # Flip each byte in a run of its own, then restart n1 and write to it.
    startup_errors = [
        simulate_disk(
            browser,
            [*writes, *schedule([f"flip n1 {file} {offset}", "start n1", "timeout n1", "put y 2"], CORRUPTION_MS, 70)],
            rest=REPLY_MS,
        )["startupError"]
        for file, offset in count_offsets + generator.sample(field_offsets, 60 if IS_LONG else 8)
    ]

    # Some flips must be detected and others not. "cannot print" is Embedded Swift's placeholder for a value that it
    # can't format.
    assert any(startup_errors) and not all(startup_errors) and "cannot print" not in "".join(startup_errors), (
        startup_errors
    )


def test_stepping_through_a_put_narrates_each_disk_operation_and_keeps_the_focus(browser):
    browser.visit("sandbox&do=0:timeout+n1&do=1000:put+x+1&at=1000")
    browser.use_menu("n1", "disk")

    # Step through the put's disk operations. Each one needs a caption of its own.
    sentences = []
    while browser.texts('#disk [data-name="later"]:enabled'):
        assert browser.texts("#disk:focus-within")
        browser.click('#disk [data-name="later"]')
        browser.wait_for("site.sandbox.drawnTime === site.sandbox.time")
        sentences.append(browser.text("#event-caption .caption-event"))
    order = "appends entry 5.*fsyncs its WAL.*writes page.*fsyncs page.*writes meta page.*fsyncs meta page"
    assert re.search(order, " ".join(sentences)) and len(set(sentences)) == len(sentences), sentences
    assert browser.texts("#disk:focus-within"), "the focus was on a button that is now disabled"

    # The root page opens with the new revision expanded. The "changed" label follows its title without a space.
    browser.click(".node.is-buckets.is-current")
    assert browser.texts("details[open] summary") == ["revision 2: x=1changed"]

    # Escape closes the view and returns the focus to the member.
    browser.press("Escape")
    browser.settle()
    assert browser.evaluate(
        "document.getElementById('disk').hidden && document.activeElement.ariaLabel.startsWith('n1')"
    )


def test_clicks_open_the_disk_and_a_record_and_corrupt_it(browser):
    browser.visit("sandbox&do=0:timeout+n1&do=1000:put+x+1&at=1000")
    browser.use_menu("n1", "disk")
    browser.click('#disk [data-name="later"]')
    browser.wait_for("document.querySelector('.record.is-entry.is-unsynced.is-flashing')?.title === 'put x'")
    browser.wait(1000)

    # The key's bytes are its protobuf tag (0a), its length (01) and "x" (78).
    browser.click('.record[title="put x"]')
    assert browser.text('.field[data-field="key"]') == "0a0178key x"

    # Flip a bit in the value, which turns "1" (0x31) into "0" (0x30), and try to start n1 again.
    browser.click('.field[data-field="value"]')
    for name in ("flip", "power"):
        browser.click(f'#disk [data-name="{name}"]')
        browser.settle()
    assert browser.text('.field[data-field="value"] b') == "0" and "has changed since" in browser.text(".disk-message")
    assert browser.text(".is-flipped") == "30" and browser.texts(".bits mark") == ["1", "0"]

    # The view must fit every screen without scrolling sideways.
    for size in SIZES:
        browser.use_size(size)
        assert browser.evaluate("document.documentElement.scrollWidth <= innerWidth"), size
        browser.keep_screenshot(f"{size}-open-disk")
    browser.click('#disk [data-name="close"]')
    browser.settle()
    assert browser.role("n1") == "down" and browser.evaluate("document.getElementById('disk').hidden")
