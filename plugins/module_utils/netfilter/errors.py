# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Exceptions of ``netfilter``. Modules report their messages to the user (``fail_json``)."""

from __future__ import annotations

from collections.abc import Sequence


class NetfilterError(Exception):
    """The base class of all expected errors."""


class SaveFormatError(NetfilterError):
    """The output of ``iptables-save`` is incomplete or has an unknown format."""

    #: The line at which that was noticed, counted from 1; 0 if it is unknown.
    line = 0


class PlanError(NetfilterError):
    """The desired state cannot be written. Nothing was changed."""


class BackendError(NetfilterError):
    """The iptables backends of the node are missing, in use at the same time, or not the requested one.

    ``missing`` is True if the node has no iptables tools for the address family.
    """

    def __init__(self, message: str, missing: bool = False) -> None:
        super().__init__(message)
        self.missing = missing


class ToolError(NetfilterError):
    """A command failed.

    Attributes:
        argv: the command
        rc: its exit code, None if it could not be started
        stderr: its error output
        table, line: the table and the line of the input (counted from 1) that the command rejected, if known
        excerpt: the lines of the input that may be the cause, with their numbers
    """

    def __init__(self, message: str, argv: Sequence[str], rc: int | None = None, stderr: str = "",
                 table: str = "", line: int | None = None, excerpt: Sequence[str] = ()) -> None:
        super().__init__(message)
        self.argv = list(argv)
        self.rc = rc
        self.stderr = stderr
        self.table = table
        self.line = line
        self.excerpt = list(excerpt)


class LockError(ToolError):
    """Another program held the xtables lock for longer than ``lock_timeout``."""


class BusyError(ToolError):
    """A command did not complete because other programs changed nftables. A write may or may not be in the kernel."""


class ToolTimeoutError(ToolError):
    """A command was killed because it did not finish. What it was to write may or may not be in the kernel.

    ``is_idle`` is True if it did nothing, and False if it reached the limit for its whole run.
    """

    def __init__(self, message: str, argv: Sequence[str], is_idle: bool = False) -> None:
        super().__init__(message, argv)
        self.is_idle = is_idle


class SilentToolError(ToolError):
    """A command succeeded without the output that it must have. ``expected``: what it must print."""

    def __init__(self, argv: Sequence[str], expected: str) -> None:
        super().__init__(f"{' '.join(argv)} has printed nothing instead of {expected}. Check whether a wrapper "
                         "discards its output, or whether SELinux or AppArmor has logged a denial for it", argv, 0)


class FlowError(NetfilterError):
    """The kernel's connection tracking table could not be read or changed."""


def reason_of(error: Exception) -> str:
    """Return why something could not be done. An unexpected error is named by its type."""
    return str(error) if isinstance(error, NetfilterError) else f"{type(error).__name__}: {error}"
