"""Paths, addresses, and running programs with a time limit."""

import hashlib
import os
import shlex
import subprocess
import sys
from pathlib import Path

SOURCES = Path(__file__).resolve().parent.parent
PROJECT = SOURCES.parent
CACHE = PROJECT / "target" / "machines"
REPORT = CACHE / "report"
# Not in the checkout: the path of a Unix socket must be short.
STATE = Path(os.environ.get("HAFEN_MACHINES", "/var/lib/hafen-machines"))
# The absolute path of an earlier build whose stands are to be used again. Empty if there is none.
EARLIER_PROGRAM = os.environ.get("HAFEN_STANDS_PROGRAM", "")

NETWORKS = {"lan": "10.0.0", "second": "10.0.1", "management": "10.0.9", "san-a": "10.0.2", "san-b": "10.0.3"}
# The network of each card, eth0 first. Only machines with a SAN have more than three.
CARDS = ("lan", "second", "management", "lan", "san-a", "san-b")
GUESTS = ("vm1", "vm2")


class LabError(Exception):
    """A failure whose text is meant for the user."""


def number(host: str) -> int:
    return int(host.removeprefix("host"))


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def run(*words: str | Path, limit: float = 120, stdin: bytes = b"", cwd: Path | None = None) -> bytes:
    """Runs a program and returns its output."""
    command = [str(word) for word in words]
    try:
        done = subprocess.run(command, input=stdin, capture_output=True, timeout=limit, cwd=cwd, check=False)
    except subprocess.TimeoutExpired as error:
        raise LabError(f"{shlex.join(command)}: still running after {limit:.0f} s") from error
    if done.returncode != 0:
        output = (done.stdout + done.stderr).decode(errors="replace")[-3000:]
        raise LabError(f"{shlex.join(command)}: exit status {done.returncode}\n{output}")
    return done.stdout


def contained(*words: str | Path, limit: float) -> None:
    """Runs a program so that none of its processes and mounts outlives it, or this process."""
    run("setpriv", "--pdeathsig=KILL", "unshare", "--pid", "--mount-proc", "--kill-child", *words, limit=limit)


def digest(*parts: str | Path) -> str:
    """A cache key made of texts, and of the contents of files and folders. A copy under another name has the same."""
    key = hashlib.sha256()
    for part in parts:
        if isinstance(part, str):
            key.update(part.encode())
            continue
        for path in sorted(part.rglob("*")) if part.is_dir() else [part]:
            if path.is_file():
                key.update(str(path.relative_to(part)).encode() + path.read_bytes())
    return key.hexdigest()[:12]
