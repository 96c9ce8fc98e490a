# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Switches IPv4 forwarding on again after a boot at which another file has overridden that of the role.

Hardening profiles often have ``net.ipv4.ip_forward = 0`` in a file that is read last, and no pod works with that.
Other sysctls stay as the boot has left them, because a node can have good reasons to override those.
"""

from __future__ import annotations

from collections.abc import Callable

from ..state_dir import read_text
from ..stored.format import StateError
from ..sysctl_files import DEFAULT_FILE, path_of, saved_value

_FORWARDING = "net.ipv4.ip_forward"
#: The links of pods get their value from this one.
_FOR_NEW_LINKS = "net.ipv4.conf.default.forwarding"


def restore_forwarding(log: Callable[[str], None]) -> bool:
    """Switch forwarding on if the role has saved that in its default file. Return False if that fails."""
    try:
        if saved_value(read_text(DEFAULT_FILE) or "", _FORWARDING) != "1":
            return True
        for name in (_FORWARDING, _FOR_NEW_LINKS):
            with open(f"/proc/sys/{path_of(name)}", encoding="ascii") as file:
                is_off = file.read().strip() == "0"
            if is_off:
                with open(f"/proc/sys/{path_of(name)}", "w", encoding="ascii") as file:
                    file.write("1")
                log(f"{name} was 0, although {DEFAULT_FILE} switches forwarding on. It is 1 again")
    except (OSError, StateError) as error:
        log(f"FAILED: IPv4 forwarding cannot be restored: {error}")
        return False
    return True
