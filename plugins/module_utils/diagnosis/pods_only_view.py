# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the checks of a diagnosis know about a node whose service rules are not compared."""

from __future__ import annotations

from .iptables_view import IptablesView


class PodsOnlyView(IptablesView):
    """A node on which only the pod network is checked."""

    @property
    def has_own_rules(self) -> bool:
        return False
