# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The gate of a rollback, and the texts about its lockouts."""

from __future__ import annotations

from collections.abc import Sequence

from .gate import Gate
from .harm import ANSIBLE_PORT, Harm

KEEP_ACCESS = ("To keep the access, restore the old variables except for that entry, then review and write them. Or "
               "roll back over a connection that the old rules allow.")


def rollback_gate(accepted: Sequence[str]) -> Gate:
    """Return the gate that refuses only a certain lockout which none of these names accepts."""
    return Gate(accepted=accepted, is_rollback=True)


def undo_text(harm: Harm) -> str:
    """Return what a rollback does to the access of Ansible, without a full stop."""
    return harm.text if harm.subject == ANSIBLE_PORT else f"{harm.subject} {harm.text}"
