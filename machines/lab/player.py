"""Running the steps of a scenario."""

import contextlib
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TextIO

from . import control, images, releases, scenario
from .client import ask
from .common import EARLIER_PROGRAM, SOURCES, STATE, LabError, digest, say
from .heartbeats import PLACES, Heartbeats
from .machine import Spec
from .samples import Recorded
from .scenario import TOKEN, TOKEN_PATTERN, Step

STEP_LIMIT_S = float(os.environ.get("HAFEN_STEP_SECONDS", "1800"))
# How many failed commands a scenario passes over before it stops. It fails in any case.
MORE_FAILURES = int(os.environ.get("HAFEN_MORE_FAILURES", "0"))
DIAGNOSIS = "hafen --timeout 5 status; hafen --timeout 5 events -n 50; journalctl -n 80 -o short-monotonic"
SAN_IS_BACK = (
    "! grep -sv LOGGED_IN /sys/class/iscsi_session/*/state | grep . "
    "&& ! dmsetup status --target multipath --noflush 2>/dev/null | grep ' F '"
)


def heartbeats(guest: str) -> Heartbeats:
    return Heartbeats(**json.loads(ask(f"guest {guest}")))


def must_be_off(hosts: list[str]) -> None:
    if on := [host for host in hosts if ask(f"power {host} status lab").strip() == "on"]:
        raise LabError(f"still on: {', '.join(on)}")


def install(program: Path, path: str) -> None:
    """Copies a program to all hosts. It may replace one that runs."""
    command = f"cat >{path}.new && chmod +x {path}.new && mv {path}.new {path} && sync"

    def copy(host: str) -> None:
        Step(0, command).check(*control.execute(host, command, STEP_LIMIT_S, program.read_bytes()))

    list(ThreadPoolExecutor().map(copy, ask("hosts").split()))


class Player:
    def __init__(self, build: images.Build, log: TextIO, *, stays: bool, quiet: bool) -> None:
        self.build = build
        self.log = log
        self.stays = stays
        self.quiet = quiet
        self.began = self.mark = time.monotonic()
        self.measured: list[tuple[str, float]] = []
        self.tokens: list[str] = []
        self.recorded: list[Recorded] = []
        self.expected_fencings: list[str] = []

    def note(self, text: str) -> None:
        if not self.quiet:
            say(text)
        print(text, file=self.log, flush=True)

    def play(self, file: Path) -> None:
        failures: list[str] = []
        for step in scenario.read(file):
            self.note(f"{time.monotonic() - self.began:6.1f} s  {step.text}")
            try:
                self.carry_out(step)
            except LabError as error:
                failures.append(f"{file}:{step.line}: {step.text}\n{error}")
                command = scenario.COMMAND.fullmatch(step.text)
                if not command or command["until"] or len(failures) > MORE_FAILURES:
                    break
                self.note(f"going on after {failures[-1]}")
        if failures:
            raise LabError("\n".join(failures))
        if twice := [guest for guest in PLACES if heartbeats(guest).ran_twice]:
            raise LabError(f"{twice[0]} RAN TWICE: two of its boots wrote to its disk in turn")
        if unexpected := self.new_fencings():
            raise LabError(f"unexpected fencing: {', '.join(unexpected)}")

    def carry_out(self, step: Step) -> None:
        if found := scenario.COMMAND.fullmatch(step.text):
            hosts = ask("hosts").split() if found["host"] == "all" else [found["host"]]
            outputs = self.command(hosts, found["command"], step, repeats=bool(found["until"]))
            self.recorded.append((step.text.removeprefix("until "), outputs[hosts[0]]))
            return
        match step.text.split():
            case ["machines", "1" | "2" | "3" as count, kind, *rest] if kind in images.KINDS and rest in ([], ["xen"]):
                images.image(self.build, kind)
                self.began = self.mark = time.monotonic()
                control.up(self.build, kind, int(count), xen=bool(rest), stays=self.stays)
            case ["machines", "1" | "2" | "3" as count, kind, "old-xen"] if kind in images.KINDS:
                self.build, hypervisor = images.Build("12", self.build.program), str(images.old_xen())
                control.up(self.build, kind, int(count), xen=True, stays=self.stays, hypervisor=hypervisor)
            case ["resume", name] if EARLIER_PROGRAM and self.build.program != Path(EARLIER_PROGRAM):
                self.resume_with_new_program(scenario.STANDS / name)
            case ["resume", name]:
                self.resume(scenario.STANDS / name)
            case ["kill" | "boot" as verb, *hosts] if hosts:
                for host in hosts:
                    ask(f"power {host} {'off' if verb == 'kill' else 'on'} lab")
            case ["off", *hosts] if hosts:
                control.retry(lambda: must_be_off(hosts), STEP_LIMIT_S)
            case ["link" | "cable", _, _, _] | ["lun", _, _] | ["gateway", _]:
                ask(step.text)
            case ["release", commit, path]:
                install(releases.program(commit), path)
            case ["script", name]:
                install(SOURCES / "scripts" / name, f"/usr/local/sbin/{name}")
            case ["fenced", host, "by", device]:
                control.retry(lambda: self.expect_fencing(f"{host} off {device}"), STEP_LIMIT_S, 0.2)
            case ["guest", guest, "runs", "boot", count] if count.isdigit():
                self.await_guest(guest, int(count))
            case ["guest", guest, "is", "silent", "for", seconds, "s"] if seconds.isdigit():
                before = heartbeats(guest).beats
                time.sleep(int(seconds))
                if heartbeats(guest).beats != before:
                    raise LabError(f"{guest} runs")
            case ["mark"]:
                self.mark = time.monotonic()
                ask("mark")
            case ["pause", guest, *what] if guest in PLACES:
                self.measured.append((f"{guest} pauses {' '.join(what)}", heartbeats(guest).pause))
            case ["measure", *what]:
                self.measured.append((" ".join(what), time.monotonic() - self.mark))
            case _:
                raise LabError("unknown step: see docs/tasks/labs.md")

    def command(self, hosts: list[str], command: str, step: Step, *, repeats: bool) -> dict[str, str]:
        """Runs a command on all these hosts at once. Returns the output with which it passed on each."""
        outputs = {}
        if TOKEN in command:
            if not self.tokens:
                raise LabError("no command has printed a token")
            command = command.replace(TOKEN, self.tokens.pop(0) if step.status == 0 else self.tokens[0])

        def once(host: str) -> None:
            status, output = control.execute(host, command, STEP_LIMIT_S, step.stdin.encode())
            step.check(status, output)
            print(output, end="", file=self.log, flush=True)
            outputs[host] = output
            self.tokens = TOKEN_PATTERN.findall(output) or self.tokens

        def repeated(host: str) -> None:
            control.retry(lambda: once(host), STEP_LIMIT_S)

        threads = ThreadPoolExecutor()
        list(threads.map(repeated if repeats else once, hosts))
        return outputs

    def resume(self, stand: Path) -> None:
        """A stand is played once, and then loaded from its snapshot. It may itself resume another."""

        def make(folder: Path) -> None:
            self.play(stand)
            ask(f"save {folder}")
            control.down()

        image = images.image(self.build, scenario.image_kind(stand))
        key = digest(str(image), stand, *scenario.stands(stand), SOURCES / "lab/machine.py")
        snapshot = images.cached(f"debian{self.build.debian}/stand-{stand.name}", key, make)
        self.began = self.mark = time.monotonic()
        control.load(snapshot, stays=self.stays)
        # The clocks go on from the snapshot, but a machine that reboots gets the present time. The first login is slow.
        for host in ask("hosts").split():
            control.execute(host, "true", STEP_LIMIT_S)
        for host in ask("hosts").split():
            control.execute(host, f"date -s @{time.time():.3f}", STEP_LIMIT_S)
        # tgt is not in the snapshot. The hosts find their connections reset, and log in again.
        if Spec.read(STATE).san:
            self.command(ask("hosts").split(), SAN_IS_BACK, Step(0, SAN_IS_BACK), repeats=True)

    def resume_with_new_program(self, stand: Path) -> None:
        """Resumes the stand of an earlier build, and upgrades its hosts to the tested one."""
        tested, self.build = self.build, images.Build(self.build.debian, Path(EARLIER_PROGRAM))
        self.resume(stand)
        self.build = tested
        install(tested.program, "/usr/sbin/hafen")
        for host in ask("hosts").split():
            for action, repeats in (("systemctl restart hafen", False), ("crm_resource --wait", True)):
                # A machine can be a server outside the cluster.
                command = f"test ! -e /etc/hafen/daemon.json || {action}"
                self.command([host], command, Step(0, command), repeats=repeats)

    def new_fencings(self) -> list[str]:
        fencings = [line for line in ask("journal").splitlines() if " off " in line and not line.endswith(" lab")]
        for expected in self.expected_fencings:
            fencings.remove(expected)
        return fencings

    def expect_fencing(self, entry: str) -> None:
        if entry not in self.new_fencings():
            raise LabError(f"it did not happen. Power was switched like this:\n{ask('journal')}")
        self.expected_fencings.append(entry)

    def await_guest(self, guest: str, boots: int) -> None:
        before = heartbeats(guest).beats

        def check() -> None:
            now = heartbeats(guest)
            if now.beats == before or len(now.boots) < boots:
                raise LabError(f"{len(now.boots)} boots, {now.beats - before} new heartbeats")

        control.retry(check, STEP_LIMIT_S, 0.2)
        if (count := len(heartbeats(guest).boots)) > boots:
            raise LabError(f"{guest} has booted {count} times")

    def events(self) -> str:
        """The event log of each host that runs a daemon."""
        logs = []
        with contextlib.suppress(LabError, OSError):
            for host in ask("hosts").split():
                with contextlib.suppress(LabError):
                    status, text = control.execute(host, "hafen --timeout 10 events -n 4096", 40)
                    logs += [f"--- {host}\n{text}"] if status == 0 else []
        return "".join(logs)

    def diagnose(self) -> None:
        """Writes to the log what helps to understand a failure."""
        for file in sorted(STATE.glob("*.log")):
            print(f"--- {file.name}\n{file.read_text(errors='replace')[-1500:]}", file=self.log)
            with contextlib.suppress(LabError, OSError):
                print(control.execute(file.stem, DIAGNOSIS, 40)[1], file=self.log)
