"""The `labs` command: self-checking exercises that run against real etcd servers.

This package is the tooling, and it needs only Python 3.9's standard library. The tasks, checks and solutions live in
the directories next to it. From the top layer down:

    cli.py, commands.py    parse the command line and carry out each command
    grading/, handout.py   the teacher's side
    assignments/           graded recovery assignments
    catalog.py             finds a lab's definition by name
    started.py             decides where a student's lab goes, and finds it again
    source/                labs in which the student edits the server's source
    node.py                labs that run on Kubernetes nodes
    local.py               labs whose members are local processes; start here to write a new lab
    definition.py          the interface that those three kinds of lab implement
    diagram.py             draws a mistake from the events that the student's servers recorded
    traces.py, events.py   prepare those events for the visualizer; select them by their fields
    lab.py, workspace.py   one student's copy of a lab: its members, files and processes
    server_log.py          reads a member's log
    system.py, config.py   polling and ports; where the content and binaries are
    mistake.py             how a check reports that a lab isn't solved

`import engine` gives a lab's own lab.py the names below.

READ NEXT  definition.py
"""

from engine.config import CONTENT, COURSE, TIMEOUT, load, program
from engine.definition import Tool
from engine.lab import Lab, check_no_learners, parse_member_list
from engine.local import LocalLab
from engine.mistake import Mistake
from engine.system import free_ports, wait_for

__all__ = [
    "COURSE",
    "CONTENT",
    "TIMEOUT",
    "Lab",
    "LocalLab",
    "Mistake",
    "Tool",
    "check_no_learners",
    "free_ports",
    "load",
    "parse_member_list",
    "program",
    "wait_for",
]
