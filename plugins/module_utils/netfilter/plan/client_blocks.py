# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds foreign rules that block certain clients, and that our jumps bypass.

A missing jump is inserted at the top, as kube-proxy does. So a block that works today ends with the next restore.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ...messages import short_repr
from ..model import DesiredState, Tables
from ..rules.text import target_of, without_comment
from .foreign_rules import is_chain_of_program

_FORWARD, _NODE_PORTS = "KUBE-FORWARD", "KUBE-NODEPORTS"
_CLIENTS = re.compile(r"(?<!\S)(?:! )?(?:-s \S+|(?:-m \S+ (?:! )?)?(?:--match-set \S+ src\S*"
                      r"|--(?:src-range|mac-source|ctorigsrc|src-cc|source-country) \S+)) ")
_INTERFACE = re.compile(r"(?<!\S)-i ")
_STATES = re.compile(r"(! )?--(?:ct)?state (\S+)")
_PROTOCOL = re.compile(r"(?<!! )(?<!\S)-p (\S+)")
_PORTS = re.compile(r"(! )?--dports? ([\d:,]+)")

_Chains = Mapping[str, Sequence[str]]


class BypassWarning(str):
    """A warning of this file. A verdict replaces it if the run begins the bypass."""


class ClientBlock(NamedTuple):
    """A DROP or REJECT for certain clients."""

    chain: str
    rule: str
    #: The rules that lead to it from a built-in chain, and the rule itself, without comments.
    path: tuple[str, ...]
    #: False if only an interface selects the clients, or if it ends the list of what they may reach.
    is_by_address: bool

    def covers(self, port_rule: str) -> bool:
        """Return whether it applies to the protocol and port of one of our rules."""
        protocol, port = _PROTOCOL.search(port_rule), _PORTS.search(port_rule)
        conditions = " ".join(self.path)
        if not protocol or not port or set(_PROTOCOL.findall(conditions)) - {protocol[1]}:
            return False
        return all(_has_port(ports, int(port[2])) != bool(negation) for negation, ports in _PORTS.findall(conditions))


def bypass_warnings(current: Tables, desired: DesiredState) -> Iterator[str]:
    """Yield one warning for each way in which the desired rules let blocked clients in."""
    if "filter" not in current or not _desired_rules(desired, "filter", _FORWARD):
        return
    chains = current["filter"].chains
    if blocks := list(_blocks(chains, "FORWARD", (), set())):
        yield _warning(desired.family, blocks, f"{_FORWARD} accepts their connections to Services first, "
                       + _when(chains["FORWARD"], _FORWARD, blocks))
    of_input = list(_blocks(chains, "INPUT", (), set()))
    health_checks, node_ports = (_desired_rules(desired, table, _NODE_PORTS) for table in ("filter", "nat"))
    if blocks := [block for block in of_input if any(map(block.covers, health_checks))]:
        yield _warning(desired.family, blocks, f"{_NODE_PORTS} accepts their connections to health check node ports "
                       f"first, {_when(chains['INPUT'], _NODE_PORTS, blocks)}")
    # A rule without ports protects the node's own programs, and still does so.
    with_ports = [block for block in of_input if any(map(_PORTS.search, block.path))]
    if blocks := [block for block in with_ports if any(map(block.covers, node_ports))]:
        yield _warning(desired.family, blocks, "connections to node ports are forwarded to pods, and bypass INPUT")


def address_blocks(chains: _Chains) -> Iterator[ClientBlock]:
    """Yield the rules of a table filter that stop clients for their address."""
    return (block for chain in ("FORWARD", "INPUT") for block in _blocks(chains, chain, (), set())
            if block.is_by_address)


def _desired_rules(desired: DesiredState, table: str, chain: str) -> Sequence[str]:
    chains = desired.tables[table].chains if table in desired.tables else {}
    return chains[chain].rules if chain in chains else ()


def _warning(family: str, blocks: Sequence[ClientBlock], reason: str) -> str:
    more = f" (and {len(blocks) - 1} more)" if len(blocks) > 1 else ""
    return BypassWarning(
        f"{family} filter: chain {blocks[0].chain}: the rule {short_repr(blocks[0].rule)}{more} blocks certain "
        f"clients, but {reason}. To keep them out, drop them in chain PREROUTING of table raw")


def _when(rules: Sequence[str], target: str, blocks: Sequence[ClientBlock]) -> str:
    """Return from when on our jump to ``target`` stands above a block. ``rules``: those of the built-in chain."""
    position = next((index for index, rule in enumerate(rules) if target_of(rule) == target), 0)
    above = set(map(without_comment, rules[:position]))
    if all(block.path[0] in above for block in blocks):
        return "once a reboot or a reload of the firewall has put our jump at the top"
    return "now and after each reboot or reload of the firewall"


def _blocks(chains: _Chains, chain: str, path: tuple[str, ...], seen: set[object]) -> Iterator[ClientBlock]:
    """Yield the blocks in a chain, and in the user's chains that it leads to."""
    conditions = " ".join(path)
    is_selected = bool(_CLIENTS.search(conditions))
    visit = (chain, is_selected, frozenset(_PROTOCOL.findall(conditions) + _PORTS.findall(conditions)))
    if visit in seen:
        return
    seen.add(visit)
    #: The other conditions of rules that let certain clients pass. A later DROP with these blocks all other clients.
    exceptions = set()
    has_accepted = False
    for rule in filter(_sees_new_connections, chains.get(chain, ())):
        text, target = without_comment(rule), target_of(rule)
        others, client_matches = _CLIENTS.subn("", text.partition("-j ")[0])
        if target in ("DROP", "REJECT"):
            names_clients = bool(client_matches) or others in exceptions
            if is_selected or names_clients or _INTERFACE.search(others):
                is_last_rule = has_accepted and not others
                yield ClientBlock(chain, rule, (*path, text), names_clients or (is_selected and not is_last_rule))
        elif target in chains and not is_chain_of_program(target):
            yield from _blocks(chains, target, (*path, text), seen)
        elif client_matches and _is_exception(target, others):
            exceptions.add(others)
        has_accepted |= target == "ACCEPT"


def _is_exception(target: str, other_conditions: str) -> bool:
    # A DROP without conditions after some ACCEPTs is the general last rule of a firewall.
    return target == "RETURN" or (target == "ACCEPT" and bool(other_conditions))


def _sees_new_connections(rule: str) -> bool:
    """Return whether a rule can match the first packet of a connection to a Service."""
    text = without_comment(rule)
    if set(_PROTOCOL.findall(text)) - {"tcp", "udp", "sctp"}:
        return False
    return all({"NEW", "DNAT"}.isdisjoint(states.split(",")) == bool(negation)
               for negation, states in _STATES.findall(text))


def _has_port(ports: str, port: int) -> bool:
    """Return whether a list such as ``22,30000:32767`` has a port."""
    ranges = (part.split(":") for part in ports.split(","))
    return any(int(ends[0] or 0) <= port <= int(ends[-1] or port) for ends in ranges)
