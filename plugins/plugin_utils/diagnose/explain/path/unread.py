# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the tables and files of a node that were not read. They decide nothing: neither a Yes nor a No."""

from __future__ import annotations

from .....module_utils.diagnosis.cause import Cause
from .....module_utils.diagnosis.check import Hop
from .....module_utils.diagnosis.clients import OTHER_NODES
from .....module_utils.diagnosis.intent import NO_ENDPOINTS, NO_LOCAL_ENDPOINTS
from .....module_utils.diagnosis.pod_network.evidence import open_cause
from .....module_utils.diagnosis.policies.denial import NETWORK_POLICY, denial_of
from .....module_utils.diagnosis.view import NodeView
from .....module_utils.messages import first_names, one_line
from .....module_utils.netfilter.errors import BackendError, NetfilterError
from .....module_utils.netfilter.kernel.iptables import base_name
from .....module_utils.netfilter.rules.save_format import Dump
from .....module_utils.netfilter.saved.tools import legacy_advice
from .....module_utils.node_state.from_files import SavedState, unsaved_tables
from .....module_utils.node_state.parts.host import LEGACY_TABLES
from .....module_utils.node_state.parts.network import NETWORK
from .....module_utils.node_state.parts.nft_tables import NFT_TABLES, RULESET_FILE
from .....module_utils.node_state.state import NodeState

_SAVE = "Save it as root on the node, or use metal.nodenet.collect"


def unread_input(view: NodeView) -> Cause | None:
    """Return a cause that asks for all that a trace through the node lacks."""
    state = view.state
    if isinstance(state, SavedState):
        commands = [*_unsaved_rules(state, view.family), *state.lacking_network_commands(view.family)]
        if commands:
            return open_cause(f"the saved files lack the output of: {'; '.join(commands)}", _SAVE)
    if tables := _unreadable_tables(view):
        return open_cause(f"these tables could not be read: {first_names(tables, 3)}",
                          "Install iptables and a current nft on the node, or try a connection with nodenet_connect")
    if view.rules.routing is None:
        return open_cause(state.read(NETWORK).notes.get(view.family) or "the routes of the node are unknown")
    return None


def may_decide(view: NodeView, hop: Hop, verdict: Cause) -> bool:
    """Return whether what was not read could prevent a failure, or give it another cause."""
    if verdict.code == NETWORK_POLICY and denial_of(view, hop.exchange).is_guess:
        # Without routes, a trace also enters the chains of other pods.
        return True
    if verdict.code in (NO_ENDPOINTS, NO_LOCAL_ENDPOINTS) and verdict.step:
        return False
    is_untranslated = not hop.exchange.request.branch.original and hop.intent.client_kind != OTHER_NODES
    if verdict.step and not (is_untranslated and hop.intent.port):
        # No other table can undo a drop.
        return False
    if isinstance(view.state, SavedState) and not view.has_own_rules and _unsaved_rules(view.state, view.family):
        return True
    return bool(_unreadable_tables(view))


def _unsaved_rules(state: SavedState, family: str) -> list[str]:
    """Return the commands whose output is needed."""
    dumps, commands = _dumps(state, family), []
    # The file is empty on a node without rules in iptables.
    if unsaved_tables(state, family) or not (dumps or state.has_file(f"{base_name(family)}-save")):
        commands.append(f"{base_name(family)}-save")
    elif len(dumps) == 1 and legacy_advice(dumps[0], family):
        commands.append(f"{base_name(family)}-legacy-save")
    if not state.has(NFT_TABLES) or state.has_only_some_nft_tables():
        commands.append(RULESET_FILE.command)
    return list(dict.fromkeys([*commands, *state.damaged_files(base_name(family))]))


def _unreadable_tables(view: NodeView) -> list[str]:
    tables = []
    for kind, name in view.state.native_tables(view.family):
        try:
            view.state.table(kind, name)
        except NetfilterError:
            tables.append(f"{kind} {one_line(name)}")
    if not _dumps(view.state, view.family):
        tables += [f"{name} (legacy)" for name in view.state.read(LEGACY_TABLES).get(view.family, ())]
    return tables


def _dumps(state: NodeState, family: str) -> list[Dump]:
    try:
        return list(state.dumps(family).values())
    except BackendError:
        return []
