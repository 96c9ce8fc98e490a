# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names missing privileges as the cause of an error. A run that works without them is never refused."""

from __future__ import annotations

import os
from contextlib import suppress

from ..netfilter.kernel.programs import CAP_NET_ADMIN, process_status

_BECOME = "Set become: true, and check that ansible_become and become_user do not override it"


def lacks_net_admin() -> bool:
    """Return whether this process lacks the capability that reading or writing any rule needs."""
    with suppress(OSError, KeyError):
        return not int(process_status("/proc/self")["CapEff"], 16) & CAP_NET_ADMIN
    return os.geteuid() != 0


def missing_privileges(error: BaseException, uses_kernel: bool) -> str:
    """Return which privileges this process lacks, and what to do; empty if they do not explain an error."""
    user = os.geteuid()
    if uses_kernel and lacks_net_admin():
        if user == 0:
            return "this task runs as root, but without the capability NET_ADMIN. Give it to the container or service"
        return f"this task needs root, but runs as user {user}. {_BECOME}"
    if user != 0 and _is_denied(error):
        return f"this task needs more rights than user {user} has. {_BECOME}"
    return ""


def _is_denied(error: BaseException | None) -> bool:
    """Return whether the kernel has refused a call. An error keeps its context also if it is raised ``from None``."""
    while error is not None:
        if isinstance(error, PermissionError):
            return True
        error = error.__context__
    return False
