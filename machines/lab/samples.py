"""Copies the output of a scenario's last run into its tutorial, so that no sample is written by hand.

A command on the page is an indented line with a prompt. If a fenced block follows it, that block is its output.
A line `<!-- from: PATTERN -->` between the two leaves out the lines before the first one that matches.
"""

import json
import re
from collections.abc import Iterable
from pathlib import Path

from .common import PROJECT, REPORT, LabError
from .scenario import TOKEN, TOKEN_PATTERN

TUTORIALS = PROJECT / "docs/tutorial"
LEFT_OUT = "[...]"
SAMPLE = re.compile(
    r"^    (?P<command>(?:host\d|all)# .+)\n"
    r"(?:\n(?:<!-- from: (?P<start>.+) -->\n\n?)?```text\n(?P<output>(?:(?!```).*\n)*)```$)?",
    re.MULTILINE,
)
# The lines of apt's output that are kept: the summary, and Hafen's own packages.
APT_RESULT = re.compile(r"Setting up hafen|.* is already the newest version|\d+ upgraded, |\s*Upgrading: \d")

# A command with its prompt, and its output. Of a command for all hosts, that of the first.
Recorded = tuple[str, str]


def recording(name: str) -> Path:
    """The file with the commands that passed in a scenario's last run."""
    return REPORT / f"{name}.outputs.json"


def shortened(lines: list[str], keeps: Iterable[bool]) -> list[str]:
    """Replaces each run of lines that are not kept by one mark."""
    result: list[str] = []
    for line, is_kept in zip(lines, keeps, strict=True):
        if is_kept or result[-1:] != [LEFT_OUT]:
            result.append(line if is_kept else LEFT_OUT)
    return result


def sample(command: str, output: str, start: str | None) -> str:
    """The output as the page shows it."""
    lines = [line.rstrip() for line in TOKEN_PATTERN.sub(TOKEN, output).strip("\n").splitlines()]
    if "# apt " in command:
        lines = shortened(lines, [bool(APT_RESULT.match(line)) for line in lines])
    if start:
        first = next((position for position, line in enumerate(lines) if re.search(start, line)), None)
        if first is None:
            raise LabError(f"no line of the output of '{command}' matches '{start}'")
        lines = shortened(lines, [position >= first for position in range(len(lines))])
    return "".join(f"{line}\n" for line in lines)


def filled(page: str, recorded: Iterable[Recorded]) -> str:
    """The page with new output. Its commands must have run in its order; the scenario may have more between them."""
    remaining = iter(recorded)

    def fill(found: re.Match[str]) -> str:
        command = found["command"]
        output = next((output for ran, output in remaining if ran == command), None)
        if output is None:
            raise LabError(f"the last run did not pass '{command}' after the page's earlier commands")
        if found["output"] is None:
            return found[0]
        return f"{page[found.start() : found.start('output')]}{sample(command, output, found['start'])}```"

    return SAMPLE.sub(fill, page)


def update(name: str) -> Path:
    """Rewrites the tutorial that has the scenario's name, and returns its path. After an error it is unchanged."""
    page = TUTORIALS / f"{name}.md"
    if not page.is_file():
        raise LabError(f"there is no tutorial {page}")
    if not recording(name).is_file():
        raise LabError(f"no run is recorded: start one with ./dev machines run {name}")
    page.write_text(filled(page.read_text(), json.loads(recording(name).read_text())))
    return page
