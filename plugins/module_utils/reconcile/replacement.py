# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A switch between iptables and nftables: a plan that is followed by the removal of the old rules.

Both modes of kube-proxy can be active together: the first NAT chain decides, both use the same mark, and conntrack
keeps open connections on their endpoints.
"""

from __future__ import annotations

from ..finding import DRIFT, Code
from .context import RunContext
from .dataplane import DataplanePlan
from .differences import Differences
from .plan_sequence import PlanSequence

OTHER_MODE = Code("other-mode", DRIFT, "the node has rules of kube-proxy's other mode",
                  "Set kube_nat_mode to the mode of the node, or review and write to switch")
OTHER_DATAPLANE = Code("other-dataplane", DRIFT, "the node has rules of Calico's other dataplane",
                       "Set calico_nat_dataplane to the dataplane of the node, or review and write to switch")


class Replacement(PlanSequence):
    """Until the new rules are complete, packets use the old ones."""

    def __init__(self, plan: DataplanePlan, removal: DataplanePlan, context: RunContext) -> None:
        """``plan``: the new rules of one mode. ``removal``: that of the rules of the other mode."""
        super().__init__((plan, removal), (plan, removal), context)
        self._plan, self._removal = plan, removal

    def differences(self) -> Differences:
        """Return the changes by name, as in the module's result."""
        if self._plan.shares_table or self._removal.shares_table:
            cause = OTHER_DATAPLANE.message(f"the node has rules of Calico's {self._removal.name} dataplane")
        else:
            cause = OTHER_MODE.message(f"the rules on the node are those of {self._removal.name} mode")
        return (self._plan or self._removal).differences()._replace(cause=cause)
