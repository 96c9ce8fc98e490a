# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The table of the options of the Calico modules.

Each field that ``option``, ``detected`` or ``felix_option`` declares is the module option of the same name. The
argument specs, the detection and the fields of a FelixConfiguration that snapshots keep follow from it.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, TypedDict, TypeVar

from ..cluster.inside import FoundInside
from ..messages import short_repr
from ..netfilter.model import FAMILIES, IPV4
from ..netfilter.rules.addresses import parse_address
from ..option_table import AUTO, detected, option
from ..reconcile.states import BESIDE_FELIX, ModuleOptions
from . import names, values
from .parameter import FelixOption, Parameter, Sign, felix_option
from .versions import NEWEST, CalicoVersion, Mark, calico_version, is_at_least

INSERT = "insert"
APPEND = "append"
OVERRULE = "overrule"

IPTABLES = "iptables"
NFTABLES = "nftables"
BPF = "bpf"

POOLS_ONLY = "pools"
POOLS_AND_HOSTS = "pools_and_hosts"

DROP = "drop"
REJECT = "reject"
DISABLED = "disabled"

METADATA_ADDRESS = "127.0.0.1"
METADATA_PORT = 8775
#: The keys of a mapping that go beyond Felix.
MAPPING_KEYS = ("announce", "outgoing", "ports")
KEPT_DISTANT_PODS = "with_distant_pods"
#: The kernel stores 15 characters and a NUL.
_INTERFACE_LENGTH = 15

_interface = re.compile(r"[A-Za-z0-9:._+-]+").fullmatch
_short_interface = re.compile(r"[A-Za-z0-9:._+-]{1,15}").fullmatch
_host = re.compile(r"[a-zA-Z0-9_.-]+").fullmatch
_SET_SIZE = Parameter("maxIpsetSize", lambda text: int(text, 0), 1048576)
_Entries = TypeVar("_Entries", bound="EntryOptions")


@dataclass(frozen=True)
class CalicoOptions(ModuleOptions):
    """Options of all managers."""

    #: Such as ``3.33`` or ``3.31.5``.
    calico_version: str = FelixOption("str", NEWEST, {"default": AUTO}).field()
    #: None for all that the node has.
    families: Sequence[str] | None = detected("list", None, elements="str", choices=list(FAMILIES))
    #: Whether jumps go to the head or to the end of the built-in chains.
    insert_mode: str = felix_option("str", Parameter(
        "chainInsertMode", values.one_of({"insert": INSERT, "append": APPEND}), INSERT, required=True),
        choices=[INSERT, APPEND, OVERRULE])
    #: Write rule ids, by which Felix recognises its own rules.
    rule_hashes: bool = option("bool", True)
    #: ``detect/dataplane.py`` finds out whether it is nftables. The eBPF dataplane has its rules in iptables.
    dataplane: str = felix_option("str", Parameter("bpfEnabled", values.flag(BPF, IPTABLES), IPTABLES, IPTABLES),
                                  choices=[IPTABLES, NFTABLES, BPF])
    #: The mode that kube-proxy has after this play, for the detection. None: the one that it has now.
    kube_proxy_mode: str | None = option("str", choices=[IPTABLES, NFTABLES])
    #: Only Felix's process or its chains have shown that it has IPv6 switched off, so later runs must be told.
    keeps_ipv6_off: bool = False

    @classmethod
    def felix_table(cls) -> dict[str, FelixOption]:
        """Return the options that correspond to Felix's configuration, by name."""
        return {name: entry for name, entry in cls.table().items() if isinstance(entry, FelixOption)}

    def check(self) -> None:
        """Raise ``ValueError`` with the option and its value if one is invalid. That depends on detected values."""
        if not self.version.has_nftables and self.nftables:
            raise ValueError(f"dataplane: 'nftables' is not supported by calico_version {self.calico_version}")
        for name, entry in self.felix_table().items():
            value, choices = getattr(self, name), entry.spec.get("choices")
            if choices and value not in choices:
                raise ValueError(f"{name}: {short_repr(value)} is not one of {', '.join(choices)}")
            if value != entry.default and not self.supports(entry):
                raise ValueError(f"{name}: {short_repr(value)} is not supported by calico_version "
                                 f"{self.calico_version}")

    def supports(self, entry: FelixOption) -> bool:
        """Return whether this version of Calico has the parameter of an option. Raises ``ValueError``."""
        return not entry.since or is_at_least(self.calico_version, entry.since)

    @property
    def version(self) -> CalicoVersion:
        """What this Calico version does differently."""
        return calico_version(self.calico_version)

    @property
    def inserts(self) -> bool:
        """Whether jumps may go above the rules of other programs."""
        return self.insert_mode != APPEND

    @property
    def bpf(self) -> bool:
        """Whether Calico's eBPF dataplane forwards the packets."""
        return self.dataplane == BPF

    @property
    def nftables(self) -> bool:
        """Whether the rules and sets are in the nftables table ``calico``."""
        return self.dataplane == NFTABLES


@dataclass(frozen=True)
class EntryOptions(CalicoOptions):
    """Options of the managers whose input is a list of entries. The first one of ``INPUTS`` is the inline list."""

    exclusive: bool = option("bool", True)
    #: The task has ``state: absent`` for single entries. Its run writes the rules of the others, so it has ``present``.
    removes_entries: bool = False

    @classmethod
    def from_params(cls: type[_Entries], params: Mapping[str, Any], check_mode: bool = False) -> _Entries:
        """Convert the parameters of a task or of a stored configuration. Raises ``KeyError`` and ``ValueError``."""
        options = super().from_params({"exclusive": True, **params}, check_mode)
        if options.exclusive or options.state != "absent":
            return options
        if all(getattr(options, name) is None for name in cls.INPUTS):
            raise ValueError("exclusive: False with state: absent needs the entries to remove, in one of "
                             f"{', '.join(cls.INPUTS)}. To remove all rules, leave out exclusive")
        return replace(options, state="present", removes_entries=True)

    def to_params(self) -> dict[str, Any]:
        """Return the parameters without ``exclusive``. What is stored always has all entries."""
        return {name: value for name, value in super().to_params().items() if name != "exclusive"}

    @classmethod
    def shared_settings(cls) -> list[str]:
        """Return the options that apply to all entries. A task for single entries keeps those that it does not set."""
        names_of_felix = [name for name in cls.felix_table() if name != "enabled"]
        return [*names_of_felix, *(name for name in ("backend", "hosts") if name in cls.table())]


@dataclass(frozen=True)
class NatOptions(EntryOptions):
    """Options of the managers that translate addresses."""

    #: Whether the installed iptables supports ``--random-fully``.
    random_fully: bool = True
    #: Features of iptables that Felix does not use: ``MASQFullyRandom=false,SNATFullyRandom=false``.
    feature_detect_override: str = felix_option(
        "str", Parameter("featureDetectOverride", values.overrides_text, "", ""))

    def check(self) -> None:
        super().check()
        values.feature_overrides(self.feature_detect_override)

    @property
    def random_masquerade(self) -> bool:
        """Whether MASQUERADE rules have ``--random-fully``."""
        return self.random_fully and not self._switched_off("MASQFullyRandom")

    @property
    def random_snat(self) -> bool:
        """Whether SNAT rules have ``--random-fully``."""
        return self.random_fully and not self._switched_off("SNATFullyRandom")

    def _switched_off(self, feature: str) -> bool:
        return values.feature_overrides(self.feature_detect_override).get(feature, "").lower() in ("false", "f", "0")


@dataclass(frozen=True)
class MasqueradeOptions(NatOptions):
    """Options of ``calico_masq``."""

    INPUTS = ("pools", "cluster")

    pools: Sequence[dict[str, Any]] | None = option("list", elements="dict")
    hosts: Sequence[object] = option("list", [], elements="raw")
    allow_empty: bool = option("bool", False)
    #: Destinations that are not masqueraded.
    exclusions: str = felix_option("str", Parameter(
        "natOutgoingExclusions", values.one_of({"ippoolsonly": POOLS_ONLY, "ippoolsandhostips": POOLS_AND_HOSTS}),
        POOLS_ONLY, POOLS_ONLY), since="3.31", sign=Sign(names.NAT_OUTGOING, names.ALL_HOSTS, names.ALL_HOSTS),
        choices=[POOLS_ONLY, POOLS_AND_HOSTS])
    #: IPv4 source address of masqueraded packets; empty for the address of the outgoing interface.
    nat_outgoing_address: str = felix_option("str", Parameter("natOutgoingAddress", values.ipv4_address, "", ""),
                                             sign=Sign(names.NAT_OUTGOING, " -j SNAT ", " snat to "))
    #: Source ports for TCP and UDP: ``32768:65535`` or a single port; empty or 0 for any.
    nat_port_range: int | str = felix_option("str", Parameter("natPortRange", values.ports_text, "", ""),
                                             sign=Sign(names.NAT_OUTGOING, " -p tcp ", " l4proto tcp "))
    #: Masquerade only packets that leave through this interface. A ``+`` at the end matches any rest. Empty: all.
    interface_filter: str = felix_option("str", Parameter(
        "iptablesNATOutgoingInterfaceFilter", values.matching(_short_interface), "", ""),
        sign=Sign(names.NAT_OUTGOING, " -o ", " oifname "))
    external_nodes: Sequence[str] = felix_option("list", Parameter(
        "externalNodesList", values.network_list, [], [], required=True, other_name="externalnodescidrlist"),
        elements="str")
    max_ipset_size: int = felix_option("int", _SET_SIZE)

    def check(self) -> None:
        super().check()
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
        ports = values.port_range("nat_port_range", self.nat_port_range)
        return ports if ports[1] else None

    @property
    def excludes_hosts(self) -> bool:
        """Whether rules match the set of all hosts. The eBPF dataplane sets a mark instead."""
        return self.exclusions == POOLS_AND_HOSTS and not self.bpf


@dataclass(frozen=True)
class FloatingIPOptions(NatOptions):
    """Options of ``floating_ip``."""

    INPUTS = ("mappings", "objects", "cluster")
    LIMITS = ("enabled",)

    mappings: Sequence[object] | None = option("list", elements="dict", options={
        "external": {"type": "str", "required": True}, "internal": {"type": "str"}, "endpoint": {"type": "str"},
        "announce": {"type": "bool"}, "outgoing": {"type": "bool"}, "ports": {"type": "list", "elements": "raw"}},
        required_one_of=[["internal", "endpoint"]])
    pod_networks: Sequence[str] | None = option("list", elements="str")
    #: What only the controller knows about the cluster; see ``inside/detect.py``.
    run_addresses: Mapping[str, Any] | None = option("dict")
    #: None if no entry needs it.
    inside: FoundInside | None = None
    #: The floating IPs with ``internal`` and ``announce`` whose pods are on other nodes.
    with_distant_pods: Sequence[str] = ()
    #: For an audit with ``beside_felix``: ``enabled`` for Felix's own floating IPs. None if these are not compared.
    enabled_in_felix: bool | None = None
    #: What the controller has looked up; see ``pods/cluster_pods.py``.
    named_pods: Mapping[str, Sequence[Any]] | None = option("dict")
    #: The addresses of all exported pods that can be on this node.
    pod_addresses: Sequence[str] | None = option("list", elements="str")
    objects: Sequence[dict[str, Any]] | None = option("list", elements="dict")
    allow_empty: bool = option("bool", False)
    #: False leaves only the floating IPs of OpenStack.
    enabled: bool = FelixOption("bool", True, {}, sign=Sign(names.FIP_SNAT)).field()
    #: IPv4 address of OpenStack's metadata server: ``ADDRESS`` or ``ADDRESS:PORT``. Empty: no rule.
    metadata_address: str = FelixOption("str", "", {}, sign=Sign(names.PREROUTING, " -j DNAT ", " dnat to ")).field()
    conntrack_cleanup: bool = option("bool", True)

    def check(self) -> None:
        super().check()
        self.metadata_target()

    def to_params(self) -> dict[str, Any]:
        """Return the parameters without the keys of mappings that Ansible has added with no value."""
        mappings = self.mappings and [
            {key: value for key, value in raw.items() if value is not None or key not in MAPPING_KEYS}
            if isinstance(raw, dict) else raw for raw in self.mappings]
        return {**super().to_params(), "mappings": mappings}

    def with_kept(self, kept: Mapping[str, Any]) -> FloatingIPOptions:
        """Return a copy with what the last run has found: distant pods, what is inside the cluster, and Felix."""
        return replace(self, with_distant_pods=kept.get(KEPT_DISTANT_PODS, ()), inside=FoundInside.from_kept(kept),
                       beside_felix=bool(kept.get(BESIDE_FELIX)))

    def metadata_target(self) -> str:
        """Return the metadata server as ``ADDRESS:PORT``, empty if there is none."""
        text = self.metadata_address
        if not text:
            return ""
        address, colon, port = text.partition(":")
        try:
            low, high = values.port_range("metadata_address", port) if colon else (METADATA_PORT, METADATA_PORT)
            valid = _is_ipv4(address) and 0 < low == high
        except ValueError:
            valid = False
        if not valid:
            raise ValueError(f"metadata_address: {short_repr(text)} is not an IPv4 address, with or without :PORT")
        return f"{address}:{low}"


@dataclass(frozen=True)
class ServiceLoopOptions(EntryOptions):
    """Options of ``service_loop_block``."""

    INPUTS = ("cidrs", "bgp_configuration", "cluster")

    cidrs: Sequence[str] | None = option("list", elements="str")
    bgp_configuration: object = option("raw")
    pools: Sequence[object] = option("list", [], elements="raw")
    allow_empty: bool = option("bool", False)
    #: ``disabled`` gives a chain without rules.
    action: str = felix_option("str", Parameter(
        "serviceLoopPrevention", values.one_of({name: name for name in (DROP, REJECT, DISABLED)}), DROP, DISABLED),
        sign=Sign(names.CIDR_BLOCK, " -j REJECT", " reject"), choices=[DROP, REJECT, DISABLED])


class HostAddress(TypedDict):
    """An address of the node."""

    address: str
    interface: str


@dataclass(frozen=True)
class HostIPOptions(CalicoOptions):
    """Options of ``calico_host_ips``."""

    LIMITS = ("addresses", "workload_prefixes", "exclude_interfaces")

    addresses: Sequence[HostAddress] | None = option("list", elements="dict", options={
        "address": {"type": "str", "required": True}, "interface": {"type": "str", "required": True}})
    #: Prefixes of the names of pod interfaces, whose addresses are not the host's.
    workload_prefixes: Sequence[str] = felix_option(
        "list", Parameter("interfacePrefix", values.prefix_list, ["cali"], required=True), elements="str")
    #: Names of other interfaces to leave out, or ``/regular expression/`` for a part of the name.
    exclude_interfaces: Sequence[str] = felix_option(
        "list", Parameter("interfaceExclude", values.interface_list, ["kube-ipvs0"], []), elements="str")
    #: Also program the chains for kube-proxy's IPVS mode.
    forward_check: bool = detected("bool", False)
    #: The bits of the packet mark that Felix may use.
    iptables_mark_mask: str = felix_option(
        "str", Parameter("iptablesMarkMask", values.mask_text, values.DEFAULT_MARK_MASK, required=True))
    #: Whether Calico encrypts the traffic between nodes, for which it needs one of these bits.
    wireguard: bool = detected("bool", False)
    #: Node ports: single ports and ranges ``MIN:MAX``.
    nodeport_ranges: Sequence[int | str] = felix_option(
        "list", Parameter("kubeNodePortRanges", values.port_list, ["30000:32767"], []), elements="str")
    max_ipset_size: int = felix_option("int", _SET_SIZE)

    def check(self) -> None:
        super().check()
        _check_set_size(self.max_ipset_size)
        for prefix in self.workload_prefixes:
            if not isinstance(prefix, str) or not values.plain_interface(prefix):
                raise ValueError(f"workload_prefixes: {short_repr(prefix)} is not a prefix of an interface name")
            if self.forward_check and len(prefix) >= _INTERFACE_LENGTH:
                raise ValueError(f"workload_prefixes: {short_repr(prefix)} is too long for a rule, which adds a +")
        for text in self.exclude_interfaces:
            values.interface_pattern(text)
        for ports in self.nodeport_ranges:
            values.port_range("nodeport_ranges", ports)
        if self.forward_check and not self.no_endpoint_mark.value:
            raise ValueError(f"iptables_mark_mask: {short_repr(self.iptables_mark_mask)} has too few bits")

    @property
    def no_endpoint_mark(self) -> Mark:
        """The mark of packets that come from no Calico endpoint."""
        return self.version.no_endpoint_mark(values.mark_mask(self.iptables_mark_mask), self.wireguard)

    def is_host_interface(self, name: str) -> bool:
        """Return whether the addresses of an interface belong to the host."""
        if name.startswith(tuple(self.workload_prefixes)):
            return False
        return not any(values.interface_pattern(text).search(name) for text in self.exclude_interfaces)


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


#: The parameters that are not the value of a single option.
_OTHER_PARAMETERS = (
    Parameter("", str, "", "", other_name="calicoversion"),
    Parameter("", str, "", "", other_name="clustertype"),
    Parameter("", values.matching(_host), "", other_name="felixhostname"),
    Parameter("floatingIPs", values.one_of({"enabled": True, "disabled": False}), False, False),
    Parameter("healthEnabled", values.flag(True, False), False, False),
    Parameter("healthHost", str, "localhost", ""),
    Parameter("healthPort", values.port_number, 9099, 0),
    Parameter("iptablesBackend", values.one_of({name: name for name in (AUTO, "legacy", "nft")}), AUTO, AUTO),
    Parameter("ipv6Support", values.flag(True, False), True, False),
    Parameter("metadataAddr", values.matching(_host), METADATA_ADDRESS, "", required=True),
    Parameter("metadataPort", values.port_number, METADATA_PORT, 0, required=True),
    Parameter("nftablesMarkMask", values.mask_text, values.DEFAULT_MARK_MASK, required=True),
    # The default depends on the version.
    Parameter("nftablesMode", values.one_of({name: name for name in ("auto", "enabled", "disabled")}), ""),
    Parameter("wireguardEnabled", values.flag(True, False), False, False),
    Parameter("wireguardEnabledV6", values.flag(True, False), False, False),
)
#: The options of all modules that correspond to Felix's configuration.
FELIX_OPTIONS = [entry for options in (MasqueradeOptions, FloatingIPOptions, ServiceLoopOptions, HostIPOptions)
                 for entry in options.felix_table().values()]
#: All parameters that are read, by their names in lower case.
PARAMETERS = {parameter.name: parameter
              for parameter in (*_OTHER_PARAMETERS, *(entry.parameter for entry in FELIX_OPTIONS if entry.parameter))}
