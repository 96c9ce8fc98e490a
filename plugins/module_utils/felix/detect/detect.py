# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the values of the options that the user did not set, in the configuration of Felix.

The sources are, as for Felix itself: the environment and the configuration file of the running Felix, the
FelixConfiguration of the node, the one whose ``nodeSelector`` matches the node, the FelixConfiguration ``default``, and
Felix's default.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple, TypeVar

from ...cluster.input import cluster_objects, node_name_of
from ...cluster.own_node import find_own_node
from ...messages import short_repr
from ...netfilter.errors import BackendError
from ...netfilter.kernel.programs import FELIX_PROGRAMS
from ...netfilter.model import FAMILIES, IPV4, IPV6
from ...netfilter.rules.addresses import family_of
from ...node_state.state import NodeState
from ...reconcile.context import RunContext
from ...reconcile.definition import Detection, EarlierRuns
from ...reconcile.origin import Origin
from .. import names
from ..desired import ManagerRules
from ..options import BPF, METADATA_ADDRESS, METADATA_PORT, NFTABLES, CalicoOptions
from ..unread import options_set_by_task, refuse_lost_options
from ..versions import NEWEST, calico_version, supported_version
from .dataplane import Clues, dataplane_with_rules, detect_dataplane
from .families import families_by_evidence
from .newer import with_newer_version
from .rules_on_node import in_nftables, table_error
from .sources import LOCAL_SOURCES, Configuration, Setting, of_cluster

#: kube-proxy creates this interface in IPVS mode.
_IPVS_INTERFACE = "kube-ipvs0"
#: The options whose parameters Felix ignores in nftables.
_ONLY_IPTABLES = ("insert_mode", "max_ipset_size")
_BPF_WITH_NFTABLES = ("Felix uses eBPF together with nftables. Its rules are in the nftables table calico, and this "
                      "module has the rules of the eBPF dataplane only for iptables")

_Options = TypeVar("_Options", bound=CalicoOptions)


class Adjustment(NamedTuple):
    """What one module adds to the detection that all modules share."""

    #: They replace the detected settings of the same options.
    settings: Mapping[str, Setting] = {}
    #: See ``Detection.explicit``.
    explicit: Sequence[str] = ()
    warnings: Sequence[str] = ()


#: Return the adjustment of a module, given the detected settings.
Adjust = Callable[[_Options, Mapping[str, Setting], RunContext, EarlierRuns], Adjustment]


def detect(absent_rules: Callable[[str], ManagerRules], options: _Options, context: RunContext, earlier: EarlierRuns,
           objects: Sequence[Any] | None = None, adjust: Adjust[_Options] | None = None) -> Detection[_Options]:
    """Detect the options that have no value. Raises ``ValueError`` and ``NetfilterError``."""
    absent = [absent_rules(family) for family in FAMILIES]
    if not options.has_desired_state:
        if "dataplane" in options.unset:
            options = options.with_detected({"dataplane": dataplane_with_rules(context, absent)})
        return Detection(options, table=_table(options))

    node = context.node
    warnings: list[str] = []
    has_felix, local = bool(node.programs(FELIX_PROGRAMS)), node.read(LOCAL_SOURCES)
    objects = cluster_objects(options, objects, warnings)
    node_name = node_name_of(options.node_name or Configuration(local, warnings).read("felixhostname").value
                             or node.hostname())
    node_name, is_node, objects = find_own_node(node_name, options, objects, warnings, node)
    known_objects = objects or ()
    configuration = Configuration([*local, *of_cluster(known_objects, node_name, warnings)], warnings)

    settings = _version_and_dataplane(options, context, configuration, earlier, absent, warnings)
    options = options.with_detected(_values(settings))
    if reason := _reason_not_to_compare(options, node, "dataplane" in settings, bool(absent[0].owned_sets)):
        return Detection(options, not_compared=reason, is_node=is_node)

    settings.update(_settings(options, configuration, node, warnings))
    options = _with_families(options, settings, context, earlier, known_objects, absent_rules(IPV6))
    adjustment = adjust(options, settings, context, earlier) if adjust else Adjustment()
    settings.update(adjustment.settings)
    warnings += adjustment.warnings
    defaulted = [name for name, setting in settings.items() if setting.source is Origin.DEFAULT]
    refuse_lost_options(options, context, known_objects, defaulted, earlier)

    detection = Detection(options.with_detected({"node_name": node_name, **_values(settings)}),
                          {name: setting._asdict() for name, setting in settings.items()}, warnings, objects=objects,
                          table=_table(options), explicit={*adjustment.explicit, *options_set_by_task(options)},
                          is_node=is_node)
    return with_newer_version(detection, configuration.read("calicoversion").value, has_felix, bool(earlier.params))


def _values(settings: Mapping[str, Setting]) -> dict[str, Any]:
    return {name: setting.value for name, setting in settings.items()}


def _table(options: CalicoOptions) -> str:
    return names.TABLE if options.nftables else ""


def _version_and_dataplane(options: CalicoOptions, context: RunContext, configuration: Configuration,
                           earlier: EarlierRuns, absent: Sequence[ManagerRules],
                           warnings: list[str]) -> dict[str, Setting]:
    """Return the settings of the two options on which the others depend, as far as they have no value."""
    settings: dict[str, Setting] = {}
    knows_version = True
    if "calico_version" in options.unset:
        version = settings["calico_version"] = _version(configuration, warnings)
        options = options.with_detected({"calico_version": version.value})
        knows_version = version.source is not Origin.DEFAULT
    if "dataplane" in options.unset:
        settings["dataplane"] = configuration.read("bpfenabled")
        if settings["dataplane"].value != BPF:
            clues = Clues(configuration.read("nftablesmode"), knows_version, earlier, absent)
            dataplane = detect_dataplane(options, context, clues)
            if dataplane.value == NFTABLES or names.TABLE in context.node.table_names():
                settings["dataplane"] = dataplane
    return settings


def _reason_not_to_compare(options: CalicoOptions, node: NodeState, is_detected: bool, has_sets: bool) -> str:
    """Return why the module cannot work in its dataplane; empty if it can. ``is_detected``: no task has set it."""
    if options.nftables:
        return table_error(node) if is_detected else ""
    if options.bpf and is_detected and not options.takeover and in_nftables(node).of_felix:
        return _BPF_WITH_NFTABLES
    if options.saves and has_sets:
        try:
            node.all_sets()
        except BackendError as error:
            return str(error)
    return ""


def _with_families(options: _Options, settings: dict[str, Setting], context: RunContext, earlier: EarlierRuns,
                   objects: Sequence[Any], absent: ManagerRules) -> _Options:
    """Replace the default of ``families`` in the settings if Felix has IPv6 switched off. Return the new options."""
    setting = settings.get("families")
    if setting is None:
        return options
    if setting.source is not Origin.DEFAULT:
        is_local = setting.source in {source.name for source in context.node.read(LOCAL_SOURCES)}
        return replace(options, keeps_ipv6_off=is_local and setting.value == [IPV4])
    shown = families_by_evidence(options, context, earlier, objects, absent)
    settings["families"] = shown or setting
    return replace(options, keeps_ipv6_off=shown is not None)


def _settings(options: CalicoOptions, configuration: Configuration, node: NodeState,
              warnings: list[str]) -> dict[str, Setting]:
    """Return the settings of the options that have no value."""
    settings: dict[str, Setting] = {}
    for name, derive in _DERIVED.items():
        if name in options.unset:
            settings[name] = derive(configuration, options, node)
    for name, entry in options.felix_table().items():
        is_ignored = options.nftables and name in _ONLY_IPTABLES
        if name in options.unset and entry.parameter:
            settings[name] = (configuration.read(_parameter_for(entry.parameter.name, options, configuration))
                              if options.supports(entry) and not is_ignored
                              else Setting(entry.default, Origin.DEFAULT))
        elif is_ignored and getattr(options, name) != entry.default:
            warnings.append(f"{name}: {short_repr(getattr(options, name))} has no effect in the dataplane nftables")
    return settings


def _parameter_for(name: str, options: CalicoOptions, configuration: Configuration) -> str:
    """Return the parameter that Felix reads in this dataplane in place of one for iptables."""
    if name != "iptablesmarkmask" or not options.nftables:
        return name
    version = options.version
    is_automatic = version.follows_kube_proxy and configuration.read("nftablesmode").value != "enabled"
    return name if is_automatic and not version.auto_uses_nftables_mask else "nftablesmarkmask"


def _version(configuration: Configuration, warnings: list[str]) -> Setting:
    """Return the version that calico-node writes into the ClusterInformation whenever it starts."""
    text, source = configuration.read("calicoversion")
    if not text:
        return Setting(NEWEST, source)
    version = supported_version(text)
    if version is None:
        warnings.append(f"{source}: {short_repr(text)} is not a version of Calico that is known. The rules of {NEWEST} "
                        "are used. Set calico_version if that is wrong")
        return Setting(NEWEST, Origin.DEFAULT)
    if not text.lstrip("v").startswith(version) and version != NEWEST:
        warnings.append(f"calico_version: Calico {short_repr(text)} is not supported. The rules of {version} are used")
    return Setting(version, source)


def _families(configuration: Configuration, _options: CalicoOptions, _node: NodeState) -> Setting:
    """Return the families of Felix; None for all that the node has."""
    ipv6, source = configuration.read("ipv6support")
    return Setting(None if ipv6 else [IPV4], source)


def _enabled(configuration: Configuration, options: CalicoOptions, _node: NodeState) -> Setting:
    """Return whether floating IPs are enabled. The parameter of Felix does not concern those that a task lists."""
    return Setting(True, Origin.DEFAULT) if options.has_inline_data else configuration.read("floatingips")


def _forward_check(_configuration: Configuration, _options: CalicoOptions, node: NodeState) -> Setting:
    """Return whether Felix has the chains for IPVS mode, unless it uses the eBPF dataplane."""
    if _IPVS_INTERFACE in node.interfaces():
        return Setting(True, f"interface {_IPVS_INTERFACE}")
    return Setting(False, Origin.DEFAULT)


def _wireguard(configuration: Configuration, options: CalicoOptions, _node: NodeState) -> Setting:
    """Return whether Felix uses WireGuard for one of the families."""
    ipv4 = configuration.read("wireguardenabled")
    if ipv4.value or not calico_version(options.calico_version).has_wireguard_ipv6:
        return ipv4
    return configuration.read("wireguardenabledv6")


def _metadata_address(configuration: Configuration, _options: CalicoOptions, _node: NodeState) -> Setting:
    """Return OpenStack's metadata server; empty if nothing indicates that this is a node of OpenStack."""
    address, source = configuration.read("metadataaddr")
    port = configuration.read("metadataport").value
    openstack = ("openstack" in configuration.read("clustertype").value.lower()
                 or address not in ("", METADATA_ADDRESS) or port not in (0, METADATA_PORT)
                 or "tap" in configuration.read("interfaceprefix").value)
    return Setting(f"{address}:{port}" if openstack and family_of(address) == IPV4 else "", source)


#: How to detect options that do not correspond to a single parameter.
_DERIVED: dict[str, Callable[[Configuration, CalicoOptions, NodeState], Setting]] = {
    "families": _families,
    "enabled": _enabled,
    "metadata_address": _metadata_address,
    "wireguard": _wireguard,
    "forward_check": _forward_check,
}
