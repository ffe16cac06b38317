"""files.py: presents a directory or a zip file as a mapping from relative paths to readers.

Both come from students, so nothing here follows a symlink, extracts to disk or trusts a declared size. Files are read
on demand, because we want only a few source files from a clone that may have gigabytes of build output.

READ NEXT  scoring.py
"""

import contextlib
import functools
import io
import stat
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path, PurePosixPath
from typing import Optional

MAX_ENTRIES = 100_000
MAX_PATH_BYTES = 1000
MAX_NAME_BYTES = 255
MAX_ZIP_INDEX_BYTES = 16 << 20
#: Written by the examiner, compilers, package managers and archivers.
GENERATED = {"last-run", "__pycache__", "target", "node_modules", "venv", "__MACOSX"}

#: A reader takes a byte count and returns at most that much of its file. Symlinks and special files have None instead.
Listing = dict[PurePosixPath, Optional[Callable[[int], bytes]]]


class Unreadable(Exception):
    """Why a submission can't be read."""


def is_ignored(name: str) -> bool:
    return name.startswith(".") or name in GENERATED


def is_regular(path: Path) -> bool:
    return stat.S_ISREG(path.lstat().st_mode)


def read_file(path: Path, count: int) -> bytes:
    with open(path, "rb") as file:
        return file.read(count)


@contextlib.contextmanager
def listing(path: Path) -> Iterator[Listing]:
    """The files in a directory or zip file, apart from hidden and generated ones."""
    if path.is_dir() and not path.is_symlink():
        yield list_directory(path)
    elif not is_regular(path):
        raise Unreadable(f"{path.name} is a symlink or a special file")
    else:
        with BoundedFile(path) as file:
            with zip_errors():
                archive = zipfile.ZipFile(file)
            # The index is loaded. From here on, each reader's byte count bounds what we read.
            file.limit = None
            yield list_zip(archive)


def list_directory(top: Path) -> Listing:
    found: Listing = {}
    pending = [top]

    # A breadth-first walk: the loop also visits the directories that it appends.
    for directory in pending:
        for path in directory.iterdir():
            if is_ignored(path.name):
                continue
            if path.is_symlink() or not path.is_dir():
                reader = functools.partial(read_file, path) if is_regular(path) else None
                found[PurePosixPath(path.relative_to(top))] = reader
            elif not (path / ".lab").exists():  # A lab's directory holds server data, or a copy of our source.
                pending.append(path)
            if len(found) + len(pending) > MAX_ENTRIES:
                raise Unreadable(f"there are more than {MAX_ENTRIES:,} files")
    return found


class BoundedFile(io.FileIO):
    """A file that refuses large reads.

    zipfile loads an archive's whole index with one read, so this stops an index with millions of entries.
    """

    limit: Optional[int] = MAX_ZIP_INDEX_BYTES

    def read(self, size: Optional[int] = -1) -> bytes:
        if self.limit and size is not None and size > self.limit:
            raise ValueError("it lists too many files")
        return super().read(size)


@contextlib.contextmanager
def zip_errors() -> Iterator[None]:
    try:
        yield
    except Exception as error:  # zipfile and zlib raise a dozen kinds.
        raise Unreadable(f"this isn't a usable zip file ({error})") from error


def list_zip(archive: zipfile.ZipFile) -> Listing:
    found: Listing = {}
    for entry in archive.infolist():
        name = entry.filename.replace("\\", "/")  # Windows PowerShell writes backslashes.
        path = PurePosixPath(name)
        if name.endswith("/") or not path.parts:
            continue
        escapes = path.is_absolute() or ".." in path.parts
        has_long_name = any(len(part.encode()) > MAX_NAME_BYTES for part in path.parts)
        if escapes or has_long_name or len(name.encode()) > MAX_PATH_BYTES:
            raise Unreadable(f"the path {name[:100]} leads outside the zip file, or is too long")
        if not any(map(is_ignored, path.parts)):
            is_symlink = stat.S_ISLNK(entry.external_attr >> 16)  # The high bits hold the Unix file mode.
            found[path] = None if is_symlink else functools.partial(read_entry, archive, entry)
    return found


def read_entry(archive: zipfile.ZipFile, entry: zipfile.ZipInfo, count: int) -> bytes:
    # With the other methods, Python decompresses everything before it applies `count`.
    if entry.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
        raise Unreadable("the zip file must use ordinary (deflate) compression")
    with zip_errors(), archive.open(entry) as file:
        return file.read(count)
