"""ladder.py: reads the times in the text form of an election, write or read diagram."""

import re

DURATION = r"-?[\d.]+ m?s"


def seconds(duration):
    number, unit = duration.split()
    return float(number) / (1000 if unit == "ms" else 1)


def time_of(diagram, caption):
    """The time of the last step whose caption matches the pattern, in seconds."""
    # Depending on the level, a step's caption is either above its rows or in a list below the figure, under the same
    # number.
    steps = re.findall(r"(?m)^(\d+)( .*(?:\n   .*)*)", diagram.partition("\n\n")[2])
    matches = [number for number, text in steps if re.search(caption, " ".join(text.split()))]
    assert matches, f"no step matches `{caption}`:\n{diagram}"
    # The first block with that number is the one in the figure, whose rows start with a time.
    rows = next(text for number, text in steps if number == matches[-1])
    return seconds(re.search(rf"(?m)^ +({DURATION})  ", rows)[1])


def longest_wait(diagram):
    """The seconds that a request's longest wait took, and what it was for."""
    match = re.search(rf"Longest wait: (?:a total of )?({DURATION}) ([^.]*)", " ".join(diagram.split()))
    assert match, f"the longest wait is missing:\n{diagram}"
    return seconds(match[1]), match[2]


def bands(diagram):
    """The seconds and the label of each band that marks a wait."""
    return [(seconds(duration), label) for duration, label in re.findall(rf"░ ({DURATION}) (.*?) ░", diagram)]
