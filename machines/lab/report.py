"""Running several scenarios, and the report about them."""

import contextlib
import json
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from pathlib import Path

from . import book, control, job, scenario
from .common import EARLIER_PROGRAM, PROJECT, REPORT, STATE, digest, say
from .images import Build
from .job import Outcome


def passed_before(record: Path, key: str) -> Outcome | None:
    """The outcome of a scenario that has passed with the same program and steps."""
    with contextlib.suppress(OSError, ValueError, TypeError):
        match json.loads(record.read_text()):
            case {"key": str(found), "outcome": dict(outcome)} if found == key:
                return Outcome(**outcome)
    return None


def run_all(build: Build, scenarios: list[Path], *, keep: bool, resume: bool, jobs: int = 1) -> bool:
    """Whether all passed. With `keep`, the first one that fails ends the run, and its machines stay up."""
    labs = [STATE, *(STATE.with_name(f"{STATE.name}-{number}") for number in range(2, jobs + 1))]
    control.must_be_down()
    REPORT.mkdir(parents=True, exist_ok=True)
    tested = digest(build.debian, build.program, PROJECT / "packaging", EARLIER_PROGRAM)
    outcomes: dict[Path, Outcome | None] = dict.fromkeys(scenarios)
    waiting, lock = iter(list(outcomes)), threading.Lock()

    def run_one(folder: Path, lab: Path) -> Outcome:
        record, key = REPORT / f"{folder.name}.passed", digest(tested, folder, *scenario.stands(folder / "steps"))
        if resume and (outcome := passed_before(record, key)):
            say(f"== {folder.name} has passed before")
            return outcome
        record.unlink(missing_ok=True)
        say(f"== {folder.name} begins in {lab}")
        outcome = job.run(build, folder, lab, keep=keep, quiet=jobs > 1)
        say(f"== {folder.name} {result(outcome)} after {outcome.seconds:.0f} s")
        if not outcome.failure:
            record.write_text(json.dumps({"key": key, "outcome": asdict(outcome)}))
        return outcome

    def work(lab: Path) -> None:
        for folder in waiting:
            outcome = run_one(folder, lab)
            with lock:
                outcomes[folder] = outcome
                results = {one.name: result(found) for one, found in outcomes.items()}
                (REPORT / "report.md").write_text(table(build, outcomes) + book.table(results))
            if keep and outcome.failure:
                return

    list(ThreadPoolExecutor(jobs).map(work, labs))
    print(f"\n{table(build, outcomes)}\nThis report, and the steps and events of each scenario, are in {REPORT}")
    return all(result(outcome) == "passed" for outcome in outcomes.values())


def result(outcome: Outcome | None) -> str:
    return "not run" if outcome is None else "FAILED" if outcome.failure else "passed"


def table(build: Build, outcomes: dict[Path, Outcome | None]) -> str:
    results = [result(outcome) for outcome in outcomes.values()]
    return (
        f"# Scenarios on Debian {build.debian}, emulated on {os.cpu_count()} cores, {time.strftime('%Y-%m-%d')}\n\n"
        f"{results.count('passed')} passed, {results.count('FAILED')} failed, {results.count('not run')} not run.\n\n"
        "| Scenario | What was done | Result | Time | Measured | Logs |\n|---|---|---|---|---|---|\n"
    ) + "".join(row(folder, outcome) for folder, outcome in outcomes.items() if outcome)


def row(folder: Path, outcome: Outcome) -> str:
    name, failure = folder.name, outcome.failure and f": `` {outcome.failure} ``"
    cells = [name, scenario.purpose(folder / "steps"), result(outcome) + failure, f"{outcome.seconds:.0f} s"]
    cells += ["; ".join(outcome.measured), f"[steps]({name}.log), [events]({name}.events)"]
    return "| " + " | ".join(cell.replace("|", r"\|") for cell in cells) + " |\n"
