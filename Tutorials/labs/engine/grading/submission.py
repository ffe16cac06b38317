"""submission.py: finds a student's work among the files they handed in, and packs it for `labs submit`.

Each of these can be at any depth, and everything else is ignored:

    run-raft           its directory is the student's Raft. We keep only text files, so the grade always comes
                       from source code
    challenges.txt     the URLs of solved browser challenges, one per line
    ASSIGNMENT.db      the snapshot for a recovery assignment. If only one is being graded, any name will do
    submission.json    written by `labs submit`: the result of each lab's last check, which is only the student's claim

READ NEXT  files.py
"""

import argparse
import codecs
import contextlib
import dataclasses
import functools
import json
import os
import re
import sys
import zipfile
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePosixPath
from typing import NamedTuple, Optional

import engine
from engine import assignments, started
from engine.assignments.snapshot import MAX_BYTES as MAX_SNAPSHOT_BYTES
from engine.assignments.snapshot import SECTOR_BYTES, has_magic
from engine.definition import SOLVED
from engine.grading import files
from engine.grading.files import Listing, Unreadable
from engine.lab import Lab

ASSIGNMENTS = ("raft", "challenges", *assignments.NAMES)
MAX_TEXT_BYTES = 1_000_000
MAX_RAFT_BYTES = 10_000_000
MAX_RAFT_FILES = 2000
MAX_RAFTS = 30
MAX_URLS = 30
MAX_LAB_REPORTS = 100
MAX_LAB_NAME_LENGTH = 40
OTHER_ARCHIVES = (".tar", ".gz", ".tgz", ".xz", ".7z", ".rar")


class LabReport(NamedTuple):
    student: str
    lab: str
    hints: str
    result: str


class RaftSources(NamedTuple):
    text_files: dict[str, bytes]  # By relative path.
    notes: list[str]


@dataclasses.dataclass
class Submission:
    raft: dict[str, bytes] = dataclasses.field(default_factory=dict)
    #: Only the fragments, after the #.
    urls: list[str] = dataclasses.field(default_factory=list)
    snapshots: dict[str, bytes] = dataclasses.field(default_factory=dict)
    solved_labs: list[str] = dataclasses.field(default_factory=list)
    #: Which files were taken as the work, and what was left out.
    notes: list[str] = dataclasses.field(default_factory=list)
    #: Why a part couldn't be read. The other parts are still graded.
    problems: list[str] = dataclasses.field(default_factory=list)


def printable(value: object, length: int = 200) -> str:
    """One line that can't send commands to a terminal."""
    return "".join(letter if letter.isprintable() else " " for letter in str(value)[:length])


def read(path: Path, wanted: Sequence[str]) -> Submission:
    """Reads the wanted assignments from a directory, a zip file or a bare snapshot."""
    try:
        if path.suffix.lower() == ".db" and len(wanted) == 1 and files.is_regular(path):
            reader = functools.partial(files.read_file, path)
            return find_work({PurePosixPath(f"{wanted[0]}.db"): reader}, wanted)
        with files.listing(path) as listing:
            work = find_work(listing, wanted)
        is_empty = work == Submission()
        if not is_empty:
            return work

        # Course platforms often put each student's upload in a directory of its own.
        zips = [name for name in listing if name.suffix.lower() == ".zip"]
        if zips and path.is_dir():
            return read(path / only(zips, "zip file"), wanted)
        archives = zips or [name for name in listing if name.suffix.lower() in OTHER_ARCHIVES]
        if archives:
            raise Unreadable(f"no work was found. If it's inside {archives[0]}, unpack that first")
        return work
    except (Unreadable, OSError) as error:
        return Submission(problems=[f"unreadable: {error}"])


def find_work(listing: Listing, wanted: Sequence[str]) -> Submission:
    work = Submission(solved_labs=claimed_labs(listing))
    for name in wanted:
        try:
            if name == "raft":
                raft = find_raft(listing)
                work.raft = raft.text_files
                work.notes += raft.notes
            elif name == "challenges":
                work.urls = find_urls(listing)
            elif path := find_snapshot(listing, name, wanted):
                work.snapshots[name] = must_read(listing, path, MAX_SNAPSHOT_BYTES)
                work.notes.append(f"Received {path} as your snapshot for {name}.")
        except Unreadable as error:
            work.problems.append(f"unreadable: {error}")
    return work


def only(paths: list[PurePosixPath], what: str) -> PurePosixPath:
    """Returns the single path in a nonempty list. Raises Unreadable if there are several."""
    if len(paths) > 1:
        examples = ", ".join(str(path) for path in sorted(paths)[:3])
        raise Unreadable(f"there is more than one {what} ({examples}). Keep only the one to be graded")
    return paths[0]


def read_within_limit(listing: Listing, path: PurePosixPath, limit: int) -> Optional[bytes]:
    """Returns a file's contents, or None if it's larger than `limit` or isn't a regular file."""
    reader = listing[path]
    if reader is None:
        return None
    content = reader(limit + 1)  # The extra byte shows whether the file goes on.
    return content if len(content) <= limit else None


def read_text(listing: Listing, path: PurePosixPath) -> Optional[bytes]:
    """Returns a source file's contents, or None if it's binary, too large or not a regular file."""
    content = read_within_limit(listing, path, MAX_TEXT_BYTES)
    if content is None:
        return None
    text = unix_text(content)
    return None if b"\0" in text else text


def find_file(listing: Listing, name: str, limit: int) -> bytes:
    """The contents of the one file with this name, or no bytes if there is none."""
    paths = [path for path in listing if path.name == name]
    if not paths:
        return b""
    return must_read(listing, only(paths, name), limit)


def find_snapshot(listing: Listing, assignment: str, wanted: Sequence[str]) -> Optional[PurePosixPath]:
    """Looks for ASSIGNMENT.db, and then for a snapshot with any name, unless it could be for another assignment."""
    paths = [path for path in listing if path.name == f"{assignment}.db"]
    others = set(assignments.NAMES) - {assignment}
    if not paths and others.isdisjoint(wanted):
        for path, reader in listing.items():
            if reader and path.stem not in others and has_magic(reader(SECTOR_BYTES)):
                paths.append(path)
    return only(paths, "snapshot") if paths else None


def must_read(listing: Listing, path: PurePosixPath, limit: int) -> bytes:
    content = read_within_limit(listing, path, limit)
    if content is None:
        raise Unreadable(f"{path.name} must be a regular file of at most {limit:,} bytes")
    return content


def unix_text(content: bytes) -> bytes:
    """Undoes what Windows editors add. A byte order mark or a carriage return is enough to break a script's #! line."""
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        content = content.decode("utf-16", errors="replace").encode()
    return content.removeprefix(codecs.BOM_UTF8).replace(b"\r\n", b"\n")


def find_urls(listing: Listing) -> list[str]:
    """Returns the distinct URL fragments in challenges.txt, in order."""
    content = find_file(listing, "challenges.txt", MAX_TEXT_BYTES)
    lines = unix_text(content).decode(errors="replace").splitlines()
    fragments = [line.split("#", 1)[-1].strip() for line in lines if "challenge=" in line]
    urls = list(dict.fromkeys(fragments))
    if len(urls) > MAX_URLS:
        raise Unreadable(f"challenges.txt has more than {MAX_URLS} URLs")
    return urls


def claimed_labs(listing: Listing) -> list[str]:
    """Returns the labs reported as solved. They earn no points, so a missing or malformed report is ignored."""
    try:
        reports = json.loads(find_file(listing, "submission.json", MAX_TEXT_BYTES))["labs"]
        solved = [report["lab"] for report in reports[:MAX_LAB_REPORTS] if report["result"] == SOLVED]
        return sorted({printable(name, MAX_LAB_NAME_LENGTH) for name in solved})
    except (Unreadable, ValueError, LookupError, TypeError, RecursionError):
        return []


def find_raft(listing: Listing) -> RaftSources:
    """The source files of the student's Raft, and notes for the feedback."""
    directories = [path.parent for path in listing if path.name == "run-raft"]
    if len(directories) > MAX_RAFTS:
        raise Unreadable(f"there are more than {MAX_RAFTS} files named run-raft")

    # A clone of this repository also has our templates. The student may have copied one, or edited it in place.
    copies = [path for path in directories if not path.match("build-your-own/templates/*")]
    edited = [path for path in directories if sources(listing, path).text_files not in templates()]

    # Prefer an edited copy, then a template edited in place, and finally an unedited copy.
    edited_copies = [path for path in copies if path in edited]
    candidates = edited_copies or edited or copies
    if not candidates:
        return RaftSources(text_files={}, notes=[])
    return sources(listing, only(candidates, "directory with a run-raft"))


@functools.cache
def templates() -> list[dict[str, bytes]]:
    """Returns the files in each of the course's unedited templates."""
    directories = [path for path in Path(engine.COURSE, "templates").iterdir() if path.is_dir()]
    return [sources(files.list_directory(path), PurePosixPath()).text_files for path in directories]


def sources(listing: Listing, directory: PurePosixPath) -> RaftSources:
    """Returns a directory's text files by relative path, and notes that tell the student what was left out."""
    text_files: dict[str, bytes] = {}
    skipped = []
    for path in sorted(path for path in listing if path.is_relative_to(directory)):
        if path.name in ("challenges.txt", "submission.json"):
            continue
        name = str(path.relative_to(directory))
        if any(str(parent) in text_files for parent in PurePosixPath(name).parents):
            raise Unreadable(f"a directory in the path {name} is also a file")

        text = read_text(listing, path)
        if text is not None:
            text_files[name] = text
        else:
            skipped.append(name)

        total_bytes = sum(len(content) for content in text_files.values())
        if len(text_files) + len(skipped) > MAX_RAFT_FILES or total_bytes > MAX_RAFT_BYTES:
            raise Unreadable(
                f"the directory with run-raft has more than {MAX_RAFT_FILES:,} files "
                f"or {MAX_RAFT_BYTES:,} bytes of text"
            )
    notes = [f"Your Raft: {directory / 'run-raft'}"]
    if skipped:
        notes.append(f"Left out (binary, over 1 MB or a symlink): {', '.join(skipped)}")
    return RaftSources(text_files, notes)


# ---- On the student's machine


def lab_reports(directory: Path) -> Iterator[LabReport]:
    """The last result of each lab below the directory."""

    def warn(error: OSError) -> None:
        print(f"labs: {printable(error.filename)} cannot be read by this user.", file=sys.stderr)

    # os.walk only descends into the subdirectories that we leave in `names`.
    for root, names, _ in os.walk(directory, onerror=warn):
        if ".lab" in names:
            names.clear()  # The copy that `labs solve` makes inside a lab doesn't count.
            yield lab_report(Path(root), directory)
        names[:] = sorted(name for name in names if not files.is_ignored(name))


def lab_report(lab: Path, top: Path) -> LabReport:
    def contents(path: Path) -> bytes:
        return files.read_file(path, MAX_TEXT_BYTES) if files.is_regular(path) else b""

    try:
        state = json.loads(contents(lab / ".lab/state.json"))
        last_check = lab / ".lab/result.json"
        result = json.loads(contents(last_check)) if last_check.exists() else "never checked"
        return LabReport(
            printable(state["student"]), printable(state["lab"]), printable(state["hints"]), printable(result)
        )
    except (OSError, ValueError, LookupError, TypeError, RecursionError):
        return LabReport(student="?", lab=printable(os.path.relpath(lab, top)), hints="?", result="cannot be read")


def reports_from_elsewhere(student: str, reports: list[LabReport]) -> list[LabReport]:
    """Returns the results of the student's labs that aren't among these reports, and says which labs it considered.

    `labs start` resumes a lab wherever it is, so some of the work may be outside the directory that's handed in.
    """
    own_names = [student, *(report.student for report in reports)]
    started_labs = started.all_labs()

    def is_named_as_own(lab: Lab) -> bool:
        return any(started.belongs_to(lab, name) for name in own_names)

    # If other students use this account too, a lab without a name could be anyone's.
    is_shared = not all(is_named_as_own(lab) or started.is_unnamed(lab) for lab in started_labs)
    elsewhere = {}
    for lab in started_labs:
        if any(report.lab == lab.name for report in reports):
            continue
        description = f"{lab.student}'s lab in {started.shell_path(lab.directory)}"
        if is_named_as_own(lab) or (started.is_unnamed(lab) and not is_shared):
            print(f"Including {description}.")
            elsewhere[lab.name] = lab_report(Path(lab.directory), Path(lab.directory).parent)
        else:
            print(f"Leaving out {description}, which wasn't started under your name.")
    return list(elsewhere.values())


def is_submission(path: Path) -> bool:
    """Whether `pack` wrote this file."""
    try:
        with zipfile.ZipFile(path) as archive:
            return "submission.json" in archive.namelist()
    except (OSError, zipfile.BadZipFile):
        return False


def warn_about_skipped_snapshots(listing: Listing) -> None:
    """Only its name says which assignment a snapshot is for, so we can't pack one that's called something else."""
    names = [f"{name}.db" for name in assignments.NAMES]
    for path, reader in sorted(listing.items()):
        if not reader or path.name in (*names, "backup.db") or path.match("member/snap/*"):
            continue
        with contextlib.suppress(OSError):  # An unrelated file that we can't read mustn't stop the submission.
            if has_magic(reader(SECTOR_BYTES)):
                advice = f"To hand it in, rename it to {' or '.join(names)} and submit again."
                print(f"labs: skipped the snapshot {printable(path)}. {advice}", file=sys.stderr)


def pack(work: Submission, reports: list[LabReport], path: Path) -> None:
    contents = {f"raft/{name}": content for name, content in work.raft.items()}
    contents |= {f"{name}.db": snapshot for name, snapshot in work.snapshots.items()}
    contents["challenges.txt"] = "".join(f"#{url}\n" for url in work.urls).encode()
    contents["submission.json"] = json.dumps({"labs": [report._asdict() for report in reports]}, indent=1).encode()
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in contents.items():
            archive.writestr(printable(name, 1000), content)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "name", help="the name your teacher knows you by; your work is packed as NAME.zip in the current directory"
    )
    parser.add_argument(
        "directory",
        nargs="?",
        default=".",
        type=Path,
        help="has your labs, Raft, snapshots and challenges.txt (default: .)",
    )


def main(options: argparse.Namespace) -> int:
    if not re.fullmatch(r"\w[\w .'@+-]{0,60}", options.name):
        sys.exit("labs: give your name first, such as `labs submit anna`.")
    target = Path(f"{options.name}.zip")
    if target.exists() and not is_submission(target):
        sys.exit(f"labs: {target} already exists and isn't an earlier submission. Move it out of the way first.")
    try:
        listing = files.list_directory(options.directory)
        warn_about_skipped_snapshots(listing)
        work = find_work(listing, ASSIGNMENTS)
        reports = list(lab_reports(options.directory))
        reports += reports_from_elsewhere(options.name, reports)
        if work.problems:
            raise Unreadable("; ".join(work.problems))
        for name, snapshot in work.snapshots.items():
            if not snapshot:
                raise Unreadable(f"{name}.db is empty. Save it again with `etcdctl snapshot save`")
        if not (work.raft or work.urls or work.snapshots or reports):
            raise Unreadable(f"{options.directory.resolve()} has no lab, run-raft, snapshot or challenge URL")
        pack(work, reports, target)
    except (Unreadable, OSError) as error:
        sys.exit(f"labs: nothing was packed: {error}.")
    print(f"Raft:        {printable(' '.join(work.raft), 2000) or 'none'}")
    print(f"Challenges:  {len(work.urls)} in challenges.txt")
    print(f"Snapshots:   {' '.join(work.snapshots) or 'none'}")
    for report in reports:
        print(f"Lab:         {report.lab}: {report.result}")
    print(f"\nIf nothing is missing here, hand in {options.name}.zip.")
    return 0
