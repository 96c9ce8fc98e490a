# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the rules of a module belong in iptables or in nftables.

A running Felix follows its setting NFTablesMode. Without the process, its environment is unknown and may override every
FelixConfiguration, so the rules that Felix has left count more. A node without Felix keeps its dataplane until the
setting is Enabled or Disabled. Auto decides only for a node about which nothing else is known.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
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
from .. import names
from ..desired import ManagerRules
from ..options import IPTABLES, NFTABLES, CalicoOptions
from .rules_on_node import Presence, in_iptables, in_nftables
from .sources import Setting

_RULES = "rules on the node"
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
        return Setting(IPTABLES, "default")
    return next(filter(None, _by_priority(options, context, clues)), Setting(IPTABLES, "default"))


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


def _by_priority(options: CalicoOptions, context: RunContext, clues: Clues) -> Iterator[Setting | None]:
    """Yield what each source says, or None. Rules are read only if they are needed."""
    node, (mode, source) = context.node, clues.mode
    is_running = bool(node.programs(FELIX_PROGRAMS))
    fixed = Setting(_FIXED[mode], source) if mode in _FIXED else None
    if is_running and mode:
        yield fixed or _automatic(options, node, clues)
    applied = clues.earlier.params.get("dataplane")
    last = Setting(NFTABLES if applied == NFTABLES else IPTABLES, "last-applied configuration") if applied else None
    default = _automatic(options, node, clues) if mode or clues.knows_version or is_running else None
    if names.TABLE not in node.table_names() and not any(
            setting and setting.value == NFTABLES for setting in (fixed, last, default)):
        return
    present = {IPTABLES: in_iptables(context, clues.absent), NFTABLES: in_nftables(node, clues.absent)}
    of_felix = _only(name for name, presence in present.items() if presence.of_felix) or _fitting_pods(present, node)
    if is_running:
        # The setting that has moved Felix may not be in the input.
        yield of_felix or (default if clues.knows_version else None)
        yield Setting(NFTABLES, _RULES) if names.TABLE in node.table_names() else None
    if fixed and (of_felix is None or of_felix.value == fixed.value):
        yield fixed
    yield _only(name for name, presence in present.items() if presence.of_module)
    yield from (last, of_felix, _only(name for name, presence in present.items() if presence.of_calico), default)


def _only(dataplanes: Iterable[str]) -> Setting | None:
    """Return the dataplane that has some kind of rules, unless both or none have them."""
    candidates = list(dataplanes)
    return Setting(candidates[0], _RULES) if len(candidates) == 1 else None


def _fitting_pods(present: Mapping[str, Presence], node: NodeState) -> Setting | None:
    """Return the dataplane whose chains fit the present pods better. Up to 3.31, Felix leaves its old rules behind."""
    interfaces = {*node.interfaces(), *node.link_addresses()} if any(
        presence.interfaces for presence in present.values()) else set()
    fit = {name: len(presence.interfaces & interfaces) - len(presence.interfaces - interfaces)
           for name, presence in present.items() if presence.of_calico}
    return _only(name for name in fit if interfaces and fit[name] == max(fit.values()))


def _automatic(options: CalicoOptions, node: NodeState, clues: Clues) -> Setting:
    """Return what Felix selects if NFTablesMode is neither Enabled nor Disabled."""
    if not options.version.follows_kube_proxy:
        return Setting(IPTABLES, "default")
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
