"""Earlier releases of hafen, built from the repository's history."""

import shutil
from pathlib import Path

from .common import PROJECT, run
from .images import cached


def program(commit: str) -> Path:
    def make(folder: Path) -> None:
        source = folder / "source"
        source.mkdir()
        run("tar", "-x", stdin=run("git", "archive", commit, cwd=PROJECT), cwd=source)
        options = ["--locked", "--target-dir=target", "--config=profile.dev.debug=false"]
        run("cargo", "build", "-p", "hafen-cli", *options, cwd=source, limit=3600)
        run("strip", "-o", folder / "hafen", source / "target/debug/hafen")
        shutil.rmtree(source)

    return cached(f"release-{commit}", commit, make) / "hafen"
