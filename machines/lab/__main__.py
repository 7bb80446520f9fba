"""The command line of ./dev machines."""

import argparse
import os
import re
import shlex
import shutil
import sys
from pathlib import Path

from . import book, control, images, report, samples, scenario
from .client import ask
from .common import CACHE, NETWORKS, PROJECT, LabError, say


def parser() -> argparse.ArgumentParser:
    top = argparse.ArgumentParser(prog="./dev machines", description="Emulated Debian machines: docs/tasks/labs.md")
    verbs = top.add_subparsers(dest="verb", required=True)
    built = argparse.ArgumentParser(add_help=False)
    built.add_argument("--debian", choices=images.SUITES, default="13")
    built.add_argument("--program", type=Path, default=PROJECT / "target/debug/hafen", help="the hafen to package")

    up = verbs.add_parser("up", parents=[built], help="boot new machines")
    up.add_argument("--hosts", type=int, choices=(1, 2, 3), default=3)
    up.add_argument("--image", choices=images.KINDS, default="hafen", help="what is installed (default: hafen)")
    up.add_argument("--xen", action="store_true", help="boot them as Xen hosts")
    verbs.add_parser("down", help="end all machines and delete their disks")
    for verb, text in (("save", "take a snapshot of all machines"), ("load", "replace the machines by a snapshot")):
        verbs.add_parser(verb, help=text).add_argument("name", nargs="?", default="default")
    execute = verbs.add_parser("exec", help="run a command on a machine, or open a shell")
    execute.add_argument("host")
    execute.add_argument("command", nargs=argparse.REMAINDER, help="a single word is a line for the shell")
    for verb, text in (("kill", "cut the power of machines"), ("boot", "switch machines on")):
        verbs.add_parser(verb, help=text).add_argument("hosts", nargs="+")
    link = verbs.add_parser("link", help="switch a machine's port of a network off or on")
    link.add_argument("host")
    link.add_argument("network", choices=NETWORKS)
    link.add_argument("state", choices=("up", "down"))
    run = verbs.add_parser("run", parents=[built], help="run scenarios and write a report")
    run.add_argument("scenarios", nargs="+", help=f"all, a folder, or: {', '.join(scenario.names())}")
    labs = run.add_mutually_exclusive_group()
    labs.add_argument("--keep", action="store_true", help="stop at the first failure, and leave its machines up")
    labs.add_argument("--jobs", type=int, choices=range(1, 17), default=1, metavar="N", help="run N scenarios at once")
    run.add_argument("--resume", action="store_true", help="skip those that have passed with this program")
    sample = verbs.add_parser("samples", help="copy the output of a scenario's last run into its tutorial")
    sample.add_argument("scenario")
    return top


def snapshot(name: str) -> Path:
    if not re.fullmatch(r"[\w-]+", name):
        raise LabError("the name of a snapshot consists of letters, digits, - and _")
    return CACHE / "snapshots" / name


def save(folder: Path) -> None:
    unfinished = folder.with_suffix(".new")
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.mkdir(parents=True)
    ask(f"save {unfinished}")
    shutil.rmtree(folder, ignore_errors=True)
    unfinished.rename(folder)


def main(given: argparse.Namespace) -> int:
    match given.verb:
        case "up":
            control.must_be_down()
            build = images.Build(given.debian, given.program.resolve())
            control.up(build, given.image, given.hosts, xen=given.xen, stays=True)
            say("The machines are up. For a shell: ./dev machines exec host1")
        case "down":
            control.down()
        case "save":
            save(snapshot(given.name))
        case "load":
            if not snapshot(given.name).exists():
                raise LabError(f"there is no snapshot '{given.name}'")
            control.down()
            control.load(snapshot(given.name), stays=True)
        case "exec":
            words = given.command if len(given.command) < 2 else [shlex.join(given.command)]
            command = [*control.ssh(given.host), "-t" if sys.stdin.isatty() else "-T", *words]
            os.execvp(command[0], command)
        case "kill" | "boot":
            for host in given.hosts:
                ask(f"power {host} {'off' if given.verb == 'kill' else 'on'} lab")
        case "link":
            ask(f"link {given.host} {given.network} {given.state}")
        case "run":
            names = book.in_order(scenario.names()) if given.scenarios == ["all"] else given.scenarios
            build = images.Build(given.debian, given.program.resolve())
            scenarios = [scenario.find(name) for name in names]
            passed = report.run_all(build, scenarios, keep=given.keep, resume=given.resume, jobs=given.jobs)
            return 0 if passed else 1
        case "samples":
            say(f"{samples.update(given.scenario)} has the output of the last run.")
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main(parser().parse_args()))
    except (LabError, OSError) as error:
        sys.exit(f"./dev machines: {error}")
    except KeyboardInterrupt:
        # Without waiting for threads that repeat a command.
        os._exit(130)
