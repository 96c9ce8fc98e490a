# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the harms of a plan of ``ingress_filter``, and what its result tells the summary."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, cast

from ..agent.last_rules import last_params
from ..harms.harm import Harm, HarmKind, add_harms
from ..ingress.edits import IngressEdit
from ..ingress.entries import read_entries, rules_in_family
from ..netfilter.errors import NetfilterError
from ..netfilter.model import FAMILIES
from ..netfilter.nftables.own_table import INGRESS_MODULE
from ..netfilter.rules.addresses import family_of, parse_address
from ..node_state.state import NodeState
from ..reconcile.context import RunContext
from ..reconcile.dataplane import RunPlan
from ..reconcile.own_table.dataplane import OwnTablePlan
from ..reconcile.result import INGRESS_EDITS, JOINING_NODES
from ..trace.compare.admission import port_key
from ..trace.model.ranges import contains
from ..trace.model.values import address_number, protocol_number
from .lockout import ssh_session


def ingress_lockouts(edit: IngressEdit, node: NodeState, connection: Mapping[str, Any] | None) -> list[Harm]:
    """Return the harm if an edit locks Ansible out. It has no subject, so no name accepts it."""
    reason = _of_session(edit, node, connection) if node.is_live else ""
    return [Harm(HarmKind.LOCKOUT, "", reason)] if reason else []


def reviewed_fields(plan: RunPlan, context: RunContext) -> dict[str, Any]:
    """Return the fields that the result of a check has about the edits."""
    edit = edit_of(plan, context)
    harms, texts = [*edit.openings(), *edit.losses()], defaultdict(list)
    for harm in harms:
        texts[harm.subject].append(harm.text)
    fields = {INGRESS_EDITS: [{**one._asdict(), "harms": texts[one.entry]} for one in edit.edits()],
              JOINING_NODES: edit.joining_nodes()}
    add_harms(fields, harms)
    return fields


def edit_of(plan: RunPlan, context: RunContext) -> IngressEdit:
    """Return what a plan does to the entries of the kernel and to those of the last run."""
    last = {}
    with suppress(NetfilterError, ValueError):
        params = last_params(INGRESS_MODULE, context.options.state_dir) if context.node.is_live else {}
        if params.get("entries") is not None:
            entries = read_entries(params["entries"], [])
            last = {family: rules_in_family(entries, family) for family in params.get("families") or FAMILIES}
    return IngressEdit(context.node, cast(OwnTablePlan, plan).tables, last)


def _of_session(edit: IngressEdit, node: NodeState, connection: Mapping[str, Any] | None) -> str:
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


def _of_tracked_clients(edit: IngressEdit, key: int) -> str:
    """Without a session to read, Ansible is one of the clients of its port. Some of them are only a loss."""
    if not any(contains(gate.ports, key) for own in edit.families for gate in own.after.gates):
        return ""
    entries = {own.host.address_text(client): own.newly_kept_out(own.before, client, address, key)
               for own in edit.families for client, address, its_key in own.tracked_clients()
               if its_key == key and contains(own.host.local, address) and not contains(own.after.inside, client)}
    if not entries or not all(entries.values()):
        return ""
    client = min(entries)
    return f"the ingress entry {entries[client]} would lock out Ansible, which connects from {client}"
