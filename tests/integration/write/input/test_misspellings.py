# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A misspelling that a module recognises removes and redirects no rule."""

from __future__ import annotations

import json
import random
import string

import pytest
from ansible_collections.metal.nodenet.plugins.modules import (
    calico_masq,
    floating_ip,
    kube_nat_chains,
    service_loop_block,
)
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.reduce import reduce_files
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.mapped_pods import MappedPods
from fuzz.budget import sample_size
from support.drivers.calico import sets
from support.harness.node import node as new_node

CALICO = "projectcalico.org/v3"
NODE = "worker-1"


def service(name, *addresses, **spec):
    return {"metadata": {"namespace": "shop", "name": name},
            "spec": {"clusterIP": addresses[0], "clusterIPs": list(addresses), "ports": [{"port": 80}], **spec}}


def endpoints(name, address, ports=({"port": 8080},), **fields):
    family = "IPv6" if ":" in address else "IPv4"
    return {"metadata": {"namespace": "shop", "name": f"{name}-{family.lower()}",
                         "labels": {"kubernetes.io/service-name": name}},
            "addressType": family, "ports": list(ports), "endpoints": [{"addresses": [address], **fields}]}


def pod(name, address, **metadata):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": name, **metadata},
            "spec": {"nodeName": NODE}, "status": {"podIP": address}}


def calico(kind, name, **spec):
    return {"apiVersion": CALICO, "kind": kind, "metadata": {"name": name}, "spec": spec}


PORTS = [{"name": "http", "port": 8080}, {"name": "dns", "port": 53, "protocol": "UDP"}]
SERVICES = {
    "services": [
        {**service("web", "10.96.0.80", "fd00:96::80", type="LoadBalancer", externalIPs=["198.51.100.7"],
                   ports=[{"name": "http", "port": 80, "nodePort": 30080}, PORTS[1]], sessionAffinity="ClientIP",
                   sessionAffinityConfig={"clientIP": {"timeoutSeconds": 60}},
                   loadBalancerSourceRanges=["192.0.2.0/24"]),
         "status": {"loadBalancer": {"ingress": [{"ip": "203.0.113.1", "ipMode": "VIP"}]}}},
        service("db", "10.96.0.23")],
    "endpoint_slices": [endpoints("web", "10.244.1.5", PORTS), endpoints("web", "fd00:244::5", PORTS),
                        endpoints("db", "10.244.1.6"),
                        {**endpoints("db", "10.244.1.7", conditions={"ready": False}),
                         "metadata": {**endpoints("db", "")["metadata"], "name": "old"}}]}
ANNOTATION = {"cni.projectcalico.org/floatingIPs": '["198.51.100.10"]'}
INPUTS = {
    "services": (kube_nat_chains, SERVICES),
    "pools": (calico_masq, {"pools": [{"cidr": "10.244.0.0/16", "masquerade": True},
                                      calico("IPPool", "six", cidr="fd00:244::/64", natOutgoing=True)]}),
    "mappings": (floating_ip, {"mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"},
                                            {"external": "2001:db8::10", "endpoint": "shop/mail"}]}),
    "objects": (floating_ip, {"objects": [
        pod("web", "10.244.1.5", annotations=ANNOTATION),
        calico("WorkloadEndpoint", "mail", node=NODE, ipNetworks=["fd00:244::6/128"],
               ipNATs=[{"internalIP": "fd00:244::6", "externalIP": "2001:db8::10"}])]}),
    "ranges": (service_loop_block, {"bgp_configuration": calico(
        "BGPConfiguration", "default", serviceClusterIPs=[{"cidr": "10.96.0.0/12"}, {"cidr": "fd00:96::/108"}],
        serviceExternalIPs=[{"cidr": "198.51.100.0/24"}])}),
}
DATAPLANES = pytest.mark.parametrize("dataplane", ["iptables", "nftables"])


@pytest.fixture
def node():
    with new_node() as namespace:
        yield namespace


@pytest.fixture
def run(node, tmp_path):
    """Returns a function that runs a module with the arguments that the controller would send."""
    def run_module(module, options, dataplane="iptables", export=None, **more):
        options = {"mode" if module is kube_nat_chains else "dataplane": dataplane, "node_name": NODE,
                   **options, **more}
        if export is None and "mappings" in options:
            export = [pod("mail", "fd00:244::6")]
        if export:
            path = tmp_path / f"export-{len(list(tmp_path.iterdir()))}.json"
            path.write_text(json.dumps({"kind": "List", "items": export}))
            reduced = reduce_files([str(path)], str(tmp_path), print)
            options.update(MappedPods(options, reduced.path).arguments(), cluster=reduced.path, remote_src=True,
                           cluster_sha256=reduced.sha256)
        return node.module(module=module, state_dir=str(tmp_path / "state"), **options)
    return run_module


def state_of(node):
    return node.saves(), sets(node), node.exec("nft", "--stateless", "list", "ruleset")


def succeeded(result):
    assert not result.get("failed"), result["msg"]
    return result


def replaced(options, old, new):
    text = json.dumps(options)
    assert old in text
    return json.loads(text.replace(old, new, 1))


def words_in(value, path=()):
    """Yield the path of each key, and of each value that is a word and no address, with whether it is a key."""
    if isinstance(value, (dict, list)):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            if isinstance(key, str):
                yield (*path, key), True
            yield from words_in(inner, (*path, key))
    elif isinstance(value, str) and value[0].isalpha() and ":" not in value:
        yield path, False


def with_typo(options, path, is_key, rng):
    """Return the options with one letter replaced, dropped or doubled, and the new word."""
    options = parent = json.loads(json.dumps(options))
    for key in path[:-1]:
        parent = parent[key]
    typo = word = path[-1] if is_key else parent[path[-1]]
    while typo == word or (is_key and typo in parent):
        index = rng.choice([index for index, letter in enumerate(word) if letter.isalpha()])
        typo = word[:index] + rng.choice([rng.choice(string.ascii_lowercase), "", word[index] * 2]) + word[index + 1:]
    if is_key:
        parent[typo] = parent.pop(word)
    else:
        parent[path[-1]] = typo
    return options, typo


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@DATAPLANES
@pytest.mark.parametrize("name", INPUTS)
def test_one_wrong_letter_changes_no_rule(node, run, name, dataplane):
    """This asks more than a warning: whether the task fails or not, the node keeps all its rules."""
    module, options = INPUTS[name]
    succeeded(run(module, options, dataplane))
    before, places, rng = state_of(node), list(words_in(options)), random.Random(f"{name} {dataplane}")
    rng.shuffle(places)
    for path, is_key in (places * 5)[:sample_size(8, 5 * len(places))]:
        mistyped, typo = with_typo(options, path, is_key, rng)
        result = run(module, mistyped, dataplane)
        assert state_of(node) == before, (path, typo, result.get("msg"), result["warnings"])
        if is_key:
            assert result.get("failed") or result["warnings"], (path, typo)


@DATAPLANES
def test_the_error_names_object_field_value_and_option(node, run, dataplane):
    succeeded(run(kube_nat_chains, SERVICES, dataplane))
    before, mistyped = state_of(node), replaced(SERVICES, '"clusterIP": "10.96.0.23"', '"clusterIp": "10.96.0.23"')
    for check in (True, False):
        message = run(kube_nat_chains, mistyped, dataplane, check=check, diff_limit=1)["msg"]
        assert message.startswith("Service shop/db: spec.clusterIp: '10.96.0.23'") and "allow_empty: true" in message
    assert state_of(node) == before
    assert succeeded(run(kube_nat_chains, mistyped, dataplane, allow_empty=True))["changed"]


@pytest.mark.slow
@DATAPLANES
def test_a_misspelling_that_loses_nothing_stays_a_warning_beside_a_removal(run, dataplane):
    succeeded(run(kube_nat_chains, SERVICES, dataplane))
    new = replaced(service("new", "10.96.0.99"), "ports", "prots")
    result = succeeded(run(kube_nat_chains, {"services": [SERVICES["services"][0], new],
                                             "endpoint_slices": SERVICES["endpoint_slices"][:2]}, dataplane))
    assert result["changed"] and any("Did you mean spec.ports?" in warning for warning in result["warnings"])


@pytest.mark.slow
@DATAPLANES
def test_a_slice_that_outlives_its_service_stops_only_a_run_that_keeps_the_address(run, dataplane):
    def write(*services):
        return run(kube_nat_chains, {"services": list(services), "endpoint_slices": [endpoints("db", "10.244.1.6")]},
                   dataplane)

    succeeded(write(service("db", "10.96.0.23"), service("old", "10.96.0.24")))
    for others in ([service("old", "10.96.0.24")], []):
        renamed = write(service("dbase", "10.96.0.23"), *others)
        assert renamed["failed"] and "Did you mean dbase?" in renamed["msg"]
    assert succeeded(write(service("other", "10.96.0.25")))["changed"]


@pytest.mark.slow
def test_a_change_of_the_dataplane_or_of_all_rules_hides_no_loss(run):
    succeeded(run(kube_nat_chains, SERVICES))
    assert "nodeport" in run(kube_nat_chains, replaced(SERVICES, "nodePort", "nodeport"), "nftables")["msg"]
    ranges = INPUTS["ranges"][1]
    succeeded(run(service_loop_block, ranges))
    mistyped = replaced(ranges, "ExternalIPs", "ExternalIps")
    assert "allow_empty" in run(service_loop_block, mistyped, action="reject")["msg"]


@pytest.mark.slow
def test_a_task_for_single_entries_is_checked(run):
    module, options = INPUTS["pools"]
    succeeded(run(module, options))
    single = replaced({"pools": options["pools"][1:]}, "natOutgoing", "natOutgoin")
    assert "IPPool six: spec.natOutgoin: True" in run(module, single, exclusive=False)["msg"]


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("old", "new"), [("externalIPs", "externalIps"), ('"Service"', '"Servce"'),
                                          ("service-name", "servicename"), ('"VIP"', '"Vip"'),
                                          ("10.244.1.6", "10.244.1.b")])
def test_a_file_is_checked_whoever_reads_it(node, run, tmp_path, old, new):
    items = [*({"kind": "Service", **item} for item in SERVICES["services"]),
             *({"kind": "EndpointSlice", **item} for item in SERVICES["endpoint_slices"])]
    succeeded(run(kube_nat_chains, {}, export=items))
    before, path = state_of(node), tmp_path / "on-node.json"
    path.write_text(json.dumps({"kind": "List", "items": replaced(items, old, new)}))
    for result in (run(kube_nat_chains, {}, export=replaced(items, old, new)),
                   run(kube_nat_chains, {}, cluster=str(path), remote_src=True)):
        assert new.strip('"') in result["msg"] and "allow_empty: true" in result["msg"]
    assert state_of(node) == before


@pytest.mark.slow
def test_objects_from_the_api_are_taken_as_they_are(run):
    items = [pod("web", "10.244.1.5", uid="1", annotations=ANNOTATION)]
    succeeded(run(floating_ip, {}, export=items, enabled=True))
    items = replaced(items, "floatingIPs", "floatingips")
    assert succeeded(run(floating_ip, {}, export=items, enabled=True))["changed"]


@pytest.mark.slow
def test_a_name_that_the_export_lacks_keeps_the_rule_of_a_running_pod(run):
    module, options = INPUTS["mappings"]
    succeeded(run(module, options))
    mistyped = replaced(options, "shop/mail", "shop/mial")
    assert run(module, mistyped)["msg"].startswith("mappings[1]: endpoint: 'shop/mial'")
    assert succeeded(run(module, mistyped, allow_empty=True, check=True))["changed"]
    # The named pod is gone, and another one has its address.
    assert succeeded(run(module, options, export=[pod("other", "fd00:244::6")]))["changed"]


@pytest.mark.slow
def test_a_floating_ip_is_removed_by_its_address(node, run):
    module, options = INPUTS["mappings"]
    succeeded(run(module, options))
    bare = {"mappings": [{"external": "2001:DB8::10"}]}
    assert "internal" in run(module, bare, export=[], exclusive=False)["msg"]
    for is_first in (True, False):
        assert succeeded(run(module, bare, export=[], exclusive=False, state="absent"))["changed"] == is_first
    assert "198.51.100.10" in node.save("ipv4") and "2001:db8::10" not in node.save("ipv6")
