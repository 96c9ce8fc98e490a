# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Options of the modules for Felix's managers, as typed and validated values.

Each field is the module option of the same name. To add an option, add a field here, use it in the ``chains.py`` of its
manager, and add it to ``commands/arguments.py`` and to its documentation in ``plugins/modules``. Options of all
managers belong to ``CalicoOptions`` and :func:`calico_arguments`, and the doc fragment ``calico`` describes them.

Invalid values raise ``ValueError`` with the option and the value.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields
from typing import Any, TypeVar

from ansible_collections.metal.nodenet.plugins.module_utils.felix.versions import (
    NEWEST,
    CalicoVersion,
    Mark,
    calico_version,
)
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import parse_address

#: The value of ``calico_version`` that asks for detection. The other options have no value then.
AUTO = "auto"

INSERT = "insert"
APPEND = "append"

IPTABLES = "iptables"
BPF = "bpf"

POOLS_ONLY = "pools"
POOLS_AND_HOSTS = "pools_and_hosts"

DROP = "drop"
REJECT = "reject"
DISABLED = "disabled"

DEFAULT_SET_SIZE = 1048576
DEFAULT_MARK_MASK = "0xffff0000"
METADATA_ADDRESS = "127.0.0.1"
METADATA_PORT = 8775
#: The kernel stores 15 characters and a NUL.
_INTERFACE_LENGTH = 15

_interface = re.compile(r"[A-Za-z0-9:._+-]+").fullmatch
_plain_interface = re.compile(r"[A-Za-z0-9_-]{1,15}").fullmatch
_port_range = re.compile(r"([0-9]{1,5})(?::([0-9]{1,5}))?").fullmatch

_Options = TypeVar("_Options", bound="CalicoOptions")


def calico_arguments() -> dict[str, dict[str, Any]]:
    """Return the argument spec of the options that all managers have."""
    return {
        "calico_version": {"type": "str", "default": AUTO},
        "node_name": {"type": "str"},
        "rule_hashes": {"type": "bool", "default": True},
        "insert_mode": {"type": "str", "choices": [INSERT, APPEND]},
        "dataplane": {"type": "str", "choices": [IPTABLES, BPF]},
    }


@dataclass(frozen=True)
class CalicoOptions:
    """Options of all managers."""

    #: Such as ``3.33`` or ``3.31.5``.
    calico_version: str = NEWEST
    #: Whether jumps go to the head (``insert``) or to the end (``append``) of the built-in chains.
    insert_mode: str = INSERT
    #: Write rule ids, by which Felix recognises its own rules.
    rule_hashes: bool = True
    #: ``iptables`` or ``bpf``.
    dataplane: str = IPTABLES

    def __post_init__(self) -> None:
        calico_version(self.calico_version)
        _check_choice("insert_mode", self.insert_mode, (INSERT, APPEND))
        _check_choice("dataplane", self.dataplane, (IPTABLES, BPF))

    @classmethod
    def from_params(cls: type[_Options], params: Mapping[str, Any]) -> _Options:
        """Return the options among a module's parameters. Those without a value get the default."""
        # random_fully is no module option: it depends on the installed iptables.
        names = [field.name for field in fields(cls) if field.name != "random_fully"]
        return cls(**{name: params[name] for name in names if params[name] not in (None, AUTO)})

    @property
    def version(self) -> CalicoVersion:
        """What this Calico version does differently."""
        return calico_version(self.calico_version)

    @property
    def bpf(self) -> bool:
        """Whether Calico's eBPF dataplane forwards the packets."""
        return self.dataplane == BPF


@dataclass(frozen=True)
class NatOptions(CalicoOptions):
    """Options of the managers that translate addresses."""

    #: Whether the installed iptables supports ``--random-fully``.
    random_fully: bool = True
    #: Features of iptables that Felix does not use: ``MASQFullyRandom=false,SNATFullyRandom=false``.
    feature_detect_override: str = ""

    def __post_init__(self) -> None:
        super().__post_init__()
        feature_overrides(self.feature_detect_override)

    @property
    def random_masquerade(self) -> bool:
        """Whether MASQUERADE rules have ``--random-fully``."""
        return self.random_fully and not self._switched_off("MASQFullyRandom")

    @property
    def random_snat(self) -> bool:
        """Whether SNAT rules have ``--random-fully``."""
        return self.random_fully and not self._switched_off("SNATFullyRandom")

    def _switched_off(self, feature: str) -> bool:
        return feature_overrides(self.feature_detect_override).get(feature, "").lower() in ("false", "f", "0")


@dataclass(frozen=True)
class MasqueradeOptions(NatOptions):
    """Options of ``calico_masq``."""

    #: IPv4 source address of masqueraded packets; empty for the address of the outgoing interface.
    nat_outgoing_address: str = ""
    #: Source ports for TCP and UDP: ``32768:65535`` or a single port; empty or 0 for any.
    nat_port_range: int | str = ""
    #: Masquerade only packets that leave through this interface. A ``+`` at the end matches any rest. Empty: all.
    interface_filter: str = ""
    #: Destinations that are not masqueraded: ``pools`` or ``pools_and_hosts``.
    exclusions: str = POOLS_ONLY
    max_ipset_size: int = DEFAULT_SET_SIZE

    def __post_init__(self) -> None:
        super().__post_init__()
        _check_choice("exclusions", self.exclusions, (POOLS_ONLY, POOLS_AND_HOSTS))
        if self.exclusions == POOLS_AND_HOSTS and not self.version.has_exclusions:
            raise ValueError(f"exclusions: {short_repr(self.exclusions)} is not supported by calico_version "
                             f"{self.calico_version}")
        _check_set_size(self.max_ipset_size)
        _check_interface_filter(self.interface_filter)
        if self.nat_outgoing_address and not _is_ipv4(self.nat_outgoing_address):
            raise ValueError(f"nat_outgoing_address: {short_repr(self.nat_outgoing_address)} is not an IPv4 address")
        if self.ports is not None and self.ports[0] == 0 and self.nat_outgoing_address:
            raise ValueError(f"nat_port_range: {short_repr(self.nat_port_range)} begins with port 0, which iptables "
                             "does not accept together with nat_outgoing_address")

    @property
    def ports(self) -> tuple[int, int] | None:
        """The first and the last source port, None for any."""
        if self.nat_port_range in ("", None):
            return None
        ports = port_range("nat_port_range", self.nat_port_range)
        return ports if ports[1] else None

    @property
    def excludes_hosts(self) -> bool:
        """Whether rules match the set of all hosts. The eBPF dataplane sets a mark instead."""
        return self.exclusions == POOLS_AND_HOSTS and not self.bpf


@dataclass(frozen=True)
class FloatingIPOptions(NatOptions):
    """Options of ``floating_ip``."""

    #: False leaves only the floating IPs of OpenStack.
    enabled: bool = True
    #: IPv4 address of OpenStack's metadata server: ``ADDRESS`` or ``ADDRESS:PORT``. Empty: no rule.
    metadata_address: str = ""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.metadata_target()

    def metadata_target(self) -> str:
        """Return the metadata server as ``ADDRESS:PORT``, empty if there is none."""
        text = self.metadata_address
        if not text:
            return ""
        address, colon, port = text.partition(":")
        try:
            low, high = port_range("metadata_address", port) if colon else (METADATA_PORT, METADATA_PORT)
            valid = _is_ipv4(address) and 0 < low == high
        except ValueError:
            valid = False
        if not valid:
            raise ValueError(f"metadata_address: {short_repr(text)} is not an IPv4 address, with or without :PORT")
        return f"{address}:{low}"


@dataclass(frozen=True)
class ServiceLoopOptions(CalicoOptions):
    """Options of ``service_loop_block``."""

    #: ``drop``, ``reject``, or ``disabled`` for a chain without rules.
    action: str = DROP
    #: Fail instead of warn if a range overlaps an IP pool or contains an address of the node.
    strict: bool = False

    def __post_init__(self) -> None:
        super().__post_init__()
        _check_choice("action", self.action, (DROP, REJECT, DISABLED))


@dataclass(frozen=True)
class HostIPOptions(CalicoOptions):
    """Options of ``calico_host_ips``."""

    #: Prefixes of the names of pod interfaces, whose addresses are not the host's.
    workload_prefixes: Sequence[str] = ("cali",)
    #: Names of other interfaces to leave out, or ``/regular expression/`` for a part of the name.
    exclude_interfaces: Sequence[str] = ("kube-ipvs0",)
    #: Also program the chains for kube-proxy's IPVS mode.
    forward_check: bool = False
    #: The bits of the packet mark that Felix may use.
    iptables_mark_mask: str = DEFAULT_MARK_MASK
    #: Whether Calico encrypts the traffic between nodes, for which it needs one of these bits.
    wireguard: bool = False
    #: Node ports: single ports and ranges ``MIN:MAX``.
    nodeport_ranges: Sequence[int | str] = ("30000:32767",)
    max_ipset_size: int = DEFAULT_SET_SIZE

    def __post_init__(self) -> None:
        super().__post_init__()
        _check_set_size(self.max_ipset_size)
        for prefix in self.workload_prefixes:
            if not isinstance(prefix, str) or not _plain_interface(prefix):
                raise ValueError(f"workload_prefixes: {short_repr(prefix)} is not a prefix of an interface name")
            if self.forward_check and len(prefix) >= _INTERFACE_LENGTH:
                raise ValueError(f"workload_prefixes: {short_repr(prefix)} is too long for a rule, which adds a +")
        for text in self.exclude_interfaces:
            interface_pattern(text)
        for ports in self.nodeport_ranges:
            port_range("nodeport_ranges", ports)
        if self.forward_check and not self.no_endpoint_mark.value:
            raise ValueError(f"iptables_mark_mask: {short_repr(self.iptables_mark_mask)} has too few bits")

    @property
    def no_endpoint_mark(self) -> Mark:
        """The mark of packets that come from no Calico endpoint."""
        return self.version.no_endpoint_mark(mark_mask(self.iptables_mark_mask), self.wireguard)

    def is_host_interface(self, name: str) -> bool:
        """Return whether the addresses of an interface belong to the host."""
        if name.startswith(tuple(self.workload_prefixes)):
            return False
        return not any(interface_pattern(text).search(name) for text in self.exclude_interfaces)


def port_range(option: str, value: int | str) -> tuple[int, int]:
    """Return the first and the last port of ``80``, ``"80"`` or ``"80:90"``. Port 0 is valid."""
    match = _port_range(str(value)) if isinstance(value, (int, str)) and not isinstance(value, bool) else None
    low = int(match.group(1)) if match else 1
    high = int(match.group(2) or low) if match else 0
    if not low <= high <= 65535:
        raise ValueError(f"{option}: {short_repr(value)} is not a port or a range MIN:MAX of ports from 0 to 65535")
    return low, high


def feature_overrides(text: str) -> dict[str, str]:
    """Return the entries of ``feature_detect_override`` by feature. Raises ``ValueError``."""
    values = {}
    for entry in filter(None, text.split(",")):
        feature, equals, value = entry.partition("=")
        if not equals:
            raise ValueError(f"feature_detect_override: {short_repr(entry)} is not NAME=true or NAME=false")
        values[feature] = value
    return values


def mark_mask(text: str) -> int:
    """Return the value of ``iptables_mark_mask``. Raises ``ValueError``."""
    try:
        value = int(text, 0)
    except ValueError:
        value = 0
    if not 0 < value <= 0xFFFFFFFF or value & (value - 1) == 0:
        raise ValueError(f"iptables_mark_mask: {short_repr(text)} is not a number of 32 bits such as "
                         f"{DEFAULT_MARK_MASK}, with at least two bits set")
    return value


def _check_choice(option: str, value: object, choices: Sequence[str]) -> None:
    if value not in choices:
        raise ValueError(f"{option}: {short_repr(value)} is not one of {', '.join(choices)}")


def _check_set_size(value: object) -> None:
    if not isinstance(value, int) or isinstance(value, bool) or not 1 <= value <= 0xFFFFFFFF:
        raise ValueError(f"max_ipset_size: {short_repr(value)} is not an integer from 1 to {0xFFFFFFFF}")


def _check_interface_filter(name: str) -> None:
    if name and not _interface(name):
        raise ValueError(f"interface_filter: {short_repr(name)} is not an interface name, which may end in +")
    if len(name) > _INTERFACE_LENGTH:
        raise ValueError(f"interface_filter: {short_repr(name)} is longer than {_INTERFACE_LENGTH} characters")


def _is_ipv4(text: object) -> bool:
    """Return whether a value is an IPv4 address in its canonical form."""
    try:
        return isinstance(text, str) and parse_address(text) == (IPV4, text, False)
    except ValueError:
        return False


def interface_pattern(text: str) -> re.Pattern[str]:
    """Return the pattern of an entry of ``exclude_interfaces``. Raises ``ValueError``."""
    if isinstance(text, str) and len(text) > 2 and text.startswith("/") and text.endswith("/"):
        try:
            return re.compile(text[1:-1])
        except re.error as error:
            raise ValueError(f"exclude_interfaces: {short_repr(text)} is not a regular expression: {error}") from None
    if not isinstance(text, str) or not _plain_interface(text):
        raise ValueError(f"exclude_interfaces: {short_repr(text)} is neither an interface name nor a /regular "
                         "expression/")
    return re.compile(rf"\A{re.escape(text)}\Z")
