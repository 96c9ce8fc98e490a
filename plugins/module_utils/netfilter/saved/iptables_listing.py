# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the output of ``iptables -L -n -v``, which is all that some support bundles have, to that of ``-S``."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from typing import Union

from ...files.content import InputError

_chain = re.compile(r"Chain (\S+) \((?:policy (\w+))?").match
_ADDRESS = r"(!?[0-9a-f]*[.:][0-9a-f.:/]*)"
_rule = re.compile(r"(?:\d+ +)?\d+[KMGT]? +\d+[KMGT]? (?:(\S+?)(?: +|(?=!))| {9,11})(!?[\w-]+?) *(--|[-!]f| ) *"
                   rf"(!?[^\s!]+)(?: +|(?=!))(!?[^\s!]+)(?: +|(?=!)){_ADDRESS}(?: +|(?=!)){_ADDRESS}").match
#: The columns before the matches have at most so many characters.
_COLUMNS = 250
_PROTOCOLS = {"0": "all", "1": "icmp", "6": "tcp", "17": "udp", "58": "ipv6-icmp", "132": "sctp"}
_ALL_BITS = 0xFFFFFFFF
_Replacement = Union[str, Callable[[re.Match[str]], str]]


def _option(name: str, value: str) -> str:
    return f"! {name} {value[1:].lstrip()}" if value.startswith("!") else f"{name} {value}"


def _comment(found: re.Match[str]) -> str:
    text = found[1] if re.fullmatch(r"[\w-]+", found[1]) else '"' + re.sub(r"""(["'\\])""", r"\\\1", found[1]) + '"'
    return f"-m comment --comment {text}"


def _ports(found: re.Match[str]) -> str:
    return " ".join([f"-m {found[1]}", *(_option(name, value) for name, value in zip(
        ("--sport", "--dport"), found.groups()[1:]) if value)])


def _mark(found: re.Match[str]) -> str:
    bits = int(found[2], 16)
    value, mask = {"or": (bits, bits), "xor": (bits, 0), "and": (0, _ALL_BITS ^ bits), "set": (bits, _ALL_BITS)}[
        found[1]]
    return f"--set-xmark {value:#x}/{mask:#x}"


def _recent(found: re.Match[str]) -> str:
    action = {"CHECK": "rcheck"}.get(found[1], found[1].lower())
    seconds = f" --seconds {found[2]}" if found[2] else ""
    return f"-m recent --{action}{seconds}{' --reap' * bool(found[3])} --name {found[4]} --mask {found[5]} --rsource"


_MATCHES: dict[str, _Replacement] = {
    r"/\* (.{0,256}?) \*/": _comment,
    r"(tcp|udp|sctp)(?: spts?:(\S+))?(?: dpts?:(\S+))?": _ports,
    r"multiport ([sd]?ports) +(!?\S+)": lambda one: f"-m multiport {_option('--' + one[1], one[2])}",
    r"(! )?(ctstate|ctorigdst|ctorigsrc) (\S+)": r"-m conntrack \1--\2 \3",
    r"(! )?state (\S+)": r"-m state \1--state \2",
    r"mark match (! )?(\S+)": r"-m mark \1--mark \2",
    r"ADDRTYPE match (src|dst)-type (\S+)(?: (limit)-(in|out))?": lambda one: (
        f"-m addrtype {_option(f'--{one[1]}-type', one[2])}" + f" --limit-iface-{one[4]}" * bool(one[3])),
    r"statistic mode random probability (\S+)": r"-m statistic --mode random --probability \1",
    r"(! )?match-set (\S+) (\S+)": r"-m set \1--match-set \2 \3",
    r"nfacct-name +(\S+)": r"-m nfacct --nfacct-name  \1",
    r"recent: (CHECK|SET|UPDATE)(?: seconds: (\d+))?( reap)? name: (\S+) side: source mask: (\S+)": _recent,
}
_TARGET_OPTIONS: dict[str, _Replacement] = {
    r"MARK (or|xor|and|set) (0x[0-9a-f]+)": _mark,
    r"MARK xset (\S+)": r"--set-xmark \1",
    r"reject-with (\S+)": r"--reject-with \1",
    r"(?:masq ports:|redir ports) (\S+)": r"--to-ports \1",
    r"to:(\S+)": r"--to-destination \1",
    r"(random-fully|random|persistent)": r"--\1",
    r"CT notrack|NOTRACK": "--notrack",
    r"LOG flags .*": "",
}
_PARTS = [(re.compile(rf"(?:{pattern})(?: +|$)").match, replacement, table is _MATCHES)
          for table in (_MATCHES, _TARGET_OPTIONS) for pattern, replacement in table.items()]


def listing_commands(lines: Iterable[str]) -> Iterator[str]:
    """Yield one line for each line of a listing. Raises ``InputError``."""
    chain = ""
    for number, line in enumerate(lines, 1):
        if head := _chain(line):
            chain = head[1]
            yield f"-P {chain} {head[2]}" if head[2] else f"-N {chain}"
        elif re.match(r"(?:num +)?pkts +bytes ", line):
            yield ""
        elif found := _rule(line, 0, _COLUMNS):
            yield " ".join(["-A", chain, *_words(found, line[found.end():].lstrip())])
        elif re.match(r"(?:num +)?target +prot |\d+[KMGT]? ", line):
            raise InputError("iptables -L shows whole rules only with the options -n and -v", number)
        else:
            yield line


def _words(found: re.Match[str], rest: str) -> Iterator[str]:
    target, protocol, fragments, inward, outward, source, destination = found.groups()
    for name, address in (("-s", source), ("-d", destination)):
        if address not in ("0.0.0.0/0", "::/0"):
            yield _option(name, address if "/" in address else f"{address}/{128 if ':' in address else 32}")
    yield from (_option(name, value) for name, value in (("-i", inward), ("-o", outward)) if value != "*")
    protocol = re.sub(r"\b\d+$", lambda one: _PROTOCOLS.get(one[0], one[0]), protocol)
    if protocol != "all":
        yield _option("-p", protocol)
    if "f" in fragments:
        yield "! -f" if "!" in fragments else "-f"
    matches, options = _extensions(rest.removeprefix("[goto]").lstrip())
    yield from matches
    if target:
        yield f"{'-g' if rest.startswith('[goto]') else '-j'} {target}"
        yield from (one.replace("destination", "source") if target == "SNAT" else one for one in options if one)


def _extensions(text: str) -> tuple[list[str], list[str]]:
    """Return the matches, and the options of the target."""
    matches: list[str] = []
    options: list[str] = []
    unknown: list[str] = []
    position = 0
    while position < len(text):
        for match, replacement, is_match in _PARTS:
            # After an unknown word, a known one can belong to the same match.
            if not (unknown and is_match) and (found := match(text, position)):
                (matches if is_match else options).append(
                    found.expand(replacement) if isinstance(replacement, str) else replacement(found))
                position = found.end()
                break
        else:
            end = text.find(" ", position) + 1 or len(text)
            unknown.append(re.sub(r'["\\ ]', "", text[position:end]))
            position = end
    # No such match exists, so a trace says that its result depends on it.
    return [*matches, *([f'-m listed --text "{" ".join(unknown)}"'] if unknown else ())], options
