"""replay.py: replays a student's challenge URLs in the teacher's cluster.html, inside a sandbox.

Prints the names of all challenges, and then the page's verdict on each URL, as lines of JSON.
"""

import json
import re
import urllib.parse
from pathlib import Path

from browser import Browser

PAGE = Path("cluster.html").resolve().as_uri()
IS_READY = "Boolean(window.site) && ['ready', 'failed'].includes(document.body.dataset.state)"
#: How long the cluster runs after the student's last action, in milliseconds.
SETTLE_MILLISECONDS = 15_000
#: The URL fields that describe an attempt. We drop the rest, so that the student can't choose when the replay ends.
ATTEMPT_FIELDS = ("challenge", "seed", "rule", "do")
#: Each `do` field is an action that starts with its time.
ACTION_TIME = re.compile(r"(\d{1,9}):")


def last_action_time(fields: list[tuple[str, str]]) -> int:
    latest = 0
    for name, value in fields:
        time = ACTION_TIME.match(value)
        if name == "do" and time:
            latest = max(latest, int(time[1]))
    return latest


def verdict(browser: Browser, url: str) -> dict[str, object]:
    """Replays the actions in a URL fragment, and returns whether they solve its challenge."""
    fields = [(name, value) for name, value in urllib.parse.parse_qsl(url) if name in ATTEMPT_FIELDS]

    # `at` tells the page how far to run.
    end_time = last_action_time(fields) + SETTLE_MILLISECONDS
    fields.append(("at", str(end_time)))
    browser.load(f"{PAGE}#{urllib.parse.urlencode(fields)}", IS_READY)
    if browser.evaluate("document.body.dataset.state") == "failed":
        return {"challenge": "", "solved": False, "text": browser.text("#problem")}
    is_solved = browser.evaluate("site.sandbox.panel.verdict?.state") == "solved"
    return {
        "challenge": browser.evaluate("site.sandbox.panel.challenge.name"),
        "solved": is_solved,
        "text": browser.text("#goal"),
    }


def main() -> None:
    with Browser() as browser:
        browser.load(f"{PAGE}#challenges", IS_READY)
        print(json.dumps(browser.evaluate("site.challenges.map(({ name }) => name)")))
        for url in json.loads(Path("urls.json").read_text()):
            print(json.dumps(verdict(browser, url)))


if __name__ == "__main__":
    main()
