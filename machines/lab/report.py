"""Running several scenarios, and the report about them."""

import os
import time
from pathlib import Path

from . import control
from .common import CACHE, LabError, say
from .images import Build
from .player import Player

FOLDER = CACHE / "report"


def run_all(build: Build, scenarios: list[Path], *, keep: bool) -> bool:
    """Whether all passed. With `keep`, the first one that fails ends the run, and its machines stay up."""
    control.must_be_down()
    FOLDER.mkdir(parents=True, exist_ok=True)
    report = (
        f"# Scenarios on Debian {build.debian}, emulated on {os.cpu_count()} cores, {time.strftime('%Y-%m-%d')}\n\n"
        "| Scenario | Result | Time | Measured |\n|---|---|---|---|\n"
    )
    all_passed = True
    for folder in scenarios:
        passed, row = run_one(build, folder, keep=keep)
        all_passed &= passed
        report += row
        (FOLDER / "report.md").write_text(report)
        if keep and not passed:
            break
    print(f"\n{report}\nThis report and a log of each scenario are in {FOLDER}")
    return all_passed


def run_one(build: Build, folder: Path, *, keep: bool) -> tuple[bool, str]:
    say(f"== {folder.name}")
    passed = False
    with (FOLDER / f"{folder.name}.log").open("w") as log:
        player = Player(build, log, stays=keep)
        try:
            player.play(folder / "steps")
            passed = True
        except (LabError, OSError) as error:
            say(f"FAILED: {error}")
            print(f"FAILED: {error}", file=log, flush=True)
            player.diagnose()
        finally:
            if passed or not keep:
                control.down()
    measured = "; ".join(f"{what}: {seconds:.0f} s" for what, seconds in player.measured)
    took = time.monotonic() - player.began
    return passed, f"| {folder.name} | {'passed' if passed else 'FAILED'} | {took:.0f} s | {measured} |\n"
