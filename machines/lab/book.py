"""The table in docs/reference/book.md, with the results of a run."""

import re
from dataclasses import dataclass

from .common import PROJECT


@dataclass(frozen=True)
class Row:
    section: str
    task: str
    # How it is done here, and what does not work.
    remarks: str
    scenarios: list[str]


def rows() -> list[Row]:
    text = re.sub(r"\[([^]]+)\]\([^)]+\)", r"\1", (PROJECT / "docs/reference/book.md").read_text())
    cells = [line.strip("| ").split(" | ") for line in text.splitlines() if line.startswith("| ")][1:]
    return [Row(row[0], row[1], row[2], re.findall(r"`([\w-]+)`", row[3])) for row in cells]


def in_order(names: list[str]) -> list[str]:
    """The book's scenarios chapter by chapter, then the others."""
    return list(dict.fromkeys([*(name for row in rows() for name in row.scenarios if name in names), *names]))


def table(results: dict[str, str]) -> str:
    """The rows of which a scenario is in the run."""
    text = ""
    for row in rows():
        if results.keys() & row.scenarios:
            shown = ", ".join(f"{name}: {results.get(name, 'not run')}" for name in row.scenarios)
            text += f"| {row.section} | {row.task} | {row.remarks} | {shown} |\n"
    return text and f"\n## The book\n\n| Section | Task | With Hafen | Scenarios |\n|---|---|---|---|\n{text}"
