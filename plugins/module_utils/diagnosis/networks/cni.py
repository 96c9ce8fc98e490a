# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What the diagnosis knows about a CNI. ``all_cnis.py`` lists the subclasses."""

from __future__ import annotations


class Cni:
    """A CNI about which nothing is known."""

    title = "the CNI"
    links: tuple[str, ...] = ()
    agents: tuple[str, ...] = ()
    masquerading_chains: tuple[str, ...] = ()
    hidden_in = ""
