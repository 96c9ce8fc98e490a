# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Converts the plain output of ``ip`` and ``bridge`` to the fields that these print with ``-j``."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from ...files.content import InputError
from ...files.terminal import is_terminal_line
from ...messages import short_repr
from ..kernel.routes import ROUTE_TYPES, RULE_ACTIONS
from .commands import ListCommand

Fields = dict[str, Any]
#: The words of each line of one entry.
_Lines = Sequence[list[str]]
_ADDRESS = r"(?:\d{1,3}(?:\.\d{1,3}){3}|[0-9a-f]{0,4}(?::[0-9a-f.]{0,15}){2,8})"
_MAC = r"(?:[0-9a-f]{2}:){5,31}[0-9a-f]{2}"
BRIEF_LINK = r"\S+ +(?:UP|DOWN|UNKNOWN|LOWERLAYERDOWN|DORMANT|NOTPRESENT|TESTING)\b"
_NEIGHBOUR_STATES = ("PERMANENT", "NOARP", "REACHABLE", "STALE", "NONE", "INCOMPLETE", "DELAY", "PROBE", "FAILED")
_BRIEF_NEIGHBOUR = rf"{_ADDRESS}(?: +(?!lladdr |via |src |dev )\S+)?(?: +(?:{_MAC}|{_ADDRESS}))?$"
#: With ``show dev NAME``, an entry lacks its link. With ``-br``, it lacks the keywords and the state.
_NEIGHBOUR = (rf"{_ADDRESS} +(?:dev \S+ +)?(?!dev |via )(?:lladdr |(?:[^A-Z]* )?(?<!table )(?<!proto )(?<!realm )"
              rf"(?:{'|'.join(_NEIGHBOUR_STATES)}|proxy)(?: |$))|{_BRIEF_NEIGHBOUR}")
_COLOUR = re.compile(r"\x1b\[[0-9;]{0,20}m")
#: The options of a route that have a value, with their names in JSON.
_ROUTE_FIELDS = {"via": "gateway", "proto": "protocol", "src": "prefsrc", "realm": "flow", "realms": "flow", **{
    name: name for name in ("dev", "table", "scope", "metric", "tos", "from", "weight", "nhid", "pref", "expires",
                            "error", "users", "used", "age", "id", "group")}}
_ROUTE_FLAGS = ("onlink", "linkdown", "dead", "pervasive", "offload", "trap", "notify", "rt_offload", "rt_trap",
                "rt_offload_failed", "blackhole")
_METRICS = ("mtu", "window", "rtt", "rttvar", "ssthresh", "cwnd", "advmss", "reordering", "hoplimit", "initcwnd",
            "features", "rto_min", "initrwnd", "quickack", "congctl", "fastopen_no_cookie")
_RULE_FIELDS = {"from": "src", "to": "dst", "lookup": "table", "suppress_prefixlength": "suppress_prefixlen",
                "proto": "protocol", "realms": "flow_to", "uidrange": "uid_start"}
#: The lines of a link that do not begin with its kind.
_NO_KIND = ("alias", "altname", "valid_lft", "vf")


class TextForm(NamedTuple):
    """The output of one command."""

    #: The values of ``ListCommand.subject`` that print it.
    subjects: tuple[str, ...]
    #: Matches the first line of an entry.
    begins: Callable[[str], object]
    convert: Callable[[_Lines], Fields]
    #: Matches its further lines.
    continues: Callable[[str], object] = lambda _line: False

    def reads(self, command: ListCommand) -> bool:
        """Return whether the output of a command has whole entries of this form."""
        # Each of these entries is one line that names its link.
        selects_link = command.subject in ("ip-neigh", "bridge-fdb") and re.fullmatch(r"grep \w[\w.-]*", command.pipe)
        return command.subject in self.subjects and (not command.pipe or bool(selects_link))


def plain_text(text: str) -> str:
    """Return a text without the colours of ``ip -c`` and ``wg``, and without the no-break spaces of web pages."""
    return _COLOUR.sub("", text).replace("\xa0", " ")


def text_entries(text: str, skipped: list[int], form: TextForm, first_line: int) -> Iterator[tuple[int, Fields]]:
    """Yield line number and fields of each entry. ``skipped`` receives lines with prompts. Raises ``InputError``."""
    entries: list[tuple[int, list[list[str]]]] = []
    for number, line in enumerate(map(str.strip, text.split("\n")), first_line):
        if not line or line[0] == "#":
            continue
        if form.begins(line):
            # The option -o replaces line breaks.
            entries.append((number, [part.split() for part in line.split("\\") if part.strip()]))
        elif is_terminal_line(line):
            skipped.append(number)
        elif entries and form.continues(line):
            entries[-1][1].append(line.split())
        else:
            raise InputError(f"not a line of this command: {short_repr(line)}", number)
    for number, lines in entries:
        try:
            yield number, form.convert(lines)
        except (IndexError, StopIteration):
            raise InputError("this entry is cut off", number) from None


def _values(words: Sequence[str], *keys: str) -> Fields:
    """Return the word after each of these keys that exists."""
    return {key: words[words.index(key) + 1] for key in keys if key in words}


def _link(lines: _Lines) -> Fields:
    head, *others = lines
    if not head[0].endswith(":"):
        return _brief_link(head)
    name, _at, parent = head[1].removesuffix(":").partition("@")
    fields: Fields = {"ifindex": head[0][:-1], "ifname": name}
    if re.fullmatch(r"if\d+", parent):
        fields["link_index"] = parent[2:]
    elif parent not in ("", "NONE"):
        fields["link"] = parent
    if head[2].startswith("<"):
        fields.update(_values(head[2:], "mtu", "master"), flags=head[2].strip("<>").split(","))
        if any(word.startswith("xdp") for word, before in zip(head[3:], head[2:]) if before != "master"):
            fields["xdp"] = {}
    else:
        others.insert(0, head[2:])
    for words in others:
        _add_to_link(fields, words)
    return fields


def _brief_link(words: list[str]) -> Fields:
    fields = {"ifname": words[0].partition("@")[0], "operstate": words[1]}
    if words[-1].startswith("<"):
        return fields
    addresses = re.findall(rf" ({_ADDRESS})(?: peer {_ADDRESS})?/(\d+)", " ".join(words))
    return {**fields, "addr_info": [{"local": address, "prefixlen": length} for address, length in addresses]}


def _add_to_link(fields: Fields, words: list[str]) -> None:
    first = words[0]
    if first in ("inet", "inet6"):
        length = _values(words[:4], "peer").get("peer", words[1]).split("/")[1]
        address = {"family": first, "local": words[1].partition("/")[0], "prefixlen": length}
        fields.setdefault("addr_info", []).append(address)
    elif first.startswith("link/"):
        fields.update(_values(words, "promiscuity"), link_type=first[5:], address="".join(words[1:2]))
        if "link-netnsid" in words or "link-netns" in words:
            fields["link_netnsid"] = 0
    elif first.endswith("_slave"):
        fields.setdefault("linkinfo", {}).update(info_slave_kind=first.removesuffix("_slave"),
                                                 info_slave_data=_values(words, "state", "hairpin"))
    elif "linkinfo" not in fields and "promiscuity" in fields and first not in _NO_KIND and _is_kind(first):
        fields["linkinfo"] = {"info_kind": first, "info_data": _details(words)}


def _is_kind(word: str) -> bool:
    return word.isidentifier() and word.islower()


def _details(words: list[str]) -> Fields:
    if words[0] == "bridge":
        return {key: value != "0" for key, value in _values(words, "nf_call_iptables", "nf_call_ip6tables").items()}
    if words[0] not in ("vxlan", "ipip"):
        return {}
    values = _values(words, "id", "local", "remote", "group", "dev", "dstport")
    return {**values, "link": values.get("dev", ""), "port": values.get("dstport", 0), "external": "external" in words,
            "learning": "nolearning" not in words}


def _port(lines: _Lines) -> Fields:
    words = [word for line in lines for word in line]
    return {"ifname": words[1].removesuffix(":").partition("@")[0], **_values(words[2:], "state", "hairpin")}


def _route(lines: _Lines) -> Fields:
    head, *others = lines
    kind = head.pop(0) if head[0] in ROUTE_TYPES.values() or head[0].isdigit() else "unicast"
    fields = {**_route_options(head[1:]), "type": kind, "dst": head[0]}
    for first, *words in others:
        if first == "nexthop":
            fields.setdefault("nexthops", []).append(_route_options(words))
        else:
            fields[first] = _route_options(words)
    return fields


def _route_options(options: Sequence[str]) -> Fields:
    fields: Fields = {"flags": []}
    words, in_encap = (word for word in options if word != "lock"), False
    for word in words:
        # The options of an encapsulation have the same names as those of the route.
        in_encap = word == "encap" or (in_encap and word not in ("via", "dev"))
        if in_encap:
            fields["encap"] = None
        elif word in _ROUTE_FLAGS:
            fields["flags"].append(word)
        elif word in _METRICS:
            fields.setdefault("metrics", []).append({word: next(words)})
        elif word in _ROUTE_FIELDS:
            value = next(words)
            if word == "via" and value in ("inet", "inet6"):
                fields["via"] = {"host": next(words)}
            else:
                fields[_ROUTE_FIELDS[word]] = value
        else:
            # A trace says that it does not evaluate this.
            fields[word] = None
    return fields


def _hop_object(lines: _Lines) -> Fields:
    fields = _route_options(lines[0])
    members = fields.get("group", "").split("/")
    return {**fields, "group": [{"id": member.partition(",")[0]} for member in members if member]}


def _rule(lines: _Lines) -> Fields:
    words = (word for word in lines[0] if word not in ("[detached]", "[unresolved]"))
    fields: Fields = {"priority": next(words)[:-1]}
    for word in words:
        if word in ("not", "nop"):
            fields[word] = None
        elif word.isdigit() or (word in RULE_ACTIONS.values() and word not in ("lookup", "goto")):
            fields["action"] = word
        else:
            fields.update(_rule_option(word, next(words)))
    return fields


def _rule_option(key: str, value: str) -> Fields:
    if value == "[l3mdev-table]":
        return {"l3mdev": None}
    if key == "fwmark":
        return dict(zip((key, "fwmask"), value.split("/")))
    if key in ("sport", "dport"):
        names = (f"{key}_start", f"{key}_end") if "-" in value else (key, f"{key}_mask")
        return dict(zip(names, re.split("[-/]", value)))
    return {_RULE_FIELDS.get(key, key): value}


def _neighbour(lines: _Lines) -> Fields:
    words = lines[0]
    states = [word for word in words[1:] if word in _NEIGHBOUR_STATES]
    if not states and re.match(_BRIEF_NEIGHBOUR, " ".join(words)):
        return {"dst": words[0],
                **{"lladdr" if re.fullmatch(f"{_MAC}|{_ADDRESS}", word) else "dev": word for word in words[1:]}}
    flags: Fields = {flag: None for flag in ("extern_learn", "proxy") if flag in words}
    return {"dst": words[0], **_values(words, "dev", "lladdr"), **flags, "state": states}


def _fdb_entry(lines: _Lines) -> Fields:
    words = lines[0]
    return {"mac": words[0], **_values(words, "dev", "dst", "port", "vni", "nhid"), "state": words[-1],
            "viaIf": _values(words, "via").get("via", "")}


_begins_route = re.compile(rf"(?!{_MAC} |(?=\S+ (?!linkdown$))(?:{_NEIGHBOUR}))"
                           rf"(?:(?:{'|'.join(ROUTE_TYPES.values())}|\d) )?"
                           rf"(?:default|{_ADDRESS}(?:/\d+)?)(?: +[a-z\\]|$)").match
ROUTES = TextForm(("ip-route",), _begins_route, _route, re.compile(r"nexthop |nh_info |cache\b").match)
HOP_OBJECTS = TextForm(("ip-nexthop",), re.compile(r"id \d+ ").match, _hop_object)
RULES = TextForm(("ip-rule",), re.compile(r"\d+:\s+(?:not )?from ").match, _rule)
NEIGHBOURS = TextForm(("ip-neigh",), re.compile(_NEIGHBOUR).match, _neighbour)
FDB = TextForm(("bridge-fdb",), re.compile(rf"{_MAC} +(?!lladdr )[a-z]").match, _fdb_entry)
_LINK = r"\d+: \S+(?:: <|\s+inet6? )"
LINKS = TextForm(("ip-link", "ip-addr"), re.compile(f"{_LINK}|(?!alias ){BRIEF_LINK}").match, _link,
                 lambda line: not re.match(r"\d+:\s|\.\.\.|\[", line) and not ROUTES.begins(line))
PORTS = TextForm(("bridge-link",), re.compile(_LINK).match, _port, re.compile(r"[a-z_]+ ").match)
