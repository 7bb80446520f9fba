"""One scenario of a run, in a process of its own: a process has one lab, and a run may have several at once."""

import json
import os
import subprocess
import sys
import time
from dataclasses import asdict, dataclass, field
from pathlib import Path

from . import control, samples
from .common import REPORT, SOURCES, LabError, say
from .images import Build
from .player import Player


@dataclass(frozen=True)
class Outcome:
    # The step that failed. Empty if the scenario has passed.
    failure: str = ""
    seconds: float = 0
    measured: list[str] = field(default_factory=list)


def run(build: Build, folder: Path, lab: Path, *, keep: bool, quiet: bool) -> Outcome:
    """Plays a scenario in the lab of that folder. With `quiet`, its steps are only in its log."""
    command = ["setpriv", "--pdeathsig=KILL", sys.executable, "-B", "-m", "lab.job", build.debian]
    command += [str(build.program), str(folder), *(["keep"] if keep else []), *(["quiet"] if quiet else [])]
    environment = {**os.environ, "PYTHONPATH": str(SOURCES), "HAFEN_MACHINES": str(lab)}
    done = subprocess.run(command, env=environment, stdout=subprocess.PIPE, process_group=0, check=False)
    if done.returncode != 0:
        return Outcome(f"the lab ended with status {done.returncode}")
    return Outcome(**json.loads(done.stdout))


def play(build: Build, folder: Path, *, keep: bool, quiet: bool) -> Outcome:
    failure = ""
    with (REPORT / f"{folder.name}.log").open("w") as log:
        player = Player(build, log, stays=keep, quiet=quiet)
        try:
            player.play(folder / "steps")
        except (LabError, OSError) as error:
            failure = str(error).partition("\n")[0].removeprefix(f"{SOURCES}/")
            say(f"FAILED: {error}")
            print(f"FAILED: {error}", file=log, flush=True)
            player.diagnose()
    samples.recording(folder.name).write_text(json.dumps(player.recorded, indent=1))
    seconds = time.monotonic() - player.began
    (REPORT / f"{folder.name}.events").write_text(player.events())
    if not (failure and keep):
        control.down()
    return Outcome(failure, seconds, [f"{what}: {time_s:.1f} s" for what, time_s in player.measured])


if __name__ == "__main__":
    debian, program, scenario, *flags = sys.argv[1:]
    outcome = play(Build(debian, Path(program)), Path(scenario), keep="keep" in flags, quiet="quiet" in flags)
    print(json.dumps(asdict(outcome)), flush=True)
    # Without waiting for threads that repeat a command.
    os._exit(0)
