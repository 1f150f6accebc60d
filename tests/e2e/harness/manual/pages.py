"""The lines of the manual that a reader types."""

import os
import re
import textwrap

from ..base.paths import TOP

DOCS = os.path.join(TOP, "docs")
# It stands for the last steps of "What a new server needs".
REST_OF_THE_LIST = "(do the rest of the list)"


def read_page(name):
    with open(os.path.join(TOP, name), encoding="utf-8") as page:
        return page.read()


def literals(page, heading=None):
    """The indented lines of a section, or of the whole page; of a manual page the literal lines of its EXAMPLES."""
    if page.startswith(".Dd "):
        examples = page.split(f"\n.Sh {heading}\n")[1].split("\n.Sh ")[0]
        found = re.findall(r"\n?\.Bd -literal[^\n]*\n(.*?)\n\.Ed", examples, re.DOTALL)
        return [line.replace(r"\(aq", "'") for block in found for line in block.split("\n")]
    if heading:
        page = page.split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [line[4:] for line in page.split("\n") if line.startswith("    ")]


def blocks(heading, name="operation.md"):
    """The indented blocks of a section, each a list of lines."""
    with open(os.path.join(DOCS, name), encoding="utf-8") as page:
        section = "\n" + page.read().split(f"## {heading}\n")[1].split("\n##")[0]
    return [textwrap.dedent(block).splitlines() for block in re.findall(r"\n\n((?: {4}.*\n)+)", section)]


def commands_in(lines):
    """(command, lines of its answer), in order; what is in round brackets is a command, too."""
    found = []
    for line in lines:
        if line.startswith("# "):
            found.append((line[2:], []))
        elif line.startswith("("):
            found.append((line, []))
        else:
            found[-1][1].append(line)
    return found


def timeless(lines):
    """The same without times and revisions."""
    lines = [re.sub(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d", "DATE", line) for line in lines]
    return [re.sub(r"\brev +\d+", "rev N", line) for line in lines]


def replay(lines, answer, events=None):
    """Runs the commands of a transcript in order, compares their output, and returns their number. The output in the
    transcript may end with an ellipsis. answer(command) returns the texts that a user may see. A line in brackets is
    an event: `events` has the function that causes it."""
    run = 0
    for line, wanted in commands_in(lines):
        if line.startswith("("):
            events[line]()
            continue
        wanted, answers = timeless(wanted), [timeless(text.splitlines()) for text in answer(line)]
        if wanted and wanted[-1] == "…":
            wanted = wanted[:-1]
            answers = [one[:len(wanted)] for one in answers]
        assert wanted in answers, f"{line}: {answers[0]}"
        run += 1
    return run
