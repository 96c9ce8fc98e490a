# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs a command in a pod, over a WebSocket to the API server.

The function of the package kubernetes for this leaves out the headers for impersonation, and kubernetes.core's
connection plugin needs kubectl.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Any

from ....module_utils.cluster.api_error import ApiError
from ...common.cluster.time_limit import NoAnswer, Work
from ...common.cluster.transport import KubeTransport
from .manifests import CONTAINER
from .model import Output

#: The first byte of each message is one of these channels.
_PROTOCOL = "v4.channel.k8s.io"
_STDIN, _STDOUT, _STDERR, _STATUS = b"\0", b"\1", b"\2", b"\3"
_MESSAGE_BYTES = 1 << 15
#: As often as kubectl.
_PING_SECONDS = 5


def run_command(transport: KubeTransport, pod_path: str, command: str, stdin: bytes, timeout: float) -> Output:
    """Return the result of a shell command. ``timeout``: the seconds that it may take. Raises ``ApiError``."""
    # This version of the protocol, which all clusters have, cannot close the input.
    argv = ["sh", "-c", f'head -c {len(stdin)} | sh -c "$1"', "sh", command] if stdin else ["sh", "-c", command]
    query = [("container", CONTAINER), *(("command", word) for word in argv), ("stdout", "true"), ("stderr", "true"),
             ("stdin", "true" if stdin else "false")]
    received = {channel: bytearray() for channel in (_STDOUT, _STDERR, _STATUS)}
    stream = transport.websocket(f"{pod_path}/exec", query, _PROTOCOL)
    work = Work(partial(_exchange, stream, stdin, timeout), timeout, time.monotonic() + timeout)
    try:
        # Only the status shows whether the output is complete.
        with suppress(NoAnswer):
            for message in work.values():
                if message[:1] in received:
                    received[message[:1]] += message[1:]
    finally:
        stream.shutdown()
    return Output(_exit_code(bytes(received[_STATUS])), bytes(received[_STDOUT]), bytes(received[_STDERR]))


def _exchange(stream: Any, stdin: bytes, timeout: float) -> Iterator[bytes]:
    """Send the input, and yield the messages until the stream ends."""
    from websocket import ABNF, WebSocketException, WebSocketTimeoutException

    # A command may end before it has read its input. Its output tells why.
    with suppress(OSError, WebSocketException):
        stream.settimeout(timeout)
        for start in range(0, len(stdin), _MESSAGE_BYTES):
            stream.send_binary(_STDIN + stdin[start:start + _MESSAGE_BYTES])
    with suppress(OSError, WebSocketException):
        stream.settimeout(_PING_SECONDS)
        while stream.connected:
            try:
                kind, message = stream.recv_data(control_frame=True)
            except WebSocketTimeoutException:
                # A balancer may cut the connection while the command is silent.
                stream.ping()
                continue
            if kind == ABNF.OPCODE_BINARY:
                yield message


def _exit_code(text: bytes) -> int:
    try:
        status: dict[str, Any] = json.loads(text)
    except ValueError:
        raise ApiError(0, "the connection ended before the command") from None
    if status.get("status") == "Success":
        return 0
    for cause in (status.get("details") or {}).get("causes") or ():
        if cause.get("reason") == "ExitCode":
            return int(cause["message"])
    raise ApiError(0, str(status.get("message")))
