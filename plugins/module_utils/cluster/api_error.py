# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The error of a request to the API. Code that only handles it need not load TLS and HTTP with ``api_client.py``."""

from __future__ import annotations


class ApiError(Exception):
    """The API refused a request, or no server answered. ``status`` is 0 in the latter case."""

    def __init__(self, status: int, message: str, retry_after: float = 0) -> None:
        super().__init__(message)
        self.status = status
        #: Seconds until a server accepts the next request.
        self.retry_after = retry_after

    @property
    def is_unavailable(self) -> bool:
        """True if the server is down or overloaded, so that another kind of request would not help."""
        return self.status in (0, 429, 502, 503)
