# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One entry of ``node_expect``: connections that must work, or must not."""

from __future__ import annotations

import json
import re
from collections.abc import Container, Mapping, Sequence
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple

from ..cluster.fields import is_name
from ..messages import first_names, short_repr
from ..netfilter.model import FAMILIES
from ..netfilter.rules.addresses import family_of

PODS, NODES, OUTSIDE = "pods", "nodes", "outside"
#: The value of ``seen_as`` for the client's own address, and the end of a source that stands for a whole namespace.
KEEP = "keep"
CLUSTER_IP, NODE_PORT, LOAD_BALANCER, EXTERNAL_IP = "cluster_ip", "node_port", "load_balancer", "external_ip"
_FRONTENDS = (CLUSTER_IP, NODE_PORT, LOAD_BALANCER, EXTERNAL_IP)
_KINDS = {"service": "Service", "svc": "Service", "pod": "Pod"}
_target = re.compile(r"(?:\[([^\]]+)\]|([0-9a-fA-F:]+/[0-9]+(?=:)|[^:]+))(?::([^:]+))?").fullmatch
_numbered_port = re.compile(r"([0-9]{1,5})(?:/(tcp|udp|sctp))?").fullmatch


def as_address(text: object) -> str:
    """Return an address in its canonical form; an empty text for anything else."""
    try:
        return "" if "%" in str(text) else str(ip_address(str(text)))
    except ValueError:
        return ""


def as_network(text: str) -> str:
    """Return a network or a single address in its canonical form; an empty text for anything else."""
    try:
        network = ip_network(text, strict=False)
    except ValueError:
        return ""
    return "" if "%" in text else str(network if network.num_addresses > 1 else network[0])


def unknown_via(names: Sequence[str]) -> str:
    """Return the message for names in the key ``via`` that select nothing."""
    return f"via: the inventory has no host or group {first_names(names)}"


class ExpectedTarget(NamedTuple):
    """The parts of the key ``to``. Without ``address``, ``node`` and ``name``, it is the outside."""

    #: An address or a network.
    address: str = ""
    #: The name of a Node, or ``NODES``.
    node: str = ""
    #: NAMESPACE/NAME of a Service, or else of a pod. ``kind`` can select one of them.
    name: str = ""
    kind: str = ""
    port_name: str = ""
    port: int = 0
    protocol: str = ""

    @classmethod
    def of(cls, text: str) -> ExpectedTarget | None:
        """Return the parts of a text; None if it is invalid."""
        match = _target(text)
        if not match:
            return None
        host, port = match[1] or match[2], (match[3] or "").lower()
        target = cls(port_name=port)
        if numbered := _numbered_port(port):
            target = cls(port=int(numbered[1]), protocol=numbered[2] or "")
            if not 0 < target.port < 65536:
                return None
        return target._at(host)

    def _at(self, host: str) -> ExpectedTarget | None:
        if host == OUTSIDE:
            return None if self.port_name else self
        if address := as_network(host):
            return self._replace(address=address) if self.port else None
        if _is_node(host):
            return self._replace(node=host) if self.port and host != PODS else None
        if self.port_name and not is_name(self.port_name):
            return None
        prefix, _slash, name = host.partition("/")
        if prefix in _KINDS and _is_object(name):
            return self._replace(name=name, kind=_KINDS[prefix])
        return self._replace(name=host) if _is_object(host) else None

    def selects(self, name: str, port: int, protocol: str) -> bool:
        """Return whether this port of a Service is meant."""
        return self.port_name in ("", name) and self.port in (0, port) and self.protocol in ("", protocol)


class Expectation(NamedTuple):
    """A valid entry. docs/losses.md describes the keys."""

    source: str
    to: str
    via: Sequence[str] = ()
    frontend: str = ""
    family: str = ""
    works: bool = True
    masqueraded: bool | None = None
    reaches: str = ""
    name: str = ""
    seen_as: str = ""

    @property
    def is_of_namespace(self) -> bool:
        """Whether ``from`` is NAMESPACE/* or NAMESPACE/BEGINNING*."""
        from ..pods.selection import ANY_POD

        return self.source.endswith(ANY_POD)

    def pod_names(self, services: Container[str]) -> list[str]:
        """Return its texts that name pods, in a cluster with these Services."""
        target = self.target
        to_pod = target.name if target.kind == "Pod" or (not target.kind and target.name not in services) else ""
        return [text for text in (self.source, self.reaches, to_pod) if "/" in text and not as_network(text)]

    @property
    def needs_running_pods(self) -> bool:
        """Whether it says nothing about a client that has ended. The rule for the source of a pod goes with it."""
        is_named = "/" in self.source and not as_network(self.source)
        return self.is_of_namespace or (is_named and bool(self.seen_as))

    @property
    def only_family(self) -> str:
        """The family of all its connections; empty for any. An address in ``seen_as`` says nothing about the other."""
        return self.family or _family_in(self.seen_as)

    @property
    def target(self) -> ExpectedTarget:
        """The parts of ``to``."""
        return ExpectedTarget.of(self.to) or ExpectedTarget()

    @property
    def subject(self) -> str:
        """The name by which users accept that a run breaks it. With a star, it would be a pattern."""
        return "expect:" + (self.name or re.sub(r"[\[\]]", "", f"{self.source}-to-{self.to}").replace("*", "all"))

    @property
    def text(self) -> str:
        """The whole entry for people. Different entries have different texts, and a plan pins them."""
        title = f"{self.name}: " if self.name else ""
        via = f" via {' '.join(self.via)}" if self.via else ""
        details = {"frontend": self.frontend, "family": self.family, "reaches": self.reaches, "seen_as": self.seen_as}
        if self.masqueraded is not None:
            details["masqueraded"] = json.dumps(self.masqueraded)
        if not self.works:
            details["works"] = "false"
        return ", ".join([f"{title}{self.source} to {self.to}{via}",
                          *(f"{key}: {value}" for key, value in details.items() if value)])


def _is_object(text: str) -> bool:
    parts = text.split("/")
    return len(parts) == 2 and all(map(is_name, parts)) and not ("." in parts[0] and parts[1].isdecimal())


def _is_node(text: str) -> bool:
    return is_name(text) and not text.replace(".", "").isdecimal()


def _is_source(text: str) -> bool:
    # The guard of a write reads expectations, and needs no objects of the cluster.
    from ..pods.selection import names_pods

    return names_pods(text) or _is_node(text) or _is_object(text) or bool(as_network(text))


def _is_seen_address(text: str) -> bool:
    if not as_address(text):
        return text == KEEP
    address = ip_address(text)
    return not (address.is_unspecified or address.is_multicast or address.is_loopback)


def _family_in(text: str) -> str:
    """Return the family of an address or a network; an empty text for anything else."""
    return str(family_of(text.partition("/")[0])) if as_network(text) else ""


#: The check of each key that has a text, and what completes "... is not".
_TEXTS: dict[str, tuple[Any, str]] = {
    "from": (_is_source, "pods, nodes, outside, NAMESPACE/POD, NAMESPACE/*, a node, an address or a network"),
    "to": (ExpectedTarget.of, "outside, outside:PORT, NAMESPACE/NAME, NAMESPACE/NAME:PORT, NODE:PORT, nodes:PORT, "
                              "ADDRESS:PORT, NETWORK:PORT or [IPV6-ADDRESS]:PORT"),
    "via": (re.compile(r"[\w.:-]{1,253}").fullmatch, "the name of a host or a group"),
    "frontend": (_FRONTENDS.__contains__, f"one of {', '.join(_FRONTENDS)}"),
    "family": (FAMILIES.__contains__, "ipv4 or ipv6"),
    "reaches": (lambda text: _is_object(text) or as_address(text), "NAMESPACE/POD or an address"),
    "seen_as": (_is_seen_address, "keep or the address of a host"),
    "name": (re.compile(r"[\w./-]{1,63}").fullmatch, "a name of up to 63 letters, digits and the characters ./_-")}
_SWITCHES = ("works", "masqueraded")


def read_expectation(place: str, entry: object) -> Expectation:
    """Return an entry. Raises ``ValueError``. ``place``: what messages call it, such as ``node_expect[0]``."""
    if not isinstance(entry, Mapping) or not {"from", "to"} <= entry.keys():
        raise ValueError(f"{place}: {short_repr(entry)} is not a dictionary with the keys from and to")
    values = {key: _checked(place, key, value) for key, value in entry.items()}
    expectation = Expectation(values.pop("from"), **values)
    if problem := _why_not_seen(expectation):
        raise ValueError(f"{place}.seen_as: {short_repr(expectation.seen_as)} {problem}")
    if problem := _contradiction(expectation):
        raise ValueError(f"{place}: {expectation.text}: {problem}")
    return expectation


def _checked(place: str, key: str, value: Any) -> Any:
    if key in _SWITCHES:
        if not isinstance(value, bool):
            raise ValueError(f"{place}.{key}: {short_repr(value)} is neither true nor false")
        return value
    if key not in _TEXTS:
        raise ValueError(f"{place}: {short_repr(key)} is not one of the keys {', '.join([*_TEXTS, *_SWITCHES])}")
    is_valid, description = _TEXTS[key]
    texts = value if key == "via" and isinstance(value, list) and value else [value]
    for text in texts:
        if not isinstance(text, str) or not is_valid(text):
            raise ValueError(f"{place}.{key}: {short_repr(text)} is not {description}")
    if key == "via":
        return tuple(map(str, texts))
    return (as_network(value) if key == "from" else as_address(value)) or str(value)


def _why_not_seen(expectation: Expectation) -> str:
    """Return how the other keys contradict ``seen_as``; an empty text if they do not."""
    seen_as, family = expectation.seen_as, _family_in(expectation.seen_as)
    if not seen_as:
        return ""
    if not expectation.works:
        return "contradicts works: false. No server sees a connection that is blocked"
    others = {"family": (expectation.family, expectation.family),
              "from": (expectation.source, _family_in(expectation.source)),
              "to": (expectation.to, _family_in(expectation.target.address)),
              "reaches": (expectation.reaches, _family_in(expectation.reaches))}
    for key, (value, other_family) in others.items():
        if family and other_family not in ("", family):
            return f"is not in the family of {key}: {value}"
    if expectation.masqueraded is None:
        return ""
    is_possible = seen_as not in (KEEP, expectation.source) if expectation.masqueraded else _may_be_client(expectation)
    return "" if is_possible else f"contradicts masqueraded: {json.dumps(expectation.masqueraded)}"


def _may_be_client(expectation: Expectation) -> bool:
    """Return whether ``seen_as`` can be the client's own address. For pods without an address, only ``keep`` is."""
    source, seen_as = expectation.source, expectation.seen_as
    if seen_as == KEEP:
        return True
    if as_network(source):
        return ip_address(seen_as) in ip_network(source)
    return source not in (PODS, OUTSIDE) and "/" not in source


def _contradiction(expectation: Expectation) -> str:
    target = expectation.target
    if not expectation.works and (expectation.reaches or expectation.masqueraded is not None):
        return "a connection that must not work can have neither reaches nor masqueraded"
    if expectation.frontend and (not target.name or target.kind == "Pod"):
        return "frontend needs the name of a Service in the key to"
    if expectation.source == OUTSIDE and not (target.name or target.address or target.node):
        return "such a connection passes no node"
    return ""
