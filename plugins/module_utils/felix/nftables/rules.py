# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders Felix's rules for nftables. ``nft`` lists some matches in another spelling than Felix writes."""

from __future__ import annotations

import re
import socket
from collections.abc import Sequence

from ...messages import short_repr
from ...netfilter.model import HEAD, LAST
from ...netfilter.nftables.model import NFT_FAMILIES
from ...netfilter.rules.addresses import BITS
from .. import names
from ..rule import (
    Action,
    Address,
    Call,
    Dnat,
    EndChain,
    InSet,
    Interface,
    Marked,
    Match,
    Ports,
    Protocol,
    Rule,
    SetMark,
    Snat,
)
from ..shared_chains import METADATA_SERVER
from ..syntax import Syntax

_comment = re.compile(r' comment "(?:cali:([A-Za-z0-9_-]+); ?)?([^"]*)"\Z').search
_called_chain = re.compile(r"(?:^| )(?:jump|goto) (\S+)\Z").search
#: Between quotes, none of these characters has a meaning for nft.
_is_quotable = re.compile(r"[A-Za-z0-9:._+-]*").fullmatch
_MARK_BITS = 0xFFFFFFFF
#: Patterns in listed rules, and what Felix writes instead.
_FELIX_SPELLINGS = (('"', ""), (r"\b0x0+\b", "0"), (r"\b0x0+", "0x"), (r"set meta mark \|", "set mark or"),
                    ("set meta mark", "set mark"))


class NftablesSyntax(Syntax):
    """The texts of ``nft``. A listed rule has ``counter`` without numbers, and ``nft -f`` reads it."""

    def chain_name(self, chain: str) -> str:
        return names.nft_chain(self.table, chain)

    def felix_text(self, rule: Rule) -> str:
        return " ".join([*map(self._written_match, rule.matches), "counter", self._action(rule.action, listed=False)])

    def listed_text(self, rule: Rule, rule_id: str = "") -> str:
        words = [*map(self._listed_match, rule.matches), "counter", self._action(rule.action, listed=True)]
        return _with_comment(" ".join(filter(None, words)), rule_id, rule.comment)

    def hashed_text(self, seed: str, felix_text: str) -> str:
        return felix_text

    def guess_felix_text(self, listed: str) -> str:
        text = _split(listed)[0]
        for pattern, written in _FELIX_SPELLINGS:
            text = re.sub(pattern, written, text)
        return text

    def split_id(self, listed: str) -> tuple[str, str]:
        text, rule_id, remark = _split(listed)
        return _with_comment(text, "", remark), rule_id

    def join_id(self, listed: str, rule_id: str) -> str:
        text, _old_id, remark = _split(listed)
        return _with_comment(text, rule_id, remark)

    def is_like(self, listed: str, signature: Rule) -> bool:
        text = _split(listed)[0]
        if isinstance(signature.action, Call):
            called = _called_chain(text)
            return called is not None and called[1] == self.chain_name(signature.action.chain)
        # The rule of the eBPF dataplane is never ours in nftables.
        return isinstance(signature.action, Dnat) and " dnat to " in text and (
            f"tcp dport 80 ip daddr {METADATA_SERVER.partition('/')[0]} " in text)

    def jump_position(self, chain: str) -> str:
        # Felix has its own base chains here, and ignores chainInsertMode.
        return LAST if chain == names.POSTROUTING else HEAD

    def _written_match(self, match: Match) -> str:
        if isinstance(match, Address):
            return f"{self._address(match.side)} {match.text}"
        if isinstance(match, InSet):
            return f"{self._address(match.side)} {'!= ' if match.negated else ''}@{match.name}"
        if isinstance(match, Interface):
            return f"{match.direction[0]}ifname {_interface(match)}"
        if isinstance(match, Protocol):
            ports = f" {match.name} dport {{ {_port_list(match.ports)} }}" if match.ports else ""
            return f"meta l4proto {match.name}{ports}"
        if isinstance(match, Marked):
            return f"meta mark & {match.mark.mask:#x} == {match.mark.value:#x}"
        return "ct state related,established"

    def _listed_match(self, match: Match) -> str:
        """Return an empty text for a match of all packets."""
        if isinstance(match, Address):
            network = match.cidr.removesuffix(f"/{BITS[self.family]}")
            return f"{self._address(match.side)} {listed_address(network)}"
        if isinstance(match, Interface):
            return f'{match.direction[0]}ifname "{_interface(match)}"' if match.name else ""
        if isinstance(match, Protocol) and match.ports:
            ranges = _merged(match.ports)
            ports = _port_list(ranges)
            return f"{match.name} dport {ports}" if len(ranges) == 1 else f"{match.name} dport {{ {ports} }}"
        if isinstance(match, Marked):
            return f"meta mark & {match.mark.mask:#010x} == {match.mark.value:#010x}"
        if isinstance(match, (InSet, Protocol)):
            return self._written_match(match)
        return "ct state established,related"

    def _address(self, side: str) -> str:
        return f"{NFT_FAMILIES[self.family]} {side[0]}addr"

    def _action(self, action: Action, listed: bool) -> str:
        if isinstance(action, Call):
            return f"{'jump' if action.returns else 'goto'} {self.chain_name(action.chain)}"
        if isinstance(action, EndChain):
            return action.name
        if isinstance(action, Dnat):
            return f"dnat to {listed_address(action.target) if listed else action.target}"
        if isinstance(action, SetMark):
            value, kept = action.mark.value, action.mark.mask ^ _MARK_BITS
            return (f"meta mark set meta mark & {kept | value:#010x} | {value:#010x}" if listed
                    else f"meta mark set mark & {kept:#x} ^ {value:#x}")
        return self._snat(action, listed) + (" fully-random" if action.random_fully else "")

    def _snat(self, action: Snat, listed: bool) -> str:
        if action.ports is None:
            address = listed_address(action.address) if listed else action.address
            return f"snat to {address}" if address else "masquerade"
        ports = _port_list([action.ports]) if listed else f"{action.ports[0]}-{action.ports[1]}"
        if action.address:
            return f"snat to {action.address}:{ports}"
        return f"masquerade to {':' if listed or self.options.version.masquerade_colon else ''}{ports}"


def listed_address(text: str) -> str:
    """Return a canonical address or network as nft lists it, which differs only for ``::1.2.3.4`` and the like."""
    if not text.startswith("::"):
        return text
    address, slash, length = text.partition("/")
    return socket.inet_ntop(socket.AF_INET6, socket.inet_pton(socket.AF_INET6, address)) + slash + length


def _split(listed: str) -> tuple[str, str, str]:
    """Return a rule without its comment, its id, and the rest of the comment."""
    comment = _comment(listed)
    return (listed[:comment.start()], comment[1] or "", comment[2]) if comment else (listed, "", "")


def _with_comment(text: str, rule_id: str, remark: str) -> str:
    comment = f"cali:{rule_id}; {remark}".rstrip(" ") if rule_id else remark
    return f'{text} comment "{comment}"' if comment else text


def _interface(match: Interface) -> str:
    if not _is_quotable(match.name):
        raise ValueError(f"{short_repr(match.name)} is not an interface name")
    return f"{match.name}*" if match.is_prefix else match.name


def _port_list(ranges: Sequence[Ports]) -> str:
    return ", ".join(str(low) if low == high else f"{low}-{high}" for low, high in ranges)


def _merged(ranges: Sequence[Ports]) -> list[Ports]:
    """Return ports as nft lists them: sorted, and with adjacent ones merged if there is any range."""
    reach = 1 if any(low != high for low, high in ranges) else 0
    merged: list[Ports] = []
    for low, high in sorted(ranges):
        if merged and low <= merged[-1][1] + reach:
            merged[-1] = merged[-1][0], max(high, merged[-1][1])
        else:
            merged.append((low, high))
    return merged
