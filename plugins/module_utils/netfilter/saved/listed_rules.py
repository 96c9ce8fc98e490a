# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts a rule from the listing of ``nft`` to the syntax of iptables, if it is of a kind that kube-proxy writes."""

from __future__ import annotations

import re
from collections.abc import Callable

_Convert = Callable[[re.Match[str]], str]

#: Options that precede all matches, in the order of iptables-save.
_HEAD = ("-s", "-d", "-i", "-o", "-p")
_STATE = "(?:new|established|related|invalid)"
_HEX = "(0x[0-9a-f]+)"


def _not(match: re.Match[str], group: int) -> str:
    return "! " if match[group] else ""


def _address(match: re.Match[str]) -> str:
    length = match[4] or ("/128" if ":" in match[3] else "/32")
    return f"{_not(match, 2)}-{match[1]} {match[3]}{length}"


def _mark(match: re.Match[str]) -> str:
    return f"-m mark {_not(match, 2)}--mark {int(match[3], 16):#x}/{int(match[1], 16):#x}"


def _new_mark(match: re.Match[str]) -> str:
    bits = int(match[2], 16)
    return f"-j MARK --set-xmark {bits:#x}/{bits if match[1] in ('or', '|') else 0:#x}"


_SPELLINGS: tuple[tuple[str, _Convert], ...] = (
    (r"(?:meta l4proto|ip protocol) (tcp|udp|sctp)", lambda match: f"-p {match[1]}"),
    (r"ip6? ([sd])addr (!= )?([0-9a-f.:]+)(/\d+)?", _address),
    (r'([io])ifname (!= )?"(\w[\w.-]*\*?)"',
     lambda match: f"{_not(match, 2)}-{match[1]} {match[3].replace('*', '+')}"),
    (r"(tcp|udp|sctp) dport (\d+)", lambda match: f"-m {match[1]} --dport {match[2]}"),
    (rf"ct state ({_STATE}(?:,{_STATE})*)", lambda match: f"-m conntrack --ctstate {match[1].upper()}"),
    (r"fib ([sd])addr type local",
     lambda match: f"-m addrtype --{'src' if match[1] == 's' else 'dst'}-type LOCAL"),
    (rf"(?:meta )?mark (?:&|and) {_HEX} (?:(!=)|==) {_HEX}", _mark),
    (r"meta random & 2147483647 < (\d+)",
     lambda match: f"-m statistic --mode random --probability {int(match[1]) / 2 ** 31:.11f}"),
    (r'xt match "?nfacct"?|# (?:xt_nfacct|nfacct-name +\S+)', lambda _match: "-m nfacct --nfacct-name unknown"),
    (r'xt match "?comment"?|counter(?: packets \d+ bytes \d+)?|comment "[^"]*"$', lambda _match: ""),
    (r"accept|drop|return", lambda match: f"-j {match[0].strip().upper()}"),
    (r"jump ([^\s\"']+)", lambda match: f"-j {match[1]}"),
    (r"reject(?: with icmp(?:v6)? (?:type )?port-unreachable)?", lambda _match: "-j REJECT --reject-with PORT"),
    (r"masquerade( fully-random| random-fully)?",
     lambda match: f"-j MASQUERADE{' --random-fully' if match[1] else ''}"),
    (r"dnat to ([\d.]+:\d+|\[[0-9a-f:]+\]:\d+)", lambda match: f"-j DNAT --to-destination {match[1]}"),
    (rf"meta mark set (?:meta )?mark (or|xor|\||\^) {_HEX}", _new_mark),
)
_PARTS = [(re.compile(f"(?:{pattern})(?: |$)"), convert) for pattern, convert in _SPELLINGS]
#: nft shows only a part of the states in this rule of KUBE-FIREWALL.
_LOCALNET = re.compile(r"ip saddr != 127.0.0.0/8 ip daddr 127.0.0.0/8 ct status (?:! )?dnat counter .*drop")
_LOCALNET_RULE = "! -s 127.0.0.0/8 -d 127.0.0.0/8 -m conntrack ! --ctstate RELATED,ESTABLISHED,DNAT -j DROP"


def has_counter(rule: str) -> bool:
    """Return whether a rule counts packets, as each rule of iptables does."""
    return "counter" in rule.split(" ")


def iptables_rule(chain: str, rule: str, is_ipv6: bool) -> str | None:
    """Return a rule without its comment; None if it is not of a known kind."""
    if chain == "KUBE-FIREWALL" and _LOCALNET.fullmatch(rule):
        return _LOCALNET_RULE
    texts, position = [], 0
    while position < len(rule):
        for pattern, convert in _PARTS:
            if match := pattern.match(rule, position):
                texts.append(convert(match))
                position = match.end()
                break
        else:
            return None
    protocols = [text.split(" ")[1] for text in texts if " --dport " in text]
    if protocols and f"-p {protocols[0]}" not in texts:
        texts.append(f"-p {protocols[0]}")
    options = [text.removeprefix("! ")[:2] for text in texts]
    if not has_counter(rule) or any(options.count(option) > 1 for option in (*_HEAD, "-j")):
        return None
    order = (*_HEAD, "-m", "-j")
    text = " ".join(text for option in order for text, own in zip(texts, options) if own == option)
    return text.replace("--reject-with PORT", f"--reject-with icmp{'6' if is_ipv6 else ''}-port-unreachable")
