# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warns if ``state: absent`` removes other Services than those that its task lists."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ..messages import first_names
from ..reconcile.dataplane import DataplanePlan
from ..reconcile.iptables.plan import IptablesPlan


def unnamed_removals(services: Sequence[Any], plans: Sequence[DataplanePlan]) -> list[str]:
    """Return the warning, if there is one. ``services``: the option. ``plans``: those that remove the rules."""
    removed = {name.partition(":")[0] for plan in plans if plan for name in _removed_names(plan) if "/" in name}
    others = sorted(removed.difference(map(_name_of, services)))
    if not others:
        return []
    return ["state: absent removes all rules of this module, not only those for services. It also removes "
            f"{first_names(others)}. To remove one Service, list all others with state: present"]


def _removed_names(plan: DataplanePlan) -> set[str]:
    """Return the service ports that lose their rules, such as ``default/web:http``, among other names."""
    if not isinstance(plan, IptablesPlan):
        return plan.differences().names
    # Each service port has a rule in this chain: in the table nat, or in filter if it has no endpoints.
    return {plan.service_of(rule) for change in plan.changes for table in change.state.current.dump.tables.values()
            for rule in table.chains.get("KUBE-SERVICES", ())}


def _name_of(service: Any) -> str:
    metadata = service.get("metadata")
    if not isinstance(metadata, dict):
        return ""
    return f"{metadata.get('namespace') or 'default'}/{metadata.get('name')}"
