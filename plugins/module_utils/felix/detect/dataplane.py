# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the rules of a module belong in iptables or in nftables.

A running Felix follows its setting NFTablesMode. Without the process, its environment is unknown and may override every
FelixConfiguration, so the rules that Felix has left count more. A node without Felix keeps its dataplane until the
setting is Enabled or Disabled. Auto decides only for a node about which nothing else is known.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from ...netfilter.errors import BackendError
from ...netfilter.kernel.nft import has_rules
from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...netfilter.model import FAMILIES, IPV4
from ...netfilter.nftables.model import NFT_FAMILIES
from ...node_state.state import NodeState
from ...reconcile.context import RunContext
from ...reconcile.dataplane import DataplanePlan
from ...reconcile.definition import EarlierRuns
from ...reconcile.origin import Origin
from .. import names
from ..desired import ManagerRules
from ..options import IPTABLES, NFTABLES, CalicoOptions
from .rules_on_node import Presence, in_iptables, in_nftables
from .sources import Setting

_DEFAULT = Setting(IPTABLES, Origin.DEFAULT)
_FIXED = {"enabled": NFTABLES, "disabled": IPTABLES}


class Clues(NamedTuple):
    """What is known about the dataplane besides the state of the node."""

    #: The parameter NFTablesMode; its value is empty if nothing sets it.
    mode: Setting
    #: Whether the version of Calico, which has the default of that parameter, is more than a guess.
    knows_version: bool
    earlier: EarlierRuns
    #: The absent state of the module in each family.
    absent: Sequence[ManagerRules]


def detect_dataplane(options: CalicoOptions, context: RunContext, clues: Clues) -> Setting:
    """Return ``iptables`` or ``nftables``, and the reason. Raises ``NetfilterError``."""
    if not options.version.has_nftables:
        return _DEFAULT
    node, (mode, source) = context.node, clues.mode
    is_running = bool(node.programs(FELIX_PROGRAMS))
    fixed = Setting(_FIXED[mode], source) if mode in _FIXED else None
    if is_running and mode:
        return fixed or _automatic(options, node, clues)
    last = _last_applied(clues.earlier)
    automatic = _automatic(options, node, clues) if mode or clues.knows_version or is_running else None
    # Rules are read only if something points to nftables.
    named = {setting.value for setting in (fixed, last, automatic) if setting}
    if names.TABLE not in node.table_names() and NFTABLES not in named:
        return _DEFAULT
    return next(filter(None, _by_priority(context, clues, fixed, last, automatic)), _DEFAULT)


def dataplane_with_rules(context: RunContext, absent: Sequence[ManagerRules]) -> str:
    """Return the dataplane for ``state: gathered`` and ``absent``, which have no input."""
    node = context.node
    if names.TABLE in node.table_names():
        nftables = in_nftables(node, absent)
        if nftables.of_module or (nftables.of_calico and not in_iptables(context, absent).of_module):
            return NFTABLES
    try:
        node.tools(IPV4)
    except BackendError as error:
        return NFTABLES if error.missing and context.options.state == "absent" else IPTABLES
    return IPTABLES


def observed_dataplane(absent_rules: Callable[[str], ManagerRules], options: CalicoOptions, node: NodeState,
                       plans: Sequence[DataplanePlan]) -> dict[str, tuple[str, str]]:
    """Return the old and the new dataplane if a run leaves the one that has the module's rules.

    ``plans``: the plan for the new dataplane, and the removal from the other one, if the run may remove rules there.
    """
    if not any(plans) or not (options.nftables or names.TABLE in node.table_names()):
        return {}
    absent = [absent_rules(family) for family in FAMILIES]
    present = {IPTABLES: in_iptables(RunContext(options, (), node), absent), NFTABLES: in_nftables(node, absent)}
    before = [name for name, presence in present.items() if presence.of_module]
    if before in ([], [plans[0].name]):
        return {}
    # Felix can leave rules behind in its old dataplane. A run that leaves them, too, switches nothing.
    if len(before) > 1 and not any(plans[1:]):
        return {}
    return {"dataplane": (" and ".join(before), options.dataplane)}


def _last_applied(earlier: EarlierRuns) -> Setting | None:
    applied = earlier.params.get("dataplane")
    return Setting(NFTABLES if applied == NFTABLES else IPTABLES, Origin.LAST_APPLIED) if applied else None


def _by_priority(context: RunContext, clues: Clues, fixed: Setting | None, last: Setting | None,
                 automatic: Setting | None) -> Iterator[Setting | None]:
    """Yield what each source says, or None. The arguments: Enabled or Disabled, the last run, and Auto."""
    node = context.node
    iptables, nftables = in_iptables(context, clues.absent), in_nftables(node, clues.absent)
    of_felix = _only(iptables.of_felix, nftables.of_felix) or _fitting_pods(iptables, nftables, node)
    if node.programs(FELIX_PROGRAMS):
        # The setting that has moved Felix may not be in the input.
        yield of_felix
        if clues.knows_version:
            yield automatic
        if names.TABLE in node.table_names():
            yield Setting(NFTABLES, Origin.RULES)
    if fixed and (of_felix is None or of_felix.value == fixed.value):
        yield fixed
    yield _only(iptables.of_module, nftables.of_module)
    yield from (last, of_felix, _only(iptables.of_calico, nftables.of_calico), automatic)


def _only(is_in_iptables: bool, is_in_nftables: bool) -> Setting | None:
    """Return the dataplane that has some kind of rules, unless both or none have them."""
    if is_in_iptables == is_in_nftables:
        return None
    return Setting(IPTABLES if is_in_iptables else NFTABLES, Origin.RULES)


def _fitting_pods(iptables: Presence, nftables: Presence, node: NodeState) -> Setting | None:
    """Return the dataplane whose chains fit the present pods better. Up to 3.31, Felix leaves its old rules behind."""
    interfaces = {*node.interfaces(), *node.link_addresses()} if iptables.interfaces or nftables.interfaces else set()
    if not interfaces:
        return None
    if not (iptables.of_calico and nftables.of_calico):
        return _only(iptables.of_calico, nftables.of_calico)
    iptables_fit, nftables_fit = (len(presence.interfaces & interfaces) - len(presence.interfaces - interfaces)
                                  for presence in (iptables, nftables))
    return _only(iptables_fit >= nftables_fit, nftables_fit >= iptables_fit)


def _automatic(options: CalicoOptions, node: NodeState, clues: Clues) -> Setting:
    """Return what Felix selects if NFTablesMode is neither Enabled nor Disabled."""
    if not options.version.follows_kube_proxy:
        return _DEFAULT
    if options.kube_proxy_mode and not node.programs(FELIX_PROGRAMS):
        is_nftables = options.kube_proxy_mode == NFTABLES
    else:
        is_nftables = any(_has_proxy_chain(node, family) for family in NFT_FAMILIES)
    return Setting(NFTABLES, "mode of kube-proxy") if is_nftables else Setting(IPTABLES, clues.mode.source)


def _has_proxy_chain(node: NodeState, family: str) -> bool:
    if f"{NFT_FAMILIES[family]} {names.PROXY_TABLE}" not in node.all_tables():
        return False
    # nft needs seconds to read the table of a large cluster.
    if node.is_live and has_rules(NFT_FAMILIES[family], names.PROXY_TABLE, "services"):
        return True
    table = node.table(family, names.PROXY_TABLE)
    return bool(table and table.chains)
