"""test_storage_pictures.py: `visualizer storage` on the files that etcd has written: small, large and corrupt ones."""

import pathlib
import random
import re
import shutil
import subprocess
import xml.dom.minidom

import pytest
from plain_pictures import hints_in

from harness.api import METHODS, pb
from harness.servers import ETCDCTL, Server, program, work_directory
from harness.ui.visualizer import printed, visualizer

pytestmark = pytest.mark.etcd

PAGE_BYTES = 4096
SECTOR_BYTES = 512


def storage(source, *options, code=0):
    """Runs `visualizer storage`, checks its exit code and returns all its output."""
    result = subprocess.run(
        [program("visualizer"), "storage", str(source), "--width=200", *options],
        capture_output=True,
        text=True,
        timeout=120,
    )
    assert result.returncode == code, result.stderr
    return result.stdout + result.stderr


def svg_text(source):
    svg = xml.dom.minidom.parseString(printed("storage", source, "--format=svg"))
    return "\n".join(node.firstChild.data for node in svg.getElementsByTagName("text"))


def etcdctl(server, *words):
    subprocess.run(
        [ETCDCTL, f"--endpoints={server.address}", "--command-timeout=60s", *words], check=True, capture_output=True
    )


def fill(server, prefix, count, size):
    """Writes `count` keys with `size`-byte values, 100 per transaction."""
    with server.direct_channel() as channel:
        for start in range(0, count, 100):
            puts = [
                {"request_put": {"key": b"%s%d" % (prefix, number), "value": b"s" * size}}
                for number in range(start, start + 100)
            ]
            channel.unary_unary(METHODS["Txn"].path)(pb.TxnRequest(success=puts).SerializeToString(), timeout=60)


@pytest.fixture(scope="module")
def small():
    """An etcd data directory with an overwritten key, a deleted key, and enough data for several pages."""
    server = Server("real").start()
    for words in [
        "put a secret",
        "put b " + 3000 * "s",
        "put a 2",
        "del b",
        *(f"put c {3000 * 's'}" for _ in range(5)),
    ]:
        etcdctl(server, *words.split())
    assert "in use by a running server" in storage(server.directory, code=1)
    server.stop()
    return server.directory


def test_a_small_directory_shows_records_pages_and_the_index_but_no_value(small):
    text = storage(small)
    dump = subprocess.check_output([program("etcdutl"), "wal", "dump", small], text=True)
    assert re.search(r"(\d+) records", text)[1] == re.search(r"(\d+) records", dump)[1]
    last_entry = re.findall(r"entry (\d+)@", dump)[-1]
    assert f"entry {last_entry} put c" in text, text
    assert re.search(r"a +2, 4\n +b +3, 5 \(tombstone\)\n", text), text
    assert "…" not in svg_text(small) + text and "A bucket is" in text, "labels should be whole, and terms explained"
    older, current = (int(re.search(rf"transaction (\d+), {word}", text)[1]) for word in ("older", "current"))
    assert current == older + 1 and "secret" not in text + storage(small, "--format=dot")
    pages = re.findall(r"└ \w+ page (\d+)", text)
    assert pages and all(f"page {page}" in svg_text(small) for page in pages[-2:]), text


def test_a_large_snapshot_shows_the_levels_of_its_tree_and_what_takes_the_space():
    server = Server("real").start()
    snapshot = f"{work_directory()}/large.db"

    # Revisions 2 to 21 write these keys and 22 deletes them, so compacting at 23 frees their pages. The pods are
    # written twice, which leaves 1100 values, 500 of them old.
    fill(server, b"/gone/key/", 2000, 1000)
    etcdctl(server, "del", "--prefix", "/gone/")
    for prefix, count in [
        (b"/registry/pods/default/", 500),
        (b"/registry/pods/default/", 500),
        (b"/registry/events/", 100),
    ]:
        fill(server, prefix, count, 1000)
    etcdctl(server, "compact", "--physical", "23")
    etcdctl(server, "snapshot", "save", snapshot)
    text = storage(snapshot)
    table = subprocess.check_output([program("etcdutl"), "db", "pages", snapshot], text=True)
    assert len(text.splitlines()) < 40 and "The WAL" not in text, text
    assert sum(map(int, re.findall(r"leaf pages \((\d+) values", text))) == 1100, text
    assert re.search(
        r"/registry/pods/ +500 keys, 5\d\d kB current, 5\d\d kB old\n +/registry/events/ +100 keys, .* 0 B old", text
    ), text
    assert re.search(r"free pages +(\S+ .B)", text)[1] == re.search(r"free\W+\d+\W+(\S+ .B)", table)[1], text + table

    # The percentages add up to 100, apart from rounding.
    assert abs(sum(map(int, re.findall(r"B +(\d+)%", text))) - 100) <= 3, text
    assert "/registry/pods/" in svg_text(snapshot)


def test_corruption_is_reported_and_the_rest_is_still_drawn(small):
    directory = pathlib.Path(
        shutil.copytree(small, f"{work_directory()}/damaged", ignore=shutil.ignore_patterns("*.tmp"))
    )
    [log] = directory.glob("member/wal/*.wal")
    database = directory / "member/snap/db"

    # Change one byte in the WAL. We only keep the start of each file, since the rest is preallocated space.
    log.write_bytes(log.read_bytes()[:65536].replace(b"secret", b"secres"))
    text = storage(directory)
    intact = database.read_bytes()[: 1 << 18]
    assert text.startswith("The WAL cannot be read") and "(changed-bytes)" in text and "current revisions" in text, text

    # The advice names commands, so it goes to the terminal and stays out of the image.
    image = visualizer("storage", directory, "--format=svg")
    assert "etcdutl recover" in image.stderr and "recover" in text and hints_in(image.stdout) == []

    # Zero the first sector of a meta page, then of a tree page.
    pages = [int(page) for page in re.findall(r"└ \w+ page (\d+)", text)]
    for page, words in [(0, "meta page 0 (corrupt)"), (pages[-1], f"page {pages[-1]} (cannot be read)")]:
        database.write_bytes(
            intact[: PAGE_BYTES * page] + bytes(SECTOR_BYTES) + intact[PAGE_BYTES * page + SECTOR_BYTES :]
        )
        assert words in storage(database), storage(database)
    assert "cannot be read" in svg_text(directory)

    # Fuzz the first 64 bytes of the pages, where their headers are, and truncate one file in five. Writing page numbers
    # can create cycles in the tree.
    generator = random.Random(1)
    for _ in range(30):
        corrupt = bytearray(intact[: generator.choice([len(intact)] * 4 + [generator.randrange(1, len(intact))])])
        for _ in range(4):
            corrupt[(PAGE_BYTES * generator.choice([0, 1, *pages]) + generator.randrange(64)) % len(corrupt)] = (
                generator.choice([0, 1, 255, *pages])
            )
        database.write_bytes(corrupt)
        storage(database, "--format=dot")

    assert storage(log).startswith("This is not a database") and "Space usage" not in storage(log)
    assert "neither a snapshot nor a data directory" in storage(directory / "member", code=1)
