# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds out whether a plan of ``ingress_filter`` locks Ansible out. ``way_review.py`` finds its other harms."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, cast

from ..agent.last_rules import last_params
from ..harms.harm import Harm, HarmKind
from ..ingress.entries import IngressEntry, read_entries, rules_in_family
from ..ingress.filter_change import FilterChange
from ..netfilter.errors import NetfilterError
from ..netfilter.model import FAMILIES
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..netfilter.rules.addresses import family_of, parse_address
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.dataplane import RunPlan
from ..reconcile.own_table.dataplane import OwnTablePlan
from ..trace.compare.admission import port_key
from ..trace.model.ranges import contains
from ..trace.model.values import address_number, protocol_number
from .lockout import ssh_session


def ingress_lockouts(edit: FilterChange, node: NodeState, connection: Mapping[str, Any] | None) -> list[Harm]:
    """Return the harm if an edit locks Ansible out. It has no subject, so no name accepts it."""
    reason = _of_session(edit, node, connection) if node.is_live else ""
    return [Harm(HarmKind.LOCKOUT, "", reason)] if reason else []


def last_entries(context: RunContext) -> tuple[list[IngressEntry] | None, Sequence[str]]:
    """Return the entries of the last run, or None if they are unknown, and its families."""
    with suppress(NetfilterError, ValueError):
        params = last_params(INGRESS_MODULE, context.options.state_dir) if context.node.is_live else {}
        if params.get("entries") is not None:
            return read_entries(params["entries"], []), params.get("families") or FAMILIES
    return None, ()


def has_other_entries(plan: RunPlan, context: RunContext) -> bool:
    """Return whether the list differs from that of the last run. After a flush, the rules need not show that."""
    last, made_of = last_entries(context)[0], cast(OwnTablePlan, plan).made_of
    return last is not None and last != list(made_of.entries if made_of else ())


def change_of(plan: RunPlan, context: RunContext) -> FilterChange:
    """Return what a plan does to the entries of the kernel and to those of the last run."""
    entries, families = last_entries(context)
    return FilterChange(context.node, cast(OwnTablePlan, plan).tables,
                        {family: rules_in_family(entries or (), family) for family in families})


def _of_session(edit: FilterChange, node: NodeState, connection: Mapping[str, Any] | None) -> str:
    """Return why the connection on which this module has come could not be opened again; usually an empty text."""
    session, tcp = ssh_session(), protocol_number("tcp")
    if session is None or parse_address(session.server).text not in node.addresses():
        return _of_tracked_clients(edit, port_key(tcp, int(connection["port"]))) if connection else ""
    client, address = (parse_address(text).text for text in (session.client, session.used[0]))
    for own in (own for own in edit.families if own.host.family == family_of(client)):
        if entry := own.newly_kept_out(own.before, address_number(client), address_number(address),
                                       port_key(tcp, session.used[1])):
            return f"the ingress entry {entry} would lock out Ansible, which connects from {client}"
    return ""


def _of_tracked_clients(edit: FilterChange, key: int) -> str:
    """Without a session to read, Ansible is one of the clients of its port. Some of them are only a loss."""
    if not any(contains(gate.ports, key) for own in edit.families for gate in own.after.gates):
        return ""
    entries = {own.host.address_text(client): own.newly_kept_out(own.before, client, address, key)
               for own in edit.families for client, address, its_key in own.connected_clients()
               if its_key == key and contains(own.host.local, address) and not contains(own.after.inside, client)}
    if not entries or not all(entries.values()):
        return ""
    client = min(entries)
    return f"the ingress entry {entries[client]} would lock out Ansible, which connects from {client}"
