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
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import ClusterFile, node_name_of, read_input
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.parameters import OPTIONS
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.sources import (
    LOCAL_SOURCES,
    Configuration,
    Setting,
    of_cluster,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.names import FIP_DNAT
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    AUTO,
    METADATA_ADDRESS,
    METADATA_PORT,
    POOLS_ONLY,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.unread import (
    has_rule,
    options_set_by_task,
    refuse_lost_options,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.versions import (
    NEWEST,
    calico_version,
    supported_version,
)
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import FELIX_PROGRAMS, describe
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import family_of
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.state import NodeState
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.context import RunContext
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.definition import Detection, EarlierRuns

#: kube-proxy creates this interface in IPVS mode.
_IPVS_INTERFACE = "kube-ipvs0"


def detect(params: dict[str, Any], context: RunContext, earlier: EarlierRuns,
           objects: Sequence[Any] | None = None) -> Detection:
    """Detect the options that have no value in the parameters. Raises ``ValueError`` and ``NetfilterError``."""
    if params["state"] not in ("present", "rendered"):
        return Detection(params)
    warnings: list[str] = []
    node, on_node = context.node, params["state"] == "present" and not params["saves"]
    felix = node.programs(FELIX_PROGRAMS)
    if felix and not params["takeover"] and "calico" in node.table_names():
        return Detection(params, {}, not_compared=f"{describe(felix)} in nftables mode. Its rules are in the nftables "
                                                  "table calico, and this module manages those of iptables mode")
    local = node.read(LOCAL_SOURCES)
    file = ClusterFile.from_params(params)
    if objects is None and file:
        objects = read_input(file, warnings)
    node_name = node_name_of(params["node_name"] or Configuration(local, warnings).read("felixhostname").value
                             or node.hostname())
    configuration = Configuration([*local, *of_cluster(objects or (), node_name, warnings)], warnings)
    found = _settings(params, configuration, warnings)
    if params.get("forward_check", False) is None:
        found["forward_check"] = _forward_check(node)
    is_enabled = found["enabled"].value if "enabled" in found else params.get("enabled")
    if "enabled" in found and not is_enabled and on_node and (params["takeover"] or not felix):
        found["enabled"] = _keep_floating_ips(found["enabled"], context, earlier, warnings)
    explicit = [*(["enabled"] if is_enabled else ()), *options_set_by_task(params)]
    if file:
        # An option that a task has set may be reset. But ``enabled`` is also explicit if an object has set it.
        refuse_lost_options(params, context, objects or (), [
            name for name, setting in found.items()
            if setting.source == "default" and (name == "enabled" or name not in earlier.explicit)])
    values = {name: setting.value for name, setting in found.items()}
    return Detection({**params, "node_name": node_name, **values},
                     {name: setting._asdict() for name, setting in found.items()}, warnings, objects=objects,
                     explicit=explicit)


def _keep_floating_ips(disabled: Setting, context: RunContext, earlier: EarlierRuns, warnings: list[str]) -> Setting:
    """Keep floating IPs enabled on a node that already has them, until a task sets ``enabled``."""
    if earlier.params.get("enabled"):
        source = "last-applied configuration"
    elif "enabled" not in earlier.explicit and not earlier.params and disabled.source == "default" and has_rule(
            context, FIP_DNAT):
        source = "rules on the node"
    else:
        return disabled
    warnings.append(f"enabled: Felix's setting floatingIPs is Disabled ({disabled.source}), but this node keeps its "
                    f"floating IPs ({source}). Set enabled: true to confirm that, or false to remove them")
    return Setting(True, source)


def _settings(params: Mapping[str, Any], configuration: Configuration, warnings: list[str]) -> dict[str, Setting]:
    """Return the settings of the options that have no value."""
    values = dict(params)
    found: dict[str, Setting] = {}
    for option in (*_SPECIAL, *OPTIONS):
        if option in values and values[option] in (None, AUTO):
            found[option] = (_SPECIAL[option](configuration, values, warnings) if option in _SPECIAL
                             else configuration.read(OPTIONS[option]))
            values[option] = found[option].value
    return found


def _version(configuration: Configuration, _params: Mapping[str, Any], warnings: list[str]) -> Setting:
    """Return the version that calico-node writes into the ClusterInformation whenever it starts."""
    text, source = configuration.read("calicoversion")
    if not text:
        return Setting(NEWEST, source)
    version = supported_version(text)
    if version is None:
        warnings.append(f"{source}: {short_repr(text)} is not a version of Calico that is known. The rules of {NEWEST} "
                        "are used. Set calico_version if that is wrong")
        return Setting(NEWEST, "default")
    if not text.lstrip("v").startswith(version):
        warnings.append(f"calico_version: Calico {short_repr(text)} is not supported. The rules of {version} are used")
    return Setting(version, source)


def _families(configuration: Configuration, _params: Mapping[str, Any], _warnings: list[str]) -> Setting:
    """Return the families of Felix; None for all that the node has."""
    ipv6, source = configuration.read("ipv6support")
    return Setting(None if ipv6 else [IPV4], source)


def _exclusions(configuration: Configuration, params: Mapping[str, Any], _warnings: list[str]) -> Setting:
    """Return the exclusions. Versions that have none ignore the parameter."""
    if calico_version(params["calico_version"]).has_exclusions:
        return configuration.read(OPTIONS["exclusions"])
    return Setting(POOLS_ONLY, "default")


def _enabled(configuration: Configuration, params: Mapping[str, Any], _warnings: list[str]) -> Setting:
    """Return whether floating IPs are enabled. The parameter of Felix does not concern those that a task lists."""
    return Setting(True, "default") if params["cluster"] is None else configuration.read(OPTIONS["enabled"])


def _forward_check(node: NodeState) -> Setting:
    """Return whether Felix has the chains for IPVS mode, unless it uses the eBPF dataplane."""
    if _IPVS_INTERFACE in node.interfaces():
        return Setting(True, f"interface {_IPVS_INTERFACE}")
    return Setting(False, "default")


def _wireguard(configuration: Configuration, params: Mapping[str, Any], _warnings: list[str]) -> Setting:
    """Return whether Felix uses WireGuard for one of the families."""
    ipv4 = configuration.read("wireguardenabled")
    if ipv4.value or not calico_version(params["calico_version"]).has_wireguard_ipv6:
        return ipv4
    return configuration.read("wireguardenabledv6")


def _metadata_address(configuration: Configuration, _params: Mapping[str, Any], _warnings: list[str]) -> Setting:
    """Return OpenStack's metadata server; empty if nothing indicates that this is a node of OpenStack."""
    address, source = configuration.read("metadataaddr")
    port = configuration.read("metadataport").value
    openstack = ("openstack" in configuration.read("clustertype").value.lower()
                 or address not in ("", METADATA_ADDRESS) or port not in (0, METADATA_PORT)
                 or "tap" in configuration.read("interfaceprefix").value)
    return Setting(f"{address}:{port}" if openstack and family_of(address) == IPV4 else "", source)


#: How to detect options that do not correspond to a single parameter. The version comes first: others depend on it.
_SPECIAL: dict[str, Callable[[Configuration, Mapping[str, Any], list[str]], Setting]] = {
    "calico_version": _version,
    "families": _families,
    "exclusions": _exclusions,
    "enabled": _enabled,
    "metadata_address": _metadata_address,
    "wireguard": _wireguard,
}
