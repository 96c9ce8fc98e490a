# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A ``TriedSite`` whose runs need no play."""

from __future__ import annotations

from support.drivers.role import DrivenFleet
from support.networks.tried_site import TriedSite


class DrivenSite(TriedSite):
    """``run`` also takes the hooks ``before`` and ``after`` of ``drive``."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.fleet = DrivenFleet(self.fleet.folder, self.fleet.nodes)


def has_tried(run):
    """Return whether a node has been asked to try its connections after a write."""
    return any(execution.steps.get("trials", {}).get("phase") == "after" for execution in run.executions)
