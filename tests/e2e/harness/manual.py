"""The lines of the manual that a reader types."""

import os
import re

from .paths import TOP

DOCS = os.path.join(TOP, "docs")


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
        section = page.read().split(f"## {heading}\n")[1].split("\n##")[0]
    return [[line[4:] for line in block.splitlines()] for block in re.findall(r"\n\n((?: {4}.*\n)+)", section)]
