"""test_poison.py: poisoning expired bytes (Poison.swift) never puts the pattern in a real file."""

import re
from pathlib import Path

import pytest

from harness.servers import CHECKOUT, Server, program
from harness.storage.directories import tool


@pytest.mark.debug_build  # Only the debug build poisons.
def test_no_poison_reaches_the_data_directory_or_a_backup(monkeypatch):
    word = re.search(r"pattern: UInt64 { (\w+) }", Path(CHECKOUT, "Sources/Base/Bytes/Poison.swift").read_text())[1]
    pattern = int(word, 16).to_bytes(8, "little")
    monkeypatch.setenv("POISON_STALE_VIEWS", "1")
    server = Server("ours", flags=["--backend-batch-limit=1", "--snapshot-count=5"]).start()
    etcdctl = [program("etcdctl"), "--endpoints", server.address, "--command-timeout=60s"]

    # Every commit poisons its dirty pages, and the next one builds its own pages in that memory.
    for number in range(12):
        tool(*etcdctl, "put", f"key{number % 3}", "value" * 100 * number)
    tool(*etcdctl, "compaction", "--physical", "10")
    tool(*etcdctl, "snapshot", "save", f"{server.directory}/backup.db")
    server.stop()

    files = {file.name: file.read_bytes() for file in Path(server.directory).rglob("*") if file.is_file()}
    assert b"valuevalue" in files["db"] and b"valuevalue" in files["backup.db"]
    assert [name for name, content in files.items() if pattern in content] == []
