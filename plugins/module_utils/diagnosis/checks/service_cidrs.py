# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the rule of nftables mode that cannot be compared if the input has no ServiceCIDR."""

from __future__ import annotations

from collections.abc import Iterator

from ...finding import NOTE, Code, Finding
from ...kube_proxy.nftables.current import service_cidrs
from ...kube_proxy.nftables.names import TABLE
from ..check import Check
from ..nftables_view import NftablesView
from ..view import NodeView

SERVICE_CIDRS_UNKNOWN = Code(
    "service-cidrs-unknown", NOTE,
    "the rule that drops traffic to unused cluster IPs was not compared, because the input has no ServiceCIDR objects. "
    "All other rules were compared",
    "Add servicecidrs to the export of the cluster, or allow the verb list for them")


def _of_family(view: NodeView) -> Iterator[Finding]:
    table = view.state.table(view.family, TABLE)
    if table and (networks := service_cidrs(table)):
        yield SERVICE_CIDRS_UNKNOWN.finding(
            "the input contains no ServiceCIDR, so the rule that drops traffic to unused addresses in "
            f"{', '.join(networks)} is not compared. Add servicecidrs to the export")


CHECK = Check("ServiceCIDRs", of_family=_of_family, needs_pod_routes=False,
              applies=lambda view: isinstance(view, NftablesView) and not view.cluster.service_cidrs)
