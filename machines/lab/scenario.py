"""Reading a scenario. docs/tasks/labs.md describes the language."""

import re
from dataclasses import dataclass, field
from itertools import takewhile
from pathlib import Path

from .common import SOURCES, LabError

SCENARIOS = SOURCES / "scenarios"
STANDS = SOURCES / "stands"
COMMAND = re.compile(r"(?P<until>until )?(?P<host>host\d|all)# (?P<command>.+)")
# How the guide writes a token, and a real one.
TOKEN = "hafen1-..."
TOKEN_PATTERN = re.compile(r"hafen1-\S{20,}")


@dataclass
class Step:
    line: int
    text: str
    status: int = 0
    stdin: str = ""
    printed: list[str] = field(default_factory=list)
    not_printed: list[str] = field(default_factory=list)

    def check(self, status: int, output: str) -> None:
        """Patterns see each run of blanks as one. They also match text that was wrapped."""
        forms = (re.sub(r"[ \t]+", " ", output), " ".join(output.split()))
        faults = [f"exit status {status}, not {self.status}"] if status != self.status else []
        for pattern in self.printed:
            if not any(re.search(pattern, form, re.MULTILINE) for form in forms):
                faults.append(f"missing: {pattern}")
        for pattern in self.not_printed:
            if any(re.search(pattern, form, re.MULTILINE) for form in forms):
                faults.append(f"unwanted: {pattern}")
        if faults:
            raise LabError("; ".join(faults) + f"\n{output[-6000:]}")


def names() -> list[str]:
    return sorted(file.parent.name for file in SCENARIOS.glob("*/steps"))


def find(name: str) -> Path:
    for folder in (SCENARIOS / name, Path(name)):
        if (folder / "steps").is_file():
            return folder
    raise LabError(f"there is no scenario '{name}', only {', '.join(names())}")


def parse(text: str) -> list[Step]:
    steps: list[Step] = []
    for position, line in enumerate(map(str.strip, text.splitlines()), start=1):
        sign, _, rest = line.partition(" ")
        if not line or line.startswith("#"):
            continue
        if sign not in ("=", "!", "?", "<"):
            steps.append(Step(position, line))
        elif not steps or not COMMAND.fullmatch(steps[-1].text):
            raise LabError(f"line {position}: '{sign}' must follow a command")
        elif sign == "<":
            steps[-1].stdin += f"{rest}\n"
        else:
            try:
                if sign == "?":
                    steps[-1].status = int(rest)
                else:
                    (steps[-1].printed if sign == "=" else steps[-1].not_printed).append(re.compile(rest).pattern)
            except (ValueError, re.error) as error:
                raise LabError(f"line {position}: {error}") from error
    if not steps:
        raise LabError("the scenario has no steps")
    return steps


def read(file: Path) -> list[Step]:
    return parse(file.read_text(encoding="utf-8-sig", errors="replace"))


def stands(file: Path) -> list[Path]:
    """The stands that a scenario or a stand resumes, and those that they build on."""
    found = [file]
    for one in found:
        text = one.read_text(encoding="utf-8-sig", errors="replace") if one.is_file() else ""
        resumed = dict.fromkeys(STANDS / name for name in re.findall(r"^\s*resume\s+(\S+)", text, re.MULTILINE))
        found.extend([stand for stand in resumed if stand not in found])
    return found[1:]


def image_kind(stand: Path) -> str:
    """The kind of image that the lowest stand below this one boots."""
    match read([stand, *stands(stand)][-1])[0].text.split():
        case ["machines", _, kind, *_]:
            return kind
        case _:
            raise LabError(f"{stand} must begin with 'machines', or resume a stand that does")


def purpose(file: Path) -> str:
    """The comment at the beginning."""
    lines = file.read_text(encoding="utf-8-sig", errors="replace").splitlines()
    return " ".join(line.lstrip("# ") for line in takewhile(lambda line: line.startswith("#"), lines))
