"""replay_tables.py: reads the tables of a replay without a browser, and finds sentences that explain nothing."""

import json
import pathlib
import re

from harness.servers import CHECKOUT

#: The names of the kinds of events, such as read-index-known.
KINDS = re.findall(
    r"(?m)^#+ `?([a-z]+(?:-[a-z]+)+)", pathlib.Path(CHECKOUT, "Sources/Base/Trace/Generated/Events.md").read_text()
)
assert KINDS, "found no event kinds in Events.md"
#: The parts of a replay in its page.
DATA = re.compile(r'(?m)^<script type="application/json">(.*)</script>$')
NO_DIGITS = str.maketrans("", "", "0123456789")


def decode_table(chapter, name):
    """Returns a table's rows as dictionaries, as ChapterRows.js does."""
    table = chapter["tables"][name]
    rows = [dict(zip(table["columns"], row)) for row in table["rows"]]
    for row in rows:
        for column in table["textColumns"]:
            row[column] = chapter["texts"][row[column]]
    return rows


class ReplayTables:
    """A replay's first chapter, read from its page or from a live page's JSON. Rows refer to members by name."""

    def __init__(self, text):
        parts = json.loads(text) if text.startswith("[") else map(json.loads, DATA.findall(text))
        contents, self.chapter, *_ = parts
        self.members = contents["recordings"][0]["members"]
        self.timeline = contents["recordings"][0]["timeline"]

    def __getitem__(self, name):
        return [{**row, "member": self.members[row.get("member", 0)]} for row in decode_table(self.chapter, name)]


def poor_sentences(steps):
    """Lists the captions that are unclear or misleading, each with the reason."""
    assert steps, "the replay has no steps"
    problems = []
    seen_templates = set()
    for step in steps:
        caption = step["text"]
        reason = step["reason"]

        # "cause" is the index of the step that led to this one, or negative if there's none. "from" is this step's own
        # index.
        cause = steps[step["cause"]] if step["cause"] >= 0 else None
        if step["cause"] >= step["startEvent"]:
            problems.append(f"`{caption}` has a cause that comes later: `{reason}`")

        # Most sentences differ only in their numbers, so we check each template once.
        if (template := (caption + reason).translate(NO_DIGITS)) in seen_templates:
            continue
        seen_templates.add(template)

        # Each possible flaw, with the condition that detects it.
        is_message = step["messageKind"] and cause and cause["messageKind"] == step["messageKind"]
        mistakes = {
            "names a kind of event": any(kind in f"{caption} {reason}" for kind in KINDS),
            "repeats the event": reason == caption != "" or is_message and " sends to " in cause["text"],
            "is a label, not a clause": re.search(
                r"->|·|disk: |^n\d (crash|process|election timeout|no contact)\b", reason
            ),
            "has no verb": " -> " not in caption
            and not re.match(r"\S+ (\w+s|can|cannot|no longer has) |\S+ \w+s(:|$)", caption),
            "blames a message for a campaign": "candidate" in caption
            and re.search("heartbeat|leads term|is leader in term|has sent", reason),
            "has the sign of an error": step["symbol"] in "!✕" and step["colorClass"] == "success",
            "is a watch event without its write": " sends watcher " in caption
            and cause
            and not re.search("writes|deletes", reason),
            "is a timeout without a silence": " election timeout in " in caption
            and cause
            and not re.search(r"heard nothing .* for \d", reason),
        }
        problems += [f"`{caption}` because `{reason}` {mistake}" for mistake, is_made in mistakes.items() if is_made]
    return problems
