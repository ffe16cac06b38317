"""commands.py: the commands for working on a lab.

Each takes the options that cli.py parsed and returns an exit status.
"""

from __future__ import annotations

import os
import shlex
import signal
import sys
import tempfile
import textwrap
import time
from argparse import ArgumentParser, Namespace
from pathlib import Path

from engine import catalog, started
from engine.definition import SOLVED, Definition
from engine.diagram import WIDTH, draw
from engine.grading import submission
from engine.lab import Lab
from engine.started import shell_path
from engine.workspace import is_workspace

#: How long `member start` gives a misconfigured member to exit, so that it can report why.
STARTUP_SECONDS = 0.3
DEFAULT_CLIENT_URL = "http://localhost:2379"


def open_lab(directory: str | None = None) -> tuple[Lab, Definition]:
    """Opens a lab, given its directory or its name.

    The default is the one whose `env` this terminal sourced, or else the current directory.
    """
    if directory is None:
        directory = os.environ.get("LAB", ".")
        # If the two disagree, guessing could make `labs reset` delete the wrong lab.
        if is_workspace(".") and os.path.realpath(".") != os.path.realpath(directory):
            sys.exit(
                f"labs: this terminal still uses the lab in {directory}. "
                "Run `source ./env` to switch to the one in this directory."
            )
    elif not is_workspace(directory) and (named := started.find(directory, student=None)):
        directory = named.directory
    if not is_workspace(directory):
        sys.exit(
            f"labs: {os.path.realpath(directory)} isn't a lab directory. "
            "Run `labs` to see where your labs are, or `labs start LAB` to start or resume one."
        )
    lab = Lab(directory)
    return lab, catalog.find(lab.name)


def require_host_shell(lab: Lab, command: str) -> None:
    """Commands that start or stop Kubernetes nodes can't run from a shell on one of them."""
    if os.environ.get("NODES") == lab.directory:
        sys.exit(
            f"labs: this shell is on the node {os.environ['NODE']}. Leave it with `exit`, then run `labs {command}`."
        )


def confirm_deletion(lab: Lab, names: list[str], options: Namespace) -> None:
    """Exits unless the student agrees to lose these files and directories in the lab."""
    if not names or options.yes:
        return
    print(f"This deletes the following from {lab.student}'s lab in {shell_path(lab.directory)}, with any work in them:")
    print(textwrap.indent(textwrap.fill("  ".join(sorted(names)), WIDTH, break_on_hyphens=False), "    "), flush=True)
    if not sys.stdin.isatty():
        sys.exit("labs: there's no terminal to ask on, so nothing was deleted. To go ahead, add --yes.")
    print("Delete them? [y/N] ", end="", flush=True)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        sys.exit("labs: nothing was deleted.")


def list_labs() -> None:
    """Prints every lab's state. The student's own come last, where they won't scroll off the screen."""
    labs = started.all_labs()
    print("\nlabs:")
    for name, topic in catalog.summaries():
        if not any(lab.name == name for lab in labs):
            print(f"    {name:22} {'not started':17} {topic}")
    for lab in labs:
        owner = "" if started.is_unnamed(lab) else f" ({lab.student})"
        print(f"    {lab.name:22} {describe_state(lab):17} {shell_path(lab.directory)}{owner}")
    report_abandoned_servers()


def describe_state(lab: Lab) -> str:
    report = submission.lab_report(Path(lab.directory), Path(lab.directory).parent)
    progress = "solved" if report.result == SOLVED else "started"
    if lab.has_running_programs():
        return f"{progress}, running"
    return f"{progress}, stopped" if lab.programs() else progress


def report_abandoned_servers() -> None:
    if servers := started.abandoned_servers():
        print(f"\nA lab that you deleted is still running. Stop it with `kill {' '.join(map(str, servers))}`.")


def start(options: Namespace) -> int:
    if options.lab is None:
        if options.student:
            options.parser.error("--student only applies to a new lab or one that you name, so add the lab's name")
        lab, definition = open_lab()
        require_set_up(lab)
        resume(lab, definition)
        print("In a new terminal, run `source ./env` first.")
        return 0

    definition = catalog.find(options.lab)

    # From inside a lab, the next one keeps the student's name.
    current_lab = started.enclosing_lab()
    named_student = options.student or (current_lab.student if current_lab else None)
    student = named_student or started.default_student()
    directory = started.new_directory(options.lab, student)

    if existing := find_existing(options.lab, named_student, directory):
        lab = existing
        started.remember(lab.directory)
        require_set_up(lab)
        print(f"Resuming the lab that {lab.student} started earlier.")
        print(f"To start over instead, run `labs reset {shell_path(lab.directory)}`.")
        print(f"If this lab isn't yours, start your own with `labs start {lab.name} --student NAME`.")
        # Leave a running lab alone, because a member may be down on purpose.
        if lab.is_stopped():
            resume(lab, definition)
    else:
        # Remember it first, so that `labs` can show where to look even if setup fails.
        started.remember(os.path.realpath(directory))
        lab = definition.create(options.lab, student, directory)
        report_unnamed_copy(lab)

    path = shell_path(lab.directory)
    print(f"Your task is in {path}/task.md. To work on it:\n\n    cd {path}; source ./env; less task.md")
    report_other_running_labs(lab)
    return 0


def find_existing(name: str, student: str | None, directory: str) -> Lab | None:
    """Returns the lab to resume instead of creating one in `directory`. A lab that's already there comes first."""
    if not is_workspace(directory):
        return started.find(name, student)

    lab = Lab(directory)
    is_same_account = os.stat(directory).st_uid == os.geteuid()
    if lab.name == name and is_same_account and started.belongs_to(lab, student or lab.student):
        return lab
    if own := started.find(name, student):
        return own
    sys.exit(f"labs: the lab in {directory} belongs to {lab.student}. Start yours in a directory of your own.")


def require_set_up(lab: Lab) -> None:
    if not lab.is_set_up():
        path = shell_path(lab.directory)
        sys.exit(
            f"labs: the lab in {path} was either moved or never fully set up. "
            f"Move it back, or start over with `labs reset {path}`."
        )


def resume(lab: Lab, definition: Definition) -> None:
    """Restarts the lab's servers, and says which of them are running."""
    if not lab.programs():
        print("This lab has no servers to start.")
        return
    print("Starting the lab's servers.", flush=True)
    definition.resume(lab)

    # A member can fail to start because that's the exercise, or because something has taken its port overnight.
    time.sleep(STARTUP_SECONDS)
    for name in member_names(lab):
        print_member_status(lab, name)


def report_unnamed_copy(new: Lab) -> None:
    """A tutorial starts a lab without --student, so someone who gives their name later may not want a second copy."""
    for lab in started.all_labs():
        if lab.name == new.name and lab.directory != new.directory and started.is_unnamed(lab):
            path = shell_path(lab.directory)
            print(
                f"This is a new copy. The one that was started without --student is in {path}: {describe_state(lab)}."
            )


def report_other_running_labs(current: Lab) -> None:
    for lab in started.all_labs():
        is_other = lab.directory != current.directory and started.belongs_to(lab, current.student)
        if is_other and lab.has_running_programs():
            print(f"\n{lab.name} is still running. If you're done with it: labs stop {shell_path(lab.directory)}")
    report_abandoned_servers()


def stop(options: Namespace) -> int:
    lab, _ = open_lab(options.directory)
    require_host_shell(lab, "stop")
    lab.stop()
    student = "" if started.is_unnamed(lab) else f" --student {shlex.quote(lab.student)}"
    print(f"The servers are stopped. To restart them, run `labs start {lab.name}{student}`.")
    return 0


def reset(options: Namespace) -> int:
    lab, definition = open_lab(options.directory)
    require_host_shell(lab, "reset")
    definition.check_requirements()
    confirm_deletion(lab, os.listdir(lab.directory), options)
    lab.stop()
    lab.clear()
    fresh = definition.create(lab.name, lab.student, lab.directory)
    fresh.hints_used = lab.hints_used
    fresh.save()
    print(f"The lab in {lab.directory} has been reset, and its ports may have changed. Continue there with:\n")
    print("    source ./env; less task.md")
    return 0


def hint(options: Namespace) -> int:
    lab, definition = open_lab(options.directory)
    if lab.hints_used >= len(definition.hints):
        message = "There are no more hints."
        if definition.has_solution(lab.name):
            message += " `labs solve` shows the solution."
        print(message)
        return 0
    text = definition.translate(lab, definition.hints[lab.hints_used])
    lab.hints_used += 1
    lab.save()
    print(f"Hint {lab.hints_used} of {len(definition.hints)}: {' '.join(text.split())}")
    return 0


def solve(options: Namespace) -> int:
    lab, definition = open_lab(options.directory)
    require_host_shell(lab, "solve")
    if not definition.has_solution(lab.name):
        sys.exit("labs: this copy of the labs has no solutions. Try `labs hint`, or ask your teacher.")
    confirm_deletion(lab, definition.deleted_by_solve(lab), options)
    lab.hints_used = len(definition.hints)
    lab.save()
    return definition.solve(lab)


def check(options: Namespace) -> int:
    if options.all:
        return list_results(options.directory or ".")
    lab, definition = open_lab(options.directory)
    verdict = definition.evaluate(lab)
    if verdict.solved:
        print(f"SOLVED. {verdict.explanation}")
        if definition.has_solution(lab.name):
            print(f"`labs solve` shows {definition.solution_summary}.")
        return 0
    print(f"NOT YET: {verdict.result}\n{verdict.explanation}", flush=True)
    if diagram := draw(lab, verdict.diagram):
        print(f"\n{diagram}")
    return 1


def list_results(directory: str) -> int:
    """Prints each lab's last recorded result.

    Checking again could run a student's code with the teacher's permissions.
    """
    if not os.path.isdir(directory):
        sys.exit(f"labs: there is no directory {directory}.")
    print(f"{'student':16} {'lab':22} hints  result (self-reported)")
    for report in submission.lab_reports(Path(directory)):
        print(f"{report.student:16} {report.lab:22} {report.hints:>5}  {report.result}")
    return 0


def run(options: Namespace) -> int:
    lab, definition = open_lab()
    if not os.path.isfile(options.file):
        options.parser.error(f"there is no file {options.file}")
    return definition.run(lab, options.file)


def cluster(options: Namespace) -> int:
    lab, definition = open_lab(options.directory)
    confirm_deletion(lab, definition.deleted_by_cluster(lab), options)
    return definition.cluster(lab)


def member(options: Namespace) -> int:
    """A small stand-in for systemctl."""
    lab, _ = open_lab()
    known = member_names(lab)
    if unknown := [name for name in options.names if name not in known]:
        options.parser.error(f"there is no member named `{unknown[0]}`. This lab has: {', '.join(known) or 'none'}")

    names = options.names or known
    if options.action == "status":
        for name in names:
            print_member_status(lab, name)
    elif options.action in ("stop", "kill"):
        stop_signal = signal.SIGKILL if options.action == "kill" else signal.SIGTERM
        for name in names:
            lab.stop_program(name, stop_signal)
    else:
        start_members(lab, names, restart=options.action == "restart")
    return 0


def member_names(lab: Lab) -> list[str]:
    return sorted(name.removesuffix(".flags") for name in os.listdir(lab.directory) if name.endswith(".flags"))


def start_members(lab: Lab, names: list[str], restart: bool) -> None:
    """Starts the members one at a time, and reports any that exit right away."""
    for name in names:
        if restart:
            lab.stop_program(name)
        if not lab.is_running(name):
            lab.start_member(name)

    time.sleep(STARTUP_SECONDS)
    for name in names:
        if not lab.is_running(name):
            print_member_status(lab, name)


def print_member_status(lab: Lab, name: str) -> None:
    if lab.is_running(name):
        urls = lab.settings(name).get("listen-client-urls", DEFAULT_CLIENT_URL)
        print(f"{name}: running at {urls}")
    else:
        print(f"{name}: not running. {lab.quote_last_error(name)}")


def tool(options: Namespace) -> int:
    """Runs one of the lab's own tools. Its arguments are parsed here, because they depend on which lab is open."""
    lab, definition = open_lab()
    tools = {tool.name: tool for tool in definition.tools}
    if options.name not in tools:
        options.parser.error(f"there is no tool named `{options.name}`. This lab has: {', '.join(tools) or 'none'}")
    chosen = tools[options.name]
    parser = ArgumentParser(prog=chosen.name, description=chosen.description, allow_abbrev=False)
    for name, text in chosen.arguments.items():
        parser.add_argument(name, metavar=name.upper(), help=text)
    arguments = parser.parse_args(options.arguments)
    chosen.run(lab, **vars(arguments))
    return 0


def test(options: Namespace) -> int:
    definitions = {name: catalog.find(name) for name in options.labs or catalog.all_labs()}
    if missing := [name for name, definition in definitions.items() if not definition.has_solution(name)]:
        sys.exit(
            f"labs: can't test {missing[0]}, because this copy has no solution for it. "
            "Use a checkout of the repository."
        )

    passed = 0
    failed = 0
    with tempfile.TemporaryDirectory(prefix="labs-") as directory:
        for name, definition in definitions.items():
            case_started = time.monotonic()
            for case, problem in definition.try_cases(name, os.path.join(directory, name), options.solution):
                print_case_result(f"{name}: {case}", problem, seconds=time.monotonic() - case_started)
                if problem:
                    failed += 1
                else:
                    passed += 1
                case_started = time.monotonic()
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


def print_case_result(title: str, problem: str | None, seconds: float) -> None:
    outcome = "FAILED" if problem else "ok"
    print(f"{outcome:6} {title} ({seconds:.1f} s)", flush=True)
    if problem:
        for line in problem.split("\n"):
            print(f"       {line}", flush=True)
