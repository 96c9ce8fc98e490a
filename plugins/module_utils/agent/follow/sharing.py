# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives the objects of the follower to the other programs of the collection on this node, over a Unix socket.

A request is one line of JSON, and the response is a :class:`FollowerAnswer`. Only root can open the socket.
"""

from __future__ import annotations

import json
import os
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from ...netfilter.kernel.programs import node_path
from ...runtime_files import runtime_path
from ...text_enum import TextEnum

_SOCKET = "follow-socket"
#: Seconds for one read or write. The follower can be busy with the rules of a very large cluster.
_TIMEOUT = 30
_LONGEST_REQUEST = 1024


class FollowerState(TextEnum):
    """What the follower can do for a module."""

    CURRENT = "current"
    #: It has not got all objects yet, or it is about to end for another version.
    LOADING = "loading"
    #: It does not get the changes of the cluster.
    OUTDATED = "outdated"
    #: It does not write the rules of this module.
    UNFOLLOWED = "unfollowed"
    #: Nothing answers on the socket.
    SILENT = "silent"


class FollowerAnswer(NamedTuple):
    """The response for one module."""

    state: FollowerState
    #: Why the objects are outdated.
    reason: str = ""
    #: By kind: those from which the rules were computed, or will be. None if they are incomplete or were not requested.
    objects: dict[str, list[Any]] | None = None
    #: The ``source`` of the configuration with which it has last written them; empty if there was none.
    source: str = ""


def ask_follower(module: str, with_objects: bool) -> FollowerAnswer:
    """Return what the follower has for a module. The objects fit the node's rules only while you hold the lock."""
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(_TIMEOUT)
            connection.connect(node_path(runtime_path(_SOCKET)))
            connection.sendall(json.dumps({"module": module, "with_objects": with_objects}).encode() + b"\n")
            with connection.makefile("rb") as response:
                fields = json.load(response)
        return FollowerAnswer(FollowerState(fields["state"]), fields["reason"], fields["objects"], fields["source"])
    except (OSError, ValueError, KeyError):
        return FollowerAnswer(FollowerState.SILENT)


def listen() -> socket.socket:
    """Return the socket of the follower, which holds the lock that only one instance can have. Raises ``OSError``."""
    path, listener = runtime_path(_SOCKET), socket.socket(socket.AF_UNIX)
    with suppress(FileNotFoundError):
        os.unlink(path)
    listener.bind(path)
    os.chmod(path, 0o600)
    listener.listen()
    return listener


def serve(listener: socket.socket, answer: Callable[[str, bool], FollowerAnswer]) -> None:
    """Answer one request after the other, until the process ends."""
    while True:
        connection, _address = listener.accept()
        # A client that has given up needs no answer.
        with connection, suppress(OSError, ValueError, KeyError, TypeError), connection.makefile("rb") as lines:
            connection.settimeout(_TIMEOUT)
            request = json.loads(lines.readline(_LONGEST_REQUEST))
            connection.sendall(json.dumps(answer(request["module"], request["with_objects"])._asdict()).encode())
