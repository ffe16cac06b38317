"""cli.py: defines the command line and dispatches to the commands.

Arguments are parsed before a command runs, so `--help` or a typo never changes anything. The small commands are
functions in commands.py. A larger one is a module with `add_arguments(parser)` and `main(options)`, listed in MODULES.
Either sort can call `options.parser.error` to reject arguments that argparse can't validate on its own.
"""

from __future__ import annotations

import argparse
import signal
import sys
from collections.abc import Callable, Sequence

from engine import assignments, commands, handout
from engine.grading import grade, submission
from engine.mistake import Mistake
from engine.workspace import CorruptState

#: By shell convention, a process that a signal ended exits with this plus the signal's number.
SIGNAL_STATUS_BASE = 128
#: The name, module and summary of each larger command.
MODULES = [
    ("submit", submission, "Pack your work into a zip file to hand in."),
    ("assign", assignments, "Create each student's archive for a graded recovery assignment."),
    ("grade", grade, "Grade submissions and write feedback."),
    ("handout", handout, "Copy the pages and labs, without the solutions."),
]


def student_name(text: str) -> str:
    if not text.strip() or not text.isprintable():
        raise argparse.ArgumentTypeError("expected a name, such as anna")
    return text


def add_command(
    subparsers: argparse._SubParsersAction[argparse.ArgumentParser],
    name: str,
    handler: Callable[[argparse.Namespace], int],
    summary: str,
    details: str = "",
) -> argparse.ArgumentParser:
    parser = subparsers.add_parser(name, help=summary, description=f"{summary} {details}", allow_abbrev=False)
    parser.set_defaults(handler=handler, parser=parser)
    return parser


def add_start_command(subparsers: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    start = add_command(
        subparsers,
        "start",
        commands.start,
        "Start a lab, or resume the one you started before.",
        "A new lab gets its own directory, with the task in task.md. It goes in the current directory, or in "
        "~/etcd-labs ($LABS_DIR) if that's a tutorial's scratch directory. Run `labs` to list the labs.",
    )
    start.add_argument("lab", nargs="?", metavar="LAB", help="the lab to start or resume (default: the current lab)")
    start.add_argument(
        "--student",
        type=student_name,
        metavar="NAME",
        help="your name, which determines the values in the task (default: the name in the current lab, or $USER)",
    )


def add_lab_commands(subparsers: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Adds the commands for working on an existing lab."""

    def add_directory_command(
        name: str, handler: Callable[[argparse.Namespace], int], summary: str, details: str
    ) -> argparse.ArgumentParser:
        parser = add_command(subparsers, name, handler, summary, details)
        parser.add_argument(
            "directory", nargs="?", metavar="DIR", help="the lab's directory or name (default: the current lab)"
        )
        return parser

    add_directory_command(
        "hint", commands.hint, "Show the next hint.", "The number of hints you use is recorded with your result."
    )
    check = add_directory_command(
        "check",
        commands.check,
        "Check your work and explain what's wrong.",
        "Exits with status 0 if the lab is solved and 1 if it isn't.",
    )
    solve = add_directory_command(
        "solve",
        commands.solve,
        "Show a solution, leaving your work as it is.",
        "An operator lab is solved in a copy named `solution`, and a source lab prints a diff. "
        "This counts as using every hint.",
    )
    reset = add_directory_command(
        "reset",
        commands.reset,
        "Start the lab over.",
        "This deletes everything in the lab's directory, including your own files, so it asks first.",
    )
    add_directory_command(
        "stop", commands.stop, "Stop the lab's servers and keep its files.", "Use `labs start` to continue later."
    )
    cluster = add_directory_command(
        "cluster",
        commands.cluster,
        "Start three servers built from your code.",
        "Needs a source lab and Linux. Each run starts with no data.",
    )
    for parser in solve, reset, cluster:
        parser.add_argument("-y", "--yes", action="store_true", help="don't ask before deleting files")
    check.add_argument(
        "--all", action="store_true", help="instead, list the last recorded result of every lab under DIR"
    )
    run = add_command(subparsers, "run", commands.run, "Run your own script against your code.", "Needs a source lab.")
    run.add_argument("file", metavar="FILE", help="the script; task.md says where its commands are documented")


def add_tool_commands(subparsers: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    member = add_command(
        subparsers,
        "member",
        commands.member,
        "Start, stop or inspect the lab's members.",
        "Each member reads NAME.flags when it starts and logs to logs/NAME.log. "
        "After `source ./env`, you can just type `member`.",
    )
    member.add_argument(
        "action",
        choices=["start", "stop", "restart", "kill", "status"],
        help="`stop` is graceful, and `kill` simulates a crash",
    )
    member.add_argument("names", nargs="*", default=[], metavar="NAME", help="the members, such as n1 (default: all)")
    tool = add_command(
        subparsers,
        "tool",
        commands.tool,
        "Run one of the lab's own tools.",
        "After `source ./env`, you can just type its name.",
    )
    tool.add_argument("name", metavar="NAME", help="a tool that task.md mentions, such as ask-customer")
    tool.add_argument("arguments", nargs=argparse.REMAINDER, help="the tool's arguments; try --help")


def add_test_command(subparsers: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    test = add_command(
        subparsers,
        "test",
        commands.test,
        "Test the labs themselves.",
        "Each lab's check must accept its solutions and identify its typical mistakes.",
    )
    test.add_argument("labs", nargs="*", metavar="LAB", help="the labs to test (default: all)")
    test.add_argument(
        "--solution", action="store_true", help="skip the mistakes, and an operator lab's alternative solutions"
    )


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="labs",
        description="Self-checking exercises with real etcd servers.\n"
        "Run `labs` to list the labs, and `labs COMMAND --help` for details on a command.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    subparsers = parser.add_subparsers(title="commands", metavar="COMMAND", required=True)
    add_start_command(subparsers)
    add_lab_commands(subparsers)
    add_tool_commands(subparsers)
    for name, module, summary in MODULES:
        command = add_command(subparsers, name, module.main, summary)
        module.add_arguments(command)
    add_test_command(subparsers)
    return parser


def exit_on_signal(signal_number: int, _frame: object) -> None:
    """Turns a signal into SystemExit, so that cleanup code gets to stop the servers."""
    sys.exit(SIGNAL_STATUS_BASE + signal_number)


def main(arguments: Sequence[str]) -> int:
    if not arguments:
        build_parser().print_help()
        commands.list_labs()
        return 0

    # `labs help COMMAND` means `labs COMMAND --help`.
    if arguments[0] == "help":
        arguments = [*arguments[1:2], "--help"]

    # parse_args would reject leftovers too, but with the top-level usage instead of the command's.
    options, unknown = build_parser().parse_known_args(arguments)
    if unknown:
        options.parser.error(f"unrecognized arguments: {' '.join(unknown)}")

    signal.signal(signal.SIGINT, exit_on_signal)
    signal.signal(signal.SIGTERM, exit_on_signal)
    try:
        return options.handler(options)
    except Mistake as mistake:  # Outside a check, this means that setup or a build failed.
        if isinstance(mistake.diagram, str):
            sys.exit(f"labs: {mistake.explanation}\n{mistake.diagram}")
        sys.exit(
            f"labs: {mistake.explanation} Look in the lab's `logs` directory for the cause, "
            "or run `labs reset` in the lab to try again."
        )
    except CorruptState as error:
        sys.exit(f"labs: {error}")
    except OSError as error:
        sys.exit(f"labs: {error.filename}: {error.strerror}." if error.filename else f"labs: {error}.")
