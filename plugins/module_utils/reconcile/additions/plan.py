# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Plans a run on a node whose rules come from a kube-proxy or Felix that is newer than any recorded one."""

from __future__ import annotations

from ...netfilter.errors import NetfilterError
from ...netfilter.kernel.iptables import Iptables
from ...netfilter.model import DesiredState
from ...netfilter.nftables.model import EMPTY_TABLE, NftTable
from ...netfilter.nftables.part import DesiredPart
from ..context import RunContext
from ..dataplane import Dataplane, DataplanePlan
from ..iptables.dataplane import IptablesDataplane
from ..newer import NewerVersion
from ..nftables.dataplane import NftablesDataplane
from ..shared_table.dataplane import SharedTableDataplane
from .found import Additions, listed
from .iptables import state_with_additions
from .nftables import part_with_additions, table_with_additions


def plan_with_additions(dataplane: Dataplane, context: RunContext, version: NewerVersion) -> DataplanePlan:
    """Return the plan in which unknown additions are no difference; with ``takeover``, the plan that removes them.

    Nobody could keep such additions up to date, or restore them after a reboot. So a run that would write beside them
    or store its configuration raises ``NetfilterError``.
    """
    additions, options = Additions(version), context.options
    plan = _with_additions(dataplane, context, additions).plan(context)
    unknown = f"what {version.program} may have added: {listed(additions.owned)}"
    if additions.owned and options.takeover:
        context.warnings.append(f"takeover: this run writes only the rules that it knows, and does not keep {unknown}")
        return dataplane.plan(context)
    context.warnings += additions.notes()
    if additions.owned and (plan or options.remember) and not options.check_mode:
        raise NetfilterError(f"Nothing was written, because this release cannot maintain {unknown}. Update the "
                             "collection, or set takeover: true to remove them.")
    return plan


def _with_additions(dataplane: Dataplane, context: RunContext, additions: Additions) -> Dataplane:
    node = context.node
    if isinstance(dataplane, IptablesDataplane):
        def desired_state(family: str, tool: Iptables | None) -> DesiredState:
            state = dataplane.desired(family, tool)
            for rules in context.rules():
                if rules.tool.family == family:
                    state = state_with_additions(state, rules.dump.tables, additions)
            return state

        return dataplane._replace(desired=desired_state)
    if isinstance(dataplane, NftablesDataplane):
        def desired_table(family: str, current: NftTable | None) -> NftTable:
            return table_with_additions(dataplane.desired(family, current), current or EMPTY_TABLE, additions)

        return dataplane._replace(desired=desired_table)
    if isinstance(dataplane, SharedTableDataplane) and dataplane.table in node.table_names():
        def desired_part(family: str) -> DesiredPart:
            part = dataplane.desired(family)
            current = node.table(family, dataplane.table) if part.chains else None
            return part_with_additions(part, current or EMPTY_TABLE, additions)

        return dataplane._replace(desired=desired_part)
    return dataplane
