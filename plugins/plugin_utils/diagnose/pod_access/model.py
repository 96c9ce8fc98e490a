# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What tasks tell the process that keeps the pods of a play, and its errors."""

from __future__ import annotations

from typing import NamedTuple


class PodError(Exception):
    """A node has no usable pod. The message has the reason and the fix."""


class Refusal(PodError):
    """The cluster does not let this run have pods, on any node."""


class Settings(NamedTuple):
    """What all pods of a play have in common."""

    namespace: str
    #: Seconds after which the cluster ends the pods.
    deadline: int


class Target(NamedTuple):
    """A host that needs a pod."""

    #: The names that its Node may have, the most likely first.
    names: tuple[str, ...]
    #: Finds the Node if no name does. Empty if the name is certain.
    address: str
    image: str


class Output(NamedTuple):
    """The result of a command in a pod."""

    exit_code: int
    stdout: bytes
    stderr: bytes
