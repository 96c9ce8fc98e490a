# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Spell values like ``nft list table``, so that equal rules have equal texts."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Iterable, Sequence
from functools import lru_cache
from ipaddress import ip_address, ip_network, summarize_address_range
from typing import Any

_COMMENT = re.compile(r' ?comment "[^"]*"')
_ADDRESSES = re.compile(r"(?<=(?:saddr|daddr) )(!= )?\{ ([0-9a-f.:/, -]+) \}")
#: Texts of other nft versions for the same rule.
_SPELLINGS = (("addr . port to ", "to "), (" with icmp port-unreachable", ""), (" with icmpv6 port-unreachable", ""))

#: A match for the index of an interface. nft prints a name only while that interface exists, and otherwise a number.
_BY_INDEX = re.compile(r'iif(?= (?:!= )?")')
_COUNTED = re.compile(r"\bcounter packets \d+ bytes \d+")
_ONE_VALUE = re.compile(r"\{ ([\d-]+) \}")
_ONE_PORT = re.compile(r":(\d+)-\1(?= |$)", re.MULTILINE)
#: A comment that has more than Felix's rule id, without that id.
_REMARK = re.compile(r' comment "(?:cali:[\w-]{16}; |(?!cali:[\w-]{16};"))([^"]*)"')
#: The ends of the ranges with the last address of a family.
_LAST_ADDRESSES = ("-255.255.255.255", "-" + ":".join(8 * ["ffff"]))
_UNITS = (("d", 86400), ("h", 3600), ("m", 60), ("s", 1))
#: The number of parsed addresses to keep. Each new pod has the rules with those of all other pods spelled again.
_REMEMBERED = 2048


def without_comment(text: str) -> str:
    """Return a rule or an element without its comment."""
    return _COMMENT.sub("", text)


def with_zero_counters(text: str) -> str:
    """Return rules or elements as they were before their first packet."""
    return _COUNTED.sub("counter packets 0 bytes 0", text)


def without_counts(rules: Sequence[str]) -> list[str]:
    """Return rules with ``counter`` in place of ``counter packets N bytes N``."""
    # One search in all rules is faster than a search in each.
    return _COUNTED.sub("counter", "\n".join(rules)).split("\n") if rules else []


def same_rule(one: str, other: str, with_comment: bool = False) -> bool:
    """Return whether two texts are spellings of one rule that matches single ports and protocols.

    ``with_comment``: the comments must be equal too, apart from Felix's rule ids.
    """
    if one == other:
        return True
    if with_comment and _REMARK.findall(one) != _REMARK.findall(other):
        return False
    return _with_plain_values(normalize(one)) == _with_plain_values(normalize(other))


def meaning_with_comment(rule: str) -> tuple[str, ...]:
    """Return a value that is equal for all spellings of a rule with its comment."""
    return _with_plain_values(normalize(rule)), *_COMMENT.findall(rule)


def plain_rules(rules: Sequence[str]) -> list[str]:
    """Return texts that are equal for all rules that :func:`same_rule` takes to be the same."""
    # One search in all rules is faster than a search in each.
    return _with_plain_values(normalize("\n".join(rules))).split("\n") if rules else []


def _with_plain_values(rule: str) -> str:
    """Old versions of nft keep the braces around one value. Without /etc/protocols, all print protocols as numbers."""
    rule = _ONE_PORT.sub(r":\1", rule)
    return _ONE_VALUE.sub(r"\1", rule).replace("l4proto 6 ", "l4proto tcp ").replace("l4proto 17 ", "l4proto udp ")


def same_rules(one: Sequence[str], other: Sequence[str]) -> bool:
    """Return whether two chains have the same rules, whatever version of nft has printed them."""
    if len(one) != len(other):
        return False
    return all(first == second or normalize(first) == normalize(second) for first, second in zip(one, other))


def normalize(rule: str) -> str:
    """Return a text that is equal for all spellings of a rule. It has no comment and no numbers of packets."""
    for text, short in _SPELLINGS:
        rule = rule.replace(text, short)
    rule = _BY_INDEX.sub("iifname", _COUNTED.sub("counter", rule))
    return _ADDRESSES.sub(lambda found: f"{found[1] or ''}{address_set(found[2].split(', ')).strip('{ }')}",
                          without_comment(rule))


def duration(seconds: int) -> str:
    """Return a duration such as ``1h30m``."""
    parts = []
    for unit, length in _UNITS:
        count, seconds = divmod(seconds, length)
        if count:
            parts.append(f"{count}{unit}")
    return "".join(parts)


def address_set(texts: Iterable[str]) -> str:
    """Return the match for a list of addresses, networks and ranges: sorted, and adjacent ones merged."""
    texts = list(texts)
    bits = 128 if ":" in texts[0] else 32
    spelled = ", ".join(_spell_range(first, last, bits) for first, last in _merged(texts))
    return f"{{ {spelled} }}" if len(texts) > 1 else spelled


def with_last_network(elements: str) -> str:
    """Return the elements of a set as newer versions list them.

    nft 0.9 lists a network that ends at the last address as a range, such as ``240.0.0.0-255.255.255.255``.
    """
    for last in _LAST_ADDRESSES:
        if last in elements:
            # A comment is no element.
            return re.sub(rf'"[^"]*"|([0-9a-f.:]+{re.escape(last)})',
                          lambda match: address_set([match[1]]) if match[1] else match[0], elements)
    return elements


def _merged(texts: Iterable[str]) -> list[list[int]]:
    merged: list[list[int]] = []
    for first, last in sorted(map(_range, texts)):
        if merged and first <= merged[-1][1] + 1:
            merged[-1][1] = max(merged[-1][1], last)
        else:
            merged.append([first, last])
    return merged


def has_address(texts: tuple[str, ...], address: str) -> bool:
    """Return whether some addresses, networks and ranges have an address of their family."""
    return bisect_right(_bounds(texts), _range(address)[0]) % 2 == 1


@lru_cache(_REMEMBERED)
def _bounds(texts: tuple[str, ...]) -> list[int]:
    return [bound for first, last in _merged(texts) for bound in (first, last + 1)]


def networks_in(texts: Iterable[str]) -> list[str]:
    """Return the addresses, networks and ranges of a match as networks."""
    return [network for text in texts for network in _networks(text)]


def networks_without(networks: Iterable[str], others: Iterable[str]) -> list[str]:
    """Return the parts of some networks that lie outside other networks or addresses, sorted as text."""
    rest = set(networks)
    for other in others:
        first, last = _range(other)
        for network in [text for text in rest if (":" in text) == (":" in other)]:
            start, end = _range(network)
            if start <= last and first <= end:
                rest.remove(network)
                if start < first or last < end:
                    whole: Any = ip_network(network)
                    rest.update(map(str, whole.address_exclude(ip_network(other))))
    return sorted(rest)


@lru_cache(_REMEMBERED)
def _networks(text: str) -> tuple[str, ...]:
    first, _dash, last = text.partition("-")
    return tuple(map(str, summarize_address_range(ip_address(first), ip_address(last)) if last else [ip_network(text)]))


@lru_cache(_REMEMBERED)
def _range(text: str) -> tuple[int, int]:
    first, _dash, last = text.partition("-")
    if last:
        return int(ip_address(first)), int(ip_address(last))
    network = ip_network(first)
    return int(network.network_address), int(network.broadcast_address)


@lru_cache(_REMEMBERED)
def _spell_range(first: int, last: int, bits: int) -> str:
    start = ip_address(first.to_bytes(bits // 8, "big"))
    size = last - first + 1
    if size == 1:
        return str(start)
    if size & (size - 1) == 0 and first % size == 0:
        return f"{start}/{bits - size.bit_length() + 1}"
    return f"{start}-{ip_address(last.to_bytes(bits // 8, 'big'))}"
