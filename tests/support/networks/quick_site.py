# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The site of ``reviewed_site.py`` for tests of decisions, which need neither a play nor a guard."""

from __future__ import annotations

from support.drivers.role import DrivenFleet
from support.networks.reviewed_site import Site


class QuickSite(Site):
    """Its writes have no guard, unless a test sets ``nodenet_commit_confirm``."""

    def __init__(self, stack, folder, way):
        super().__init__(stack, folder, way)
        self.fleet = DrivenFleet(folder, self.fleet.nodes)
        self.set()

    def set(self, of_hosts=None, **variables):
        super().set(of_hosts, **{"nodenet_commit_confirm": False, **variables})
