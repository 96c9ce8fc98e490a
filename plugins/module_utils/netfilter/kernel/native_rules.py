# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read chains of the nft backend over netlink, if ``iptables`` cannot show them because ``nft`` has added a rule.

Only simple jumps, such as those of kube-proxy and Felix, get their real text. Every other rule gets a placeholder, so
that a plan knows its position and the chain that it leads to. ``iptables-restore`` rejects a placeholder.
"""

from __future__ import annotations

import errno
import socket
import struct
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.errors import NetfilterError, SaveFormatError
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.netlink import (
    NETLINK_NETFILTER,
    Netlink,
    attribute,
    attributes,
)
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.text import quote

#: Prefixes of the chains of Kubernetes and Calico.
CHAIN_PREFIXES = ("KUBE-", "cali-")

_PLACEHOLDER = "-m nft --handle "
#: The target of a placeholder whose effect is unknown.
_UNKNOWN_TARGET = "NFT"
_BUILT_IN = ("PREROUTING", "INPUT", "FORWARD", "OUTPUT", "POSTROUTING")

# Constants of linux/netfilter/nf_tables.h.
_GET_CHAIN, _GET_RULE, _DELETE_RULE = 0xA04, 0xA07, 0xA08
_HEADER_BYTES = 4
_TABLE = 1
_CHAIN_NAME, _CHAIN_POLICY = 3, 5
_RULE_CHAIN, _RULE_HANDLE, _RULE_EXPRESSIONS, _RULE_USER_DATA = 2, 3, 4, 7
_EXPRESSION_NAME, _EXPRESSION_DATA = 1, 2
_MATCH_NAME, _MATCH_INFO = 1, 3
_IMMEDIATE_DATA, _DATA_VERDICT, _VERDICT_CODE, _VERDICT_CHAIN = 2, 2, 1, 2
_JUMP = struct.pack("!i", -3)

# In struct xt_conntrack_mtinfo3: the fields that are compared, those that are inverted, and the states.
_CONNTRACK_FLAGS = slice(146, 152)
_ONLY_STATE_NEW = struct.pack("=HHH", 1, 0, 8)


class RuleHandle(NamedTuple):
    """Identifies a rule as long as its table exists."""

    table: str
    chain: str
    number: int


def has_placeholder(rules: Iterable[str]) -> bool:
    """Return True if the text of one of the rules is unknown."""
    return any(rule.startswith(_PLACEHOLDER) for rule in rules)


def chain_policies(family: str, table: str) -> dict[str, str]:
    """Return the chains of a table with their policies, ``-`` for none. Raises ``SaveFormatError``."""
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            chains = [_fields(message) for message in link.dump(_GET_CHAIN, _header(family))]
    except OSError as error:
        raise SaveFormatError(f"{family}: the chains of table {table} cannot be read: {error}") from None
    return {_text(chain[_CHAIN_NAME]): _policy(chain) for chain in chains if _text(chain[_TABLE]) == table}


def rules_by_handle(family: str, table: str, chain: str) -> dict[RuleHandle, str] | None:
    """Return the jumps and placeholders of a chain, None if it does not exist. Raises ``SaveFormatError``."""
    request = _header(family) + _name(_TABLE, table)
    try:
        with Netlink(NETLINK_NETFILTER) as link:
            link.request(_GET_CHAIN, request + _name(_CHAIN_NAME, chain))
            messages = link.dump(_GET_RULE, request + _name(_RULE_CHAIN, chain))
    except OSError as error:
        if error.errno == errno.ENOENT:
            return None
        raise SaveFormatError(f"{family}: chain {chain} of table {table} cannot be read: {error}") from None
    rules = {RuleHandle(table, chain, int.from_bytes(rule[_RULE_HANDLE], "big")): rule
             for rule in map(_fields, messages)}
    return {handle: _rule_text(rule, handle) for handle, rule in rules.items()}


def delete_rules(family: str, handles: Sequence[RuleHandle]) -> None:
    """Delete rules. Raises ``NetfilterError``."""
    for table, chain, number in handles:
        try:
            with Netlink(NETLINK_NETFILTER) as link:
                link.transaction(_DELETE_RULE, _header(family) + _name(_TABLE, table) + _name(_RULE_CHAIN, chain)
                                 + attribute(_RULE_HANDLE, number.to_bytes(8, "big")))
        except OSError as error:
            if error.errno != errno.ENOENT:
                raise NetfilterError(f"{family} table {table}: a jump in chain {chain} cannot be deleted: "
                                     f"{error}") from None


def _rule_text(rule: dict[int, bytes], handle: RuleHandle) -> str:
    matches: list[str] = []
    target, is_simple = "", _RULE_USER_DATA not in rule
    for _kind, element in attributes(rule.get(_RULE_EXPRESSIONS, b"")):
        expression = dict(attributes(element))
        name, data = _text(expression[_EXPRESSION_NAME]), dict(attributes(expression.get(_EXPRESSION_DATA, b"")))
        if name == "match":
            matches.append(_match_text(_text(data[_MATCH_NAME]), data[_MATCH_INFO]))
        elif name == "immediate":
            verdict = dict(attributes(dict(attributes(data[_IMMEDIATE_DATA])).get(_DATA_VERDICT, b"")))
            target = _text(verdict.get(_VERDICT_CHAIN, b""))
            is_simple = is_simple and verdict.get(_VERDICT_CODE) == _JUMP
        elif name != "counter":
            is_simple = False
    if is_simple and target and all(matches):
        return " ".join([*matches, "-j", target])
    # A plan would take a rule that leads from a built-in chain to one of ours for a stale jump, and delete it.
    if not target or (handle.chain in _BUILT_IN and target.startswith(CHAIN_PREFIXES)):
        target = _UNKNOWN_TARGET
    return f"{_PLACEHOLDER}{handle.number} -j {target}"


def _match_text(name: str, info: bytes) -> str:
    """Return the text of a match that jumps use; empty for all others."""
    if name == "comment" and _text(info).isprintable():
        return f"-m comment --comment {quote(_text(info))}"
    if name == "conntrack" and info[_CONNTRACK_FLAGS] == _ONLY_STATE_NEW:
        return "-m conntrack --ctstate NEW"
    return ""


def _policy(chain: dict[int, bytes]) -> str:
    if _CHAIN_POLICY not in chain or _text(chain[_CHAIN_NAME]) not in _BUILT_IN:
        return "-"
    return "ACCEPT" if any(chain[_CHAIN_POLICY]) else "DROP"


def _header(family: str) -> bytes:
    return struct.pack("=BBH", socket.AF_INET if family == IPV4 else socket.AF_INET6, 0, 0)


def _name(kind: int, name: str) -> bytes:
    return attribute(kind, name.encode("utf-8", "surrogateescape") + b"\0")


def _fields(message: bytes) -> dict[int, bytes]:
    return dict(attributes(message, _HEADER_BYTES))


def _text(value: bytes) -> str:
    return value.partition(b"\0")[0].decode("utf-8", "surrogateescape")
