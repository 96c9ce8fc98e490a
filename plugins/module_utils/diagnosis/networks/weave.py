# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Weave Net."""

from __future__ import annotations

from .cni import Cni


class Weave(Cni):
    """Joins the bridges of all nodes to one network."""

    title = "Weave Net"
    links = ("weave",)
    agents = ("weaver",)
    masquerading_chains = ("WEAVE",)
