# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds the values of the options that the user did not set, in the configuration of Felix.

The sources are, as for Felix itself: the environment and the configuration file of the running Felix, the
FelixConfiguration of the node, the one whose ``nodeSelector`` matches the node, the FelixConfiguration ``default``, and
Felix's default.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ansible_collections.metal.nodenet.plugins.module_utils.cluster.input import ClusterFile, node_name_of, read_input
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.parameters import OPTIONS
from ansible_collections.metal.nodenet.plugins.module_utils.felix.detect.sources import (
    Configuration,
    Setting,
    of_cluster,
    of_process,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.module import PROGRAMS
from ansible_collections.metal.nodenet.plugins.module_utils.felix.names import FIP_DNAT
from ansible_collections.metal.nodenet.plugins.module_utils.felix.options import (
    AUTO,
    METADATA_ADDRESS,
    METADATA_PORT,
    POOLS_ONLY,
)
from ansible_collections.metal.nodenet.plugins.module_utils.felix.versions import (
    NEWEST,
    calico_version,
    supported_version,
)
from ansible_collections.metal.nodenet.plugins.module_utils.messages import short_repr
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.model import IPV4
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.rules.addresses import family_of
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.other_programs import (
    describe,
    interfaces,
    nft_tables,
    running_programs,
)
from ansible_collections.metal.nodenet.plugins.module_utils.reconcile.states import (
    Detection,
    EarlierRuns,
    ReadRules,
)

#: kube-proxy creates this interface in IPVS mode.
_IPVS_INTERFACE = "kube-ipvs0"


def detect(params: dict[str, Any], rules: ReadRules, earlier: EarlierRuns) -> Detection:
    """Detect the options that have no value in the parameters. Raises ``ValueError`` and ``NetfilterError``."""
    if params["state"] not in ("present", "rendered"):
        return Detection(params)
    warnings: list[str] = []
    on_node = reads_node(params)
    felix = running_programs(PROGRAMS) if on_node else []
    if felix and not params["takeover"] and "calico" in nft_tables():
        return Detection(params, {}, not_compared=f"{describe(felix)} in nftables mode. Its rules are in the nftables "
                                                  "table calico, and this module manages those of iptables mode")
    local = list(of_process(felix))
    file = ClusterFile.from_params(params)
    objects = read_input(file, warnings) if file else None
    node_name = node_name_of(params["node_name"] or Configuration(local, warnings).read("felixhostname").value)
    configuration = Configuration([*local, *of_cluster(objects or (), node_name, warnings)], warnings)
    found = _settings(params, configuration, warnings)
    is_enabled = found["enabled"].value if "enabled" in found else params.get("enabled")
    if "enabled" in found and not is_enabled and on_node and (params["takeover"] or not felix):
        found["enabled"] = _keep_floating_ips(found["enabled"], rules, earlier, warnings)
    values = {name: setting.value for name, setting in found.items()}
    return Detection({**params, "node_name": node_name, **values},
                     {name: setting._asdict() for name, setting in found.items()}, warnings, objects=objects,
                     explicit=["enabled"] if is_enabled else [])


def _keep_floating_ips(disabled: Setting, rules: ReadRules, earlier: EarlierRuns, warnings: list[str]) -> Setting:
    """Keep floating IPs enabled on a node that got them by default, as in the first release."""
    if earlier.params.get("enabled"):
        source = "last-applied configuration"
    elif "enabled" not in earlier.explicit and any(f"\n-A {FIP_DNAT} " in one.dump.text for one in rules()) and (
            disabled.source == "default" and not earlier.params):
        source = "rules on the node"
    else:
        return disabled
    warnings.append(f"enabled: Felix's setting floatingIPs is Disabled ({disabled.source}), but this node keeps its "
                    f"floating IPs ({source}). Set enabled: true to confirm that, or false to remove them")
    return Setting(True, source)


def reads_node(params: Mapping[str, Any]) -> bool:
    """Return whether the desired state depends on this machine. Saved rules are those of another one."""
    return params["state"] == "present" and not params["saves"]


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


def _forward_check(_configuration: Configuration, params: Mapping[str, Any], _warnings: list[str]) -> Setting:
    """Return whether Felix has the chains for IPVS mode, unless it uses the eBPF dataplane."""
    if reads_node(params) and _IPVS_INTERFACE in interfaces():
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
    "forward_check": _forward_check,
    "metadata_address": _metadata_address,
    "wireguard": _wireguard,
}
