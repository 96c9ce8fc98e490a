# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A null or an empty string, at any depth, never removes an entry and never lifts a restriction."""

from __future__ import annotations

import contextlib
import copy
import hashlib
import importlib
import ipaddress
import json
from pathlib import Path
from typing import Any

import pytest
from ansible.errors import AnsibleActionFail
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.agent.last_applied import MODULE_ORDER
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.kinds import kinds_read, with_markers
from ansible_collections.metal.nodenet.plugins.module_utils.runtime_files import read_runtime_file, write_runtime_file
from ansible_collections.metal.nodenet.plugins.module_utils.state_dir import CACHE_SUFFIX
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.request import RoleRequest
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.steps import selected_modules
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import compress, reduce_objects
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.selection.tags import PARTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.blank_variables import blanks_in_cluster
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.role_defaults import ROLE_DEFAULTS
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import (
    Variables,
    role_options,
    task_options,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.variable_values import check_node_values
from support.drivers.role import DrivenFleet
from support.harness.ansible_versions import trust_as_template
from support.harness.node import node as new_node
from support.samples.builders import endpoint_slice, service
from support.samples.gates import proxy_config

KUBE, OBJECTS = "kube_nat_chains", "nodenet_cluster_objects"
CONFORMANCE = Path(__file__).parents[3] / "conformance"
MAPPINGS, CIDRS, POOLS = ("calico_nat_floating_ip_mappings", "calico_nat_service_loop_block_cidrs",
                          "calico_nat_masq_pools")
FIRST, SECOND = ({"external": f"198.51.100.{number}", "internal": f"10.244.1.{number}"} for number in (10, 11))
#: What a restriction of the inventories keeps out of the rules.
FORBIDDEN = ("198.51.100.77", "10.244.1.66", "198.51.100.66", "192.0.2.99")


def calico(kind, name, **spec):
    return {"apiVersion": "projectcalico.org/v3", "kind": kind, "metadata": {"name": name}, "spec": spec}


def pod(name, node_name, external, internal):
    return {"kind": "Pod", "spec": {"nodeName": node_name}, "status": {"podIP": internal}, "metadata": {
        "name": name, "namespace": "shop", "annotations": {"cni.projectcalico.org/floatingIPs": f'["{external}"]'}}}


WEB = service(namespace="shop", lb=["203.0.113.9"], externalIPs=["203.0.113.7", "198.51.100.77"],
              loadBalancerSourceRanges=["192.0.2.0/25"], externalTrafficPolicy="Local", sessionAffinity="ClientIP",
              ports=[{"name": "http", "port": 80, "protocol": "UDP", "nodePort": 30080}])
WEB_SLICE = endpoint_slice({"addresses": ["10.244.1.5"], "nodeName": "node1"},
                           {"addresses": ["10.244.1.66"], "conditions": {"ready": False}},
                           namespace="shop", protocol="UDP")
DB, DB_SLICE = service("db", clusterIP="10.96.0.11"), endpoint_slice("10.244.1.6", name="db-a", service_name="db")
POOL = calico("IPPool", "pods", cidr="10.244.0.0/16", natOutgoing=True)
CLUSTER = [WEB, WEB_SLICE, POOL, calico("FelixConfiguration", "default", floatingIPs="Enabled"),
           calico("BGPConfiguration", "default"), pod("other", "node2", "198.51.100.66", "10.244.2.5"),
           {"kind": "Node", "metadata": {"name": "node1"},
            "status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.11"}]}}]
LIMITS = {"kube_nat_allowed_external_ips": ["203.0.113.0/24"], "kube_nat_nodeport_addresses": ["192.0.2.0/28"]}
INLINE = {
    **LIMITS, "node_name": "node1", "node_families": ["ipv4"], "kube_nat_services": [WEB],
    "kube_nat_endpoint_slices": [WEB_SLICE], "kube_nat_localhost_nodeports": False,
    "kube_nat_detect_local": {"mode": "cluster_cidr", "cidrs": ["10.244.0.0/16"]},
    POOLS: [POOL, {"cidr": "10.245.0.0/16", "masquerade": True}], "calico_nat_masq_exclusions": "pools_and_hosts",
    "calico_nat_masq_hosts": ["192.0.2.12"], "calico_nat_masq_external_nodes": ["192.0.2.13"],
    "calico_nat_masq_interface_filter": "eth0", "calico_nat_masq_nat_outgoing_address": "192.0.2.11",
    "calico_nat_floating_ip_objects": [pod("web", "node1", *FIRST.values())],
    "calico_nat_service_loop_block_bgp_configuration": calico(
        "BGPConfiguration", "default", serviceClusterIPs=[{"cidr": "10.96.0.0/12"}, {"cidr": "10.112.0.0/12"}]),
    "calico_nat_host_ips_exclude_interfaces": ["vip0"]}
INVENTORIES = {
    "inline": INLINE,
    "inline-after-reboot": INLINE,
    "cluster": {**LIMITS, "node_cluster": "cluster.json", "kube_nat_masquerade_all": True, MAPPINGS: [FIRST],
                CIDRS: ["10.96.0.0/12"], POOLS: [{"cidr": "10.245.0.0/16", "masquerade": True}]},
    "cluster-nftables": {**LIMITS, "node_cluster": "cluster.json", "kube_nat_mode": "nftables", MAPPINGS: [FIRST],
                         "calico_nat_dataplane": "nftables", CIDRS: ["10.96.0.0/12"]},
    "objects": {OBJECTS: [*CLUSTER, pod("web", "node1", *FIRST.values())], "calico_nat_host_ips": False},
    "suffixes": {"node_cluster": "cluster.json", "kube_nat_services": [WEB], "kube_nat_services__db": [DB],
                 "kube_nat_endpoint_slices__web": [WEB_SLICE], "kube_nat_endpoint_slices__db": [DB_SLICE],
                 "kube_nat_allowed_external_ips__web": ["203.0.113.0/24"], MAPPINGS: [FIRST],
                 f"{MAPPINGS}__web": [SECOND], f"{CIDRS}__a": ["10.96.0.0/12"], f"{CIDRS}__b": ["203.0.113.0/24"],
                 f"{POOLS}__a": [POOL], f"{POOLS}__b": [{"cidr": "10.245.0.0/16", "masquerade": True}]}}


class Role:
    """Resolves variables as the role ``node`` does, and forks its modules."""

    def __init__(self, node, folder):
        self.node, self.folder = node, folder
        (folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": CLUSTER}))
        self.base = {**ROLE_DEFAULTS, "node_name": "node1", "node_calico_nat": True, "kube_nat_remote_src": True,
                     "calico_nat_remote_src": True, "node_state_dir": str(folder / "state")}

    def options(self, inventory):
        own = {name: trust_as_template(value) if isinstance(value, str) else value for name, value in inventory.items()}
        if own.get("node_cluster"):
            own["node_cluster"] = str(self.folder / own["node_cluster"])
        blanks = []
        if OBJECTS in own:
            own["node_cluster"], blanks = self.snapshot(own.pop(OBJECTS))
        values = {**self.base, **own}
        variables = Variables(values, Templar(None, variables=values))
        modules = selected_modules(variables, PARTS, RoleRequest(), has_cluster=False)
        check_node_values(variables, modules)
        return {module: role_options(module, {}, variables, blanks) for module in modules}

    def snapshot(self, objects):
        """Return the file and the blanks of the objects in ``nodenet_cluster_objects``."""
        data = compress(OBJECTS, with_markers(reduce_objects(copy.deepcopy(objects)), kinds_read(objects)))
        sha256 = hashlib.sha256(data).hexdigest()
        path = self.folder / "state" / "cache" / f"{sha256}{CACHE_SUFFIX}"
        for folder in (path.parent.parent, path.parent):
            folder.mkdir(mode=0o700, exist_ok=True)
        path.write_bytes(data)
        return str(path), list(blanks_in_cluster(OBJECTS, objects))

    def run(self, module, options, check=False):
        plugin = importlib.import_module(f"ansible_collections.metal.nodenet.plugins.modules.{module}")
        result = self.node.run_module(plugin, json.loads(json.dumps(options.values)), check)
        return {**result, "msg": options.name_variables(result.get("msg", ""))}

    def apply(self, inventory):
        for module, options in self.options(inventory).items():
            result = self.run(module, options)
            assert not result.get("failed"), result["msg"]

    def forget_runs(self, *kinds):
        def remove():
            for module in MODULE_ORDER:
                for kind in kinds:
                    write_runtime_file(f"{kind}-{module}", {})
        self.node.run_inside(remove)


@pytest.fixture(scope="module")
def applied(tmp_path_factory):
    """Return a function that gives the role on a node with an inventory. The cases only use check mode."""
    roles = {}

    def role_with(name):
        if name not in roles:
            roles[name] = role = Role(nodes.enter_context(new_node()), tmp_path_factory.mktemp(name))
            role.node.add_interface("eth0", ["192.0.2.11/24"])
            role.node.add_interface("vip0", ["192.0.2.99/32"] if name.startswith("inline") else [])
            role.apply(INVENTORIES[name])
            if name.endswith("after-reboot"):
                role.forget_runs("input", "entries", "explicit", "origins")
        return roles[name]

    with contextlib.ExitStack() as nodes:
        yield role_with


def places(value, path=()):
    yield path
    if isinstance(value, (dict, list)):
        for key in value if isinstance(value, dict) else range(len(value)):
            yield from places(value[key], (*path, key))


def replaced(value, path, blank):
    if not path:
        return blank
    changed = copy.copy(value)
    changed[path[0]] = replaced(value[path[0]], path[1:], blank)
    return changed


def blanks_at(path):
    """Return the blanks for a place. In Kubernetes, a label, an annotation and the name of a port may be empty."""
    may_be_empty = path[-2:-1] in (("labels",), ("annotations",)) or (path[-1], *path[-3:-2]) == ("name", "ports")
    return (None,) if may_be_empty else (None, "")


def fault_of(role, before, inventory, variable):
    """Return what is wrong with the outcome of a case; empty if nothing is."""
    try:
        changed = {module: options for module, options in role.options(inventory).items()
                   if options != before.get(module)}
    except (AnsibleActionFail, ValueError) as error:
        return "" if variable in str(error) else f"the variable is not named: {error}"
    for module, options in changed.items():
        result = role.run(module, options, check=True)
        if result.get("failed"):
            return "" if variable in result["msg"] else f"the variable is not named: {result['msg']}"
        for entry in result["diff"]:
            old, new = (set(entry[side].splitlines()) for side in ("before", "after"))
            if harmful := [*(old - new), *(line for line in new - old if any(text in line for text in FORBIDDEN))]:
                return f"the run passes, and changes {harmful[0]}"
    return ""


@pytest.mark.seeded(cases=2)
@pytest.mark.slow
@pytest.mark.parametrize(("name", "variable"), [(name, variable) for name, inventory in INVENTORIES.items()
                                                for variable in inventory if variable != OBJECTS])
def test_each_value_at_each_depth_can_be_lost(applied, name, variable):
    role, inventory = applied(name), INVENTORIES[name]
    before = role.options(inventory)
    faults = {f"{path} = {blank!r}": fault_of(role, before, replaced(inventory, path, blank), variable)
              for path in places(inventory[variable], (variable,)) for blank in blanks_at(path)}
    assert not any(faults.values()), "\n".join(f"{case}: {fault}" for case, fault in faults.items() if fault)


@pytest.mark.seeded(cases=5)
@pytest.mark.parametrize("path", [
    (0, "spec", "loadBalancerSourceRanges"), (0, "metadata", "namespace"), (0, "status"), (1, "endpoints"),
    (1, "endpoints", 1, "conditions", "ready"), (1, "ports", 0, "name"), (2, "spec", "natOutgoing"),
    (3, "spec", "floatingIPs"), (7, "metadata", "annotations")], ids=str)
def test_a_value_in_the_cluster_objects_can_be_lost(applied, path):
    role, inventory = applied("objects"), INVENTORIES["objects"]
    assert not fault_of(role, role.options(inventory), replaced(inventory, (OBJECTS, *path), None), OBJECTS)


@pytest.fixture
def role(nft_node, tmp_path):
    return Role(nft_node, tmp_path)


#: No limit has an effect on the first day: the Service has no forbidden address, no node port and no load balancer IP.
FIRST_DAY = {**LIMITS, "kube_nat_localhost_nodeports": False, "node_calico_nat": False, "node_families": ["ipv4"],
             "kube_nat_allowed_external_ips__more": ["203.0.114.0/24"], "kube_nat_endpoint_slices": [],
             "kube_nat_services": [service(type="LoadBalancer", loadBalancerSourceRanges=["192.0.2.0/25"])]}


def later_day(inventory):
    """Return the inventory with a Service that each limit restricts."""
    [early] = inventory["kube_nat_services"]
    spec = {**early["spec"], "externalIPs": ["198.51.100.77", "203.0.114.7"],
            "ports": [{"name": "http", "port": 80, "nodePort": 30080}]}
    return {**inventory, "kube_nat_endpoint_slices": [endpoint_slice("10.244.1.5")],
            "kube_nat_services": [{**early, "spec": spec, "status": WEB["status"]}]}


@pytest.mark.slow
@pytest.mark.parametrize("is_rebooted", [False, True])
def test_a_limit_that_is_lost_without_an_effect_still_applies_on_a_later_day(role, is_rebooted):
    role.apply(later_day(FIRST_DAY))
    expected = role.node.saves()
    role.apply(FIRST_DAY)
    if is_rebooted:
        role.forget_runs("input", "explicit", "origins")
    ranges = ("kube_nat_services", 0, "spec", "loadBalancerSourceRanges")
    limits = [path for variable in (*LIMITS, "kube_nat_localhost_nodeports", "kube_nat_allowed_external_ips__more")
              for path in places(FIRST_DAY[variable], (variable,))]
    for path in (*limits, ranges, (*ranges, 0)):
        lost = replaced(FIRST_DAY, path, "" if isinstance(path[-1], int) else None)
        for inventory in (lost, later_day(lost)):
            result = role.run(KUBE, role.options(inventory)[KUBE])
            assert result.get("failed") and path[0].partition("__")[0] in result["msg"], (path, result["msg"])
    role.apply(later_day(FIRST_DAY))
    assert role.node.saves() == expected


def test_a_null_for_a_limit_that_never_had_a_value_passes_after_a_reboot(role):
    inventory = {"node_calico_nat": False, "kube_nat_services": [DB], "kube_nat_endpoint_slices": [DB_SLICE]}
    role.apply(inventory)
    role.forget_runs("input", "explicit", "origins")
    role.apply({**inventory, **dict.fromkeys((*LIMITS, "kube_nat_feature_gates", "kube_nat_localhost_nodeports"))})


#: The module and the value of each limit that can be detected. ``detectable`` gives the cluster the same values.
DETECTED_LIMITS = {"kube_nat_nodeport_addresses": (KUBE, ["192.0.2.0/28"]),
                   "kube_nat_localhost_nodeports": (KUBE, False),
                   "kube_nat_feature_gates": (KUBE, {"AllowServiceExternalIPs": False}),
                   "calico_nat_floating_ip_enabled": ("floating_ip", False),
                   "calico_nat_host_ips_workload_prefixes": ("calico_host_ips", ["cali", "tap"]),
                   "calico_nat_host_ips_exclude_interfaces": ("calico_host_ips", ["vip0"])}


def detectable(role: Role, floating_ips: str = "Disabled") -> dict[str, Any]:
    """Return an inventory whose cluster file has the values of ``DETECTED_LIMITS``."""
    items = [DB, DB_SLICE, CLUSTER[-1], pod("web", "node1", *FIRST.values()),
             proxy_config(nodePortAddresses=["192.0.2.0/28"], iptables={"localhostNodePorts": False},
                          featureGates={"AllowServiceExternalIPs": False}),
             calico("FelixConfiguration", "default", floatingIPs=floating_ips, interfacePrefix="cali,tap",
                    interfaceExclude="vip0")]
    (role.folder / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    return {"node_cluster": "cluster.json", "node_families": ["ipv4"], "calico_nat_masq": False,
            "calico_nat_service_loop_block": False}


@pytest.mark.parametrize("is_rebooted", [False, True])
def test_a_null_for_a_limit_fails_although_the_same_value_is_detected(role: Role, is_rebooted: bool) -> None:
    unset = detectable(role)
    inventory = {**unset, **{variable: value for variable, (_module, value) in DETECTED_LIMITS.items()}}
    role.apply(inventory)
    before = role.node.saves()
    if is_rebooted:
        role.forget_runs("input", "entries", "explicit", "origins")
    messages = {variable: role.run(module, role.options({**inventory, variable: None})[module])["msg"]
                for variable, (module, _value) in DETECTED_LIMITS.items()}
    assert [variable for variable, message in messages.items()
            if not message.startswith(f"{variable} is null. That would leave a restriction")] == []
    role.apply(unset)
    assert role.node.saves() == before


@pytest.mark.slow
@pytest.mark.parametrize(("module", "variable", "value"), [
    ("floating_ip", "calico_nat_floating_ip_enabled", False),
    ("calico_host_ips", "calico_nat_host_ips_workload_prefixes", ["cali", "tap", "vip"]),
    ("calico_host_ips", "calico_nat_host_ips_exclude_interfaces", ["vip0", "vip1"])])
def test_a_null_for_a_limit_does_not_yield_to_felix_after_a_reboot(role: Role, module: str, variable: str,
                                                                   value: object) -> None:
    inventory = {**detectable(role, floating_ips="Enabled"), variable: value}
    role.apply(inventory)
    role.forget_runs("input", "entries", "explicit", "origins")
    result = role.run(module, role.options({**inventory, variable: None})[module])
    assert result["msg"].startswith(f"{variable} is null. That would lift a restriction")


@pytest.mark.slow
@pytest.mark.parametrize("is_rebooted", [False, True])
def test_a_null_for_a_limit_that_was_only_detected_passes(role: Role, is_rebooted: bool) -> None:
    inventory = detectable(role)
    role.apply(inventory)
    if is_rebooted:
        role.forget_runs("input", "entries", "explicit", "origins")
    role.apply({**inventory, **dict.fromkeys(DETECTED_LIMITS)})


@pytest.mark.slow
def test_a_null_for_a_limit_that_had_its_default_passes(role: Role) -> None:
    inventory = {"node_calico_nat": False, "kube_nat_services": [DB], "kube_nat_endpoint_slices": [DB_SLICE]}
    defaults = {"kube_nat_nodeport_addresses": [], "kube_nat_localhost_nodeports": True, "kube_nat_feature_gates": {}}
    role.apply({**inventory, **defaults})
    role.apply({**inventory, **dict.fromkeys(defaults)})


def with_moved_pods(item):
    def moved(address):
        return str(ipaddress.ip_address(address) + 64)

    if item.get("addressType") not in ("IPv4", "IPv6") or not item["endpoints"]:
        return item
    return {**item, "endpoints": [{**endpoint, "addresses": list(map(moved, endpoint["addresses"]))}
                                  for endpoint in item["endpoints"]]}


def in_variables(objects):
    services, slices = ([item for item in objects if item["kind"] == kind] for kind in ("Service", "EndpointSlice"))
    return {"kube_nat_services": services, "kube_nat_endpoint_slices": slices,
            "node_labels": {"node-role.kubernetes.io/worker": ""}}


EXPORTS = sorted(str(path.relative_to(CONFORMANCE)) for path in CONFORMANCE.glob("calico_clusters/*/cluster.json"))


@pytest.mark.parametrize("export", [*EXPORTS, "cases/r011/cluster.json"])
def test_an_export_of_the_api_server_has_no_blanks(export):
    assert not list(blanks_in_cluster(OBJECTS, json.loads((CONFORMANCE / export).read_text())["items"]))


@pytest.mark.seeded(cases=2)
@pytest.mark.parametrize("export", ["cases/r011/cluster.json", "calico_clusters/p04-admin-deny/cluster.json"])
@pytest.mark.parametrize("as_inventory", [in_variables, lambda objects: {OBJECTS: objects}], ids=["inline", "objects"])
def test_an_export_with_moved_pods_passes_with_and_without_a_record(role, export, as_inventory):
    objects = json.loads((CONFORMANCE / export).read_text())["items"]
    settings = {"node_calico_nat": False, "node_remember": False, "node_families": ["ipv4"]}
    role.apply({**settings, **as_inventory(objects)})
    before = role.node.saves()
    role.apply({**settings, **as_inventory(list(map(with_moved_pods, objects)))})
    assert role.node.saves() != before
    role.forget_runs("input", "entries", "explicit", "origins")
    role.apply({**settings, **as_inventory(objects)})


def test_the_empty_name_of_a_port_is_a_value(role):
    def inventory(name):
        return {"node_calico_nat": False, "kube_nat_services": [replaced(DB, ("spec", "ports", 0, "name"), name or "")],
                "kube_nat_endpoint_slices": [replaced(DB_SLICE, ("ports", 0, "name"), name)]}

    role.apply(inventory("http"))
    lost = {**inventory("http"), "kube_nat_endpoint_slices": inventory(None)["kube_nat_endpoint_slices"]}
    assert role.run(KUBE, role.options(lost)[KUBE])["msg"].startswith(
        "kube_nat_endpoint_slices[0].ports[0].name is null")
    role.apply(inventory(""))
    # The empty name is the default.
    role.apply(inventory(None))


@pytest.mark.slow
def test_a_null_that_never_had_a_value_stops_no_removal(role):
    nulls = {"kube_nat_allowed_external_ips": None, "kube_nat_nodeport_addresses": None, f"{MAPPINGS}__web": None,
             "node_cluster": "cluster.json", POOLS: None, "calico_nat_host_ips": False, "node_zone": None}
    web, db = ({**item, "spec": {**item["spec"], "trafficDistribution": None}} for item in (WEB, DB))
    role.apply({**nulls, "kube_nat_services": [db, web], "kube_nat_endpoint_slices": [DB_SLICE, WEB_SLICE],
                MAPPINGS: [FIRST, SECOND], CIDRS: ["10.96.0.0/12", "", "10.112.0.0/12"]})
    role.apply({**nulls, "kube_nat_services": [web], "kube_nat_endpoint_slices": [WEB_SLICE], MAPPINGS: [SECOND],
                CIDRS: ["", "10.112.0.0/12"]})
    rules = role.node.save("ipv4")
    assert [text for text in ("default/db", FIRST["external"], "10.96.0.0/12") if text in rules] == []


def test_a_new_null_is_judged_by_its_own_effect(role):
    inventory = {"node_calico_nat": False, "kube_nat_services": [DB, WEB],
                 "kube_nat_endpoint_slices": [DB_SLICE, WEB_SLICE]}
    role.apply(inventory)
    before = role.node.saves()
    without_db = {**inventory, "kube_nat_services": [WEB], "kube_nat_endpoint_slices": [WEB_SLICE]}
    opened = replaced(without_db, ("kube_nat_services", 0, "spec", "loadBalancerSourceRanges"), None)
    assert role.run(KUBE, role.options(opened)[KUBE])["msg"].startswith(
        "kube_nat_services[0].spec.loadBalancerSourceRanges is null. That would remove or change rules")
    assert role.node.saves() == before
    # The protocol has been the default.
    role.apply({**inventory, "kube_nat_endpoint_slices": [DB_SLICE],
                "kube_nat_services": [replaced(DB, ("spec", "ports", 0, "protocol"), None)]})
    assert "shop/web" not in role.node.save("ipv4")


def test_the_api_server_has_null_for_no_endpoints(role):
    live = {**DB_SLICE, "metadata": {**DB_SLICE["metadata"], "resourceVersion": "7"}}
    for item in (live, {**live, "endpoints": None, "ports": None}):
        role.apply({"node_calico_nat": False, "kube_nat_services": [DB], "kube_nat_endpoint_slices": [item]})
    assert "10.244.1.6" not in role.node.save("ipv4")


@pytest.mark.parametrize(("module", "written", "lost", "name"), [
    (KUBE, {"services": [DB], "endpoint_slices": [DB_SLICE]},
     {"services": [DB], "endpoint_slices": [{**DB_SLICE, "endpoints": None}]}, "endpoint_slices[0].endpoints is null"),
    ("calico_masq", {"pools": [POOL]}, {"pools": [replaced(POOL, ("spec", "natOutgoing"), None)], "exclusive": False},
     "pools[0].spec.natOutgoing is null"),
    ("floating_ip", {"mappings": [FIRST]}, {"mappings": [SECOND], "exclusive": None}, "exclusive is null"),
    ("floating_ip", {"mappings": [FIRST, SECOND]}, {"mappings": [SECOND], "exclusive": None, "state": "absent"},
     "exclusive is null"),
    ("service_loop_block", {"cidrs": ["10.96.0.0/12"]}, {"cidrs": [""]}, "cidrs[0] is an empty string"),
    ("service_loop_block", {"cidrs": ["10.96.0.0/12"]}, {"cidrs": ["10.96.0.1/12"]},
     "cidrs[0]: '10.96.0.1/12' has host"),
    ("service_loop_block", {"cidrs": ["10.96.0.0/12"]},
     {"bgp_configuration": calico("BGPConfiguration", "default", serviceExternalIPs=[{"cidr": "203.0.113.1/24"}])},
     "bgp_configuration: spec.serviceExternalIPs[0].cidr: '203.0.113.1/24' has host")])
def test_a_task_keeps_the_rules_also_of_an_earlier_release(role, module, written, lost, name):
    def run(arguments):
        arguments = {**arguments, "state_dir": str(role.folder / "state")}
        return role.run(module, task_options(module, arguments, Variables({}, Templar(None))))

    assert run(written)["changed"]
    before = role.node.saves()
    assert run(lost)["msg"].startswith(name)
    role.forget_runs("input")
    assert run(lost)["msg"].startswith(name)
    assert role.node.saves() == before


@pytest.fixture
def fleet(tmp_path, nft_node):
    return DrivenFleet(tmp_path, {"node1": nft_node}, node_prerequisites=False, persistence_units="never",
                       nodenet_commit_confirm=False, node_families=["ipv4"], calico_nat_masq=False,
                       calico_nat_host_ips=False, calico_nat_service_loop_block=False, kube_nat_services=[DB],
                       kube_nat_endpoint_slices=[DB_SLICE], **{MAPPINGS: [FIRST], f"{MAPPINGS}__web": [SECOND]})


def assert_no_blanks():
    assert read_runtime_file(f"input-{KUBE}")["blanks"] == []


@pytest.mark.slow
def test_role_plan_and_apply_fail_before_the_first_module_writes(fleet):
    fleet.role("node", node_calico_nat=True).ok()
    # The empty defaults of the role are no blanks, or each run would check its modules twice.
    fleet.nodes["node1"].run_inside(assert_no_blanks)
    before = fleet.saves()
    lost = {"node_calico_nat": True, "kube_nat_services": [DB, WEB], f"{MAPPINGS}__web": None}
    words = (f"{MAPPINGS}__web is null", "write [] for none")
    fleet.role("node", **lost).failed(*words)
    fleet.playbook("plan", **lost).failed(*words)
    fleet.playbook("apply", **lost).failed(*words)
    assert fleet.saves() == before
    fleet.role("node", **{**lost, f"{MAPPINGS}__web": []}, node_refuse=[]).ok()
    assert SECOND["external"] not in fleet.saves()["node1"]["ipv4"]


@pytest.mark.slow
def test_plan_and_apply_judge_a_null_in_the_cluster_objects(tmp_path, nft_node):
    fleet = DrivenFleet(tmp_path, {"node1": nft_node}, node_prerequisites=False, node_persistence=False,
                        nodenet_commit_confirm=False, node_families=["ipv4"])
    fleet.playbook("apply", **{OBJECTS: [WEB, WEB_SLICE]}).ok()
    before = fleet.saves()
    lost = [replaced(WEB, ("spec", "loadBalancerSourceRanges"), None), WEB_SLICE]
    for playbook in ("plan", "apply"):
        fleet.playbook(playbook, **{OBJECTS: lost}).failed(f"{OBJECTS}[0].spec.loadBalancerSourceRanges is null")
    assert fleet.saves() == before
