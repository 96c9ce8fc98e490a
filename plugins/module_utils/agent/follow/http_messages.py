# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts a request to its response, as the HTTP servers of kube-proxy do."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from email.utils import formatdate
from http import HTTPStatus
from typing import NamedTuple

TEXT = "text/plain; charset=utf-8"
NO_SNIFF = {"X-Content-Type-Options": "nosniff"}
MAX_REQUEST_BYTES = 1 << 15
_REQUEST_LINE = re.compile(rb"(\w+) (\S+) HTTP/1\.\d\r?\n")


class Response(NamedTuple):
    """The answer to a request."""

    status: int
    content_type: str
    body: str
    headers: Mapping[str, str] = {}


NOT_FOUND = Response(404, TEXT, "404 page not found\n", NO_SNIFF)
#: Returns the response for a path.
Respond = Callable[[str], Response]


def answer(request: bytes, respond: Respond) -> bytes | None:
    """Return the response to a request with any method; None if its headers are not complete yet."""
    if b"\n\r\n" not in request and b"\n\n" not in request:
        return _encode(Response(431, TEXT, "")) if len(request) > MAX_REQUEST_BYTES else None
    line = _REQUEST_LINE.match(request)
    if line is None:
        return _encode(Response(400, TEXT, "400 Bad Request"))
    if line.groups() == (b"OPTIONS", b"*"):
        return _encode(Response(200, TEXT, ""))
    path = re.sub(r"^http://[^/]*", "", line[2].decode("latin-1")).partition("?")[0]
    return _encode(respond(path), with_body=line[1] != b"HEAD")


def _encode(response: Response, with_body: bool = True) -> bytes:
    body = response.body.encode()
    headers = {**response.headers, "Content-Type": response.content_type, "Content-Length": len(body),
               "Date": formatdate(usegmt=True), "Connection": "close"}
    lines = [f"HTTP/1.1 {response.status} {HTTPStatus(response.status).phrase}",
             *(f"{name}: {value}" for name, value in headers.items()), "", ""]
    return "\r\n".join(lines).encode() + (body if with_body else b"")
