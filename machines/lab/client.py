"""Requests to the rack."""

import socket
import struct

from .common import STATE, LabError


def connect() -> socket.socket:
    connection = socket.socket(socket.AF_UNIX)
    connection.settimeout(300)
    try:
        connection.connect(str(STATE / "rack"))
    except OSError as error:
        connection.close()
        raise LabError("no machines are up: start them with ./dev machines up") from error
    return connection


def ask(request: str) -> str:
    with connect() as connection:
        connection.sendall(f"{request}\n".encode())
        answer = connection.makefile().read().strip()
    if answer.startswith("error: "):
        raise LabError(answer.removeprefix("error: "))
    return answer


def rack_pid() -> int:
    with connect() as connection:
        pid, _, _ = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
        connection.sendall(b"hosts\n")
        connection.makefile().read()
    return int(pid)


def is_up() -> bool:
    try:
        return bool(ask("hosts"))
    except (LabError, OSError):
        return False
