# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets a playbook that may write enter itself in the log while Ansible parses it."""

from __future__ import annotations

from typing import Any

from ..plugin_utils.change.role.playbook_start import watch_playbook


def enter_command(path: str) -> str:
    """Return the path of an import unchanged."""
    watch_playbook()
    return path


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Any]:
        """Return the filters by name."""
        return {"_enter_command": enter_command}
