# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Renders Felix's rules for iptables. ``iptables-save`` prints other names and another order than Felix writes."""

from __future__ import annotations

import re
from typing import NamedTuple

from ...netfilter.model import APPEND, HEAD, IPV4, LAST
from ...netfilter.rules.text import quote, target_of
from .. import names
from ..rule import (
    IN,
    REJECT,
    SOURCE,
    Action,
    Address,
    Call,
    Dnat,
    EndChain,
    Established,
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

_id = re.compile(r'(?:^|(?<= ))-m comment --comment (?:"cali:([A-Za-z0-9_-]+)"|cali:([A-Za-z0-9_-]+))(?: |$)')
#: The options that iptables-save prints before the comments.
_first_options = re.compile(r"(?:(?:! )?-[sdiop] [^ ]+ )*")

#: Options of iptables-save, and what Felix writes instead.
_FELIX_OPTIONS = {"-s": "--source", "-d": "--destination", "-i": "--in-interface", "-o": "--out-interface",
                  "-j": "--jump", "-g": "--goto", "--dports": "--destination-ports", "--set-xmark": "--set-mark"}


class _Part(NamedTuple):
    """A match or a target in both texts. ``saved`` is empty if ``iptables-save`` prints nothing."""

    felix: str
    saved: str
    #: The place among the options that ``iptables-save`` prints before the comments, from 1. 0: it comes after them.
    place: int = 0


class IptablesSyntax(Syntax):
    """The texts of ``iptables-restore`` and ``iptables-save``."""

    def chain_name(self, chain: str) -> str:
        return chain

    def felix_text(self, rule: Rule) -> str:
        comment = [f'-m comment --comment "{rule.comment}"'] if rule.comment else []
        return " ".join(comment + [part.felix for part in self._parts(rule)])

    def listed_text(self, rule: Rule, rule_id: str = "") -> str:
        parts = self._parts(rule)
        options = [part.saved for part in sorted(parts, key=lambda part: part.place) if part.place]
        options += [f"-m comment --comment {quote(text)}" for text in (_comment(rule_id), rule.comment) if text]
        options += [part.saved for part in parts if not part.place]
        return " ".join(option for option in options if option)

    def hashed_text(self, seed: str, felix_text: str) -> str:
        return f"-A {seed} HASH {felix_text}"

    def guess_felix_text(self, listed: str) -> str:
        # This is right for a rule with one match, and for one whose matches Felix writes in the order of iptables-save.
        words = [_FELIX_OPTIONS.get(word, word) for word in listed.split(" ")]
        return " ".join("0" + word[3:] if word.startswith("0x0/") else word for word in words)

    def split_id(self, listed: str) -> tuple[str, str]:
        return split_id(listed)

    def join_id(self, listed: str, rule_id: str) -> str:
        match = _first_options.match(listed)
        at = match.end() if match else 0
        return f"{listed[:at]}-m comment --comment {quote(_comment(rule_id))} {listed[at:]}"

    def is_like(self, listed: str, signature: Rule) -> bool:
        target = target_of(listed)
        if isinstance(signature.action, Call):
            return target == signature.action.chain
        if isinstance(signature.action, Dnat):
            return target == "DNAT" and f"-d {METADATA_SERVER} -p tcp " in listed
        return target == "MASQUERADE" and f'--comment "{signature.comment}" ' in listed

    def jump_position(self, chain: str) -> str:
        # kube-proxy must clear its mark in POSTROUTING before Calico masquerades.
        if chain == names.POSTROUTING and self.options.version.postrouting_jump_last and not self.options.bpf:
            return LAST
        return HEAD if self.options.inserts else APPEND

    def _parts(self, rule: Rule) -> list[_Part]:
        return [*(part for match in rule.matches for part in _match(match)), _target(rule.action, self.family)]


def split_id(saved: str) -> tuple[str, str]:
    """Return the text of a rule without its id, and the id; ``""`` if it has none."""
    match = _id.search(saved)
    if match is None:
        return saved, ""
    return (saved[:match.start()] + saved[match.end():]).rstrip(" "), match.group(1) or match.group(2)


def _comment(rule_id: str) -> str:
    return f"cali:{rule_id}" if rule_id else ""


def _match(match: Match) -> list[_Part]:
    if isinstance(match, Address):
        place = 1 if match.side == SOURCE else 2
        return [_Part(f"--{match.side} {match.text}", f"-{match.side[0]} {match.cidr}", place)]
    if isinstance(match, Interface):
        name = f"{match.name}+" if match.is_prefix else match.name
        # A + alone matches all interfaces, and iptables-save does not print it.
        saved = "" if name == "+" else f"-{match.direction[0]} {name}"
        return [_Part(f"--{match.direction}-interface {name}", saved, 3 if match.direction == IN else 4)]
    if isinstance(match, Protocol):
        protocol = _Part(f"-p {match.name}", f"-p {match.name}", 5)
        if not match.ports:
            return [protocol]
        ports = ",".join(_ports(ports, ":") for ports in match.ports)
        return [protocol, _Part(f"-m multiport --destination-ports {ports}", f"-m multiport --dports {ports}")]
    text = _module_match(match)
    return [_Part(text, text)]


def _module_match(match: InSet | Marked | Established) -> str:
    if isinstance(match, InSet):
        direction = "src" if match.side == SOURCE else "dst"
        return f"-m set {'! ' if match.negated else ''}--match-set {match.name} {direction}"
    if isinstance(match, Marked):
        return f"-m mark --mark {match.mark.value:#x}/{match.mark.mask:#x}"
    return "-m conntrack --ctstate RELATED,ESTABLISHED"


def _target(action: Action, family: str) -> _Part:
    if isinstance(action, Call):
        return _jump(action.chain) if action.returns else _Part(f"--goto {action.chain}", f"-g {action.chain}")
    if isinstance(action, EndChain):
        if action == REJECT:
            answer = "icmp-port-unreachable" if family == IPV4 else "icmp6-port-unreachable"
            return _jump("REJECT", f"REJECT --reject-with {answer}")
        return _jump(action.name.upper())
    if isinstance(action, SetMark):
        mark = f"{action.mark.value:#x}/{action.mark.mask:#x}"
        return _jump(f"MARK --set-mark {mark}", f"MARK --set-xmark {mark}")
    if isinstance(action, Dnat):
        return _jump(f"DNAT --to-destination {action.target}")
    return _snat(action)


def _snat(action: Snat) -> _Part:
    target, before_ports = (
        (f"SNAT --to-source {action.address}", ":") if action.address else ("MASQUERADE", " --to-ports "))
    flag = " --random-fully" if action.random_fully else ""
    if action.ports is None:
        return _jump(target + flag)
    low, high = action.ports
    return _jump(f"{target}{before_ports}{low}-{high}{flag}",
                 f"{target}{before_ports}{_ports(action.ports, '-')}{flag}")


def _jump(felix: str, saved: str = "") -> _Part:
    return _Part(f"--jump {felix}", f"-j {saved or felix}")


def _ports(ports: Ports, separator: str) -> str:
    low, high = ports
    return str(low) if low == high else f"{low}{separator}{high}"
