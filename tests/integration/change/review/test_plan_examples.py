# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Two windows of a cluster with 15 Services have short summaries: one retires a node, and one repairs drift."""

from __future__ import annotations

from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.harms.gate import Gate
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.fleet import read_fleet
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.report.formats import format_counts, format_entries
from fuzz.budget import sample_size
from support.drivers.planned_windows import QuickModules
from support.drivers.planning import record_plan
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, service

pytestmark = [pytest.mark.slow, pytest.mark.seeded]
INGRESS = {"ports": [80, 443], "dual": True, "lb": ["203.0.113.10", "2001:db8:f::10"], "externalTrafficPolicy": "Local"}
#: The end of the cluster IP, the nodes of the pods, and further settings.
SERVICES = {
    "default/kubernetes": (1, "1", {}), "kube-system/kube-dns": (10, "23", {"dual": True}),
    "kube-system/metrics-server": (11, "1", {}), "ingress/nginx": (20, "125", INGRESS),
    "shop/web": (30, "12345", {"dual": True}), "shop/cart": (31, "234", {"sessionAffinity": "ClientIP"}),
    "shop/api": (32, "234", {"dual": True, "type": "NodePort"}),
    "shop/partner-api": (33, "1", {"lb": ["203.0.113.11"]}),
    "shop/old-search": (34, "2", {"externalIPs": ["203.0.113.20"]}), "db/postgres": (50, "3", {}),
    "logging/syslog": (60, "4", {"lb": ["203.0.113.12"], "loadBalancerSourceRanges": ["198.51.100.0/27"]}),
    "monitoring/node-cache": (61, "1", {}), "monitoring/grafana": (62, "2", {"type": "NodePort"}),
    "legacy/oracle": (70, "1", {}), "ops/admin-ui": (80, "5", {"lb": ["203.0.113.13"]})}


def objects(key, number, nodes, ports=(80,), dual=False, pod=0, **spec):
    namespace, name = key.split("/")
    families = {"IPv4": ("10.96.0.", "10.244.{}.{}"), **({"IPv6": ("fd00:96::", "fd00:244:{}::{}")} if dual else {})}
    entries = [{"name": f"p{port}", "port": port} for port in ports]
    for position, entry in enumerate(entries if spec.keys() & {"lb", "type"} else ()):
        entry["nodePort"] = 30000 + 10 * number + position
    addresses = [f"{prefix}{number}" for prefix, _form in families.values()]
    items = [service(name, clusterIP=addresses[0], clusterIPs=addresses, ipFamilies=[*families], ports=entries, **spec)]
    items += [endpoint_slice(*(endpoint(form.format(at, pod or number), node=f"node{at}") for at in nodes),
                             name=f"{name}-{family.lower()}-{port}", service_name=name, address_type=family,
                             port_name=f"p{port}") for family, (_prefix, form) in families.items() for port in ports]
    return [{**item, "metadata": {**item["metadata"], "namespace": namespace}} for item in items]


def modules(host, number, services):
    items = [objects(key, *settings[:2], **settings[2]) for key, settings in services.items() if settings]
    pools = ["10.244.0.0/16", "fd00:244::/32"]
    options = {
        "kube_nat_chains": {"services": [own[0] for own in items], "detect_local": {"cidrs": pools},
                            "endpoint_slices": [item for own in items for item in own[1:]]},
        "calico_masq": {"pools": [{"cidr": cidr, "masquerade": True} for cidr in pools]},
        "floating_ip": {"mappings": [{"external": "203.0.113.71", "internal": "10.244.3.25"}] if number == 3 else []},
        "service_loop_block": {"cidrs": ["10.96.0.0/12", "fd00:96::/112"]}}
    return QuickModules(host, {name: {"node_name": f"node{number}", "state_dir": "/nonexistent",
                                      **(values if services else {"state": "absent"})}
                               for name, values in options.items()})


def plans_of(window, numbers, retired=0, drift=None):
    with ExitStack() as stack:
        for number in numbers:
            host = stack.enter_context(node())
            # A link-local address would appear a little later, and so change the node during the plan.
            host.exec("sysctl", "-qw", "net.ipv6.conf.default.addr_gen_mode=1")
            host.add_interface("eth0", [f"192.0.2.1{number}/24"])
            modules(host, number, SERVICES).results(check=False)
            if drift and number == 2:
                drift(host)
            yield f"node{number}", modules(host, number, {} if number == retired else SERVICES | window).plan()


def judged(plans, folder, accepted=()):
    for name, plan in plans.items():
        record_plan(plan, folder, name, Gate(["losses"], accepted))
    fleet = read_fleet(folder, plans, {})
    # These nodes forward nothing, so the effect of their pools is unknown.
    fleet.entries = [entry for entry in fleet.entries if entry.kind.value != "unknown effect"]
    lines = [*(line for line, _is_red in format_entries(fleet)), *format_counts(fleet)]
    print(*lines, sep="\n")
    assert len(lines) <= 25 or accepted
    return fleet


def edited(key, nodes="", **settings):
    number, old_nodes, old = SERVICES[key]
    return {key: (number, nodes or old_nodes, old | settings)}


def test_a_retired_node_is_one_item_with_one_name_and_hides_no_outage(tmp_path):
    window = {"ingress/nginx": None, "gateway/envoy": (21, "245", INGRESS), **edited("db/postgres", "4"),
              **edited("kube-system/kube-dns", "24"), **edited("shop/api", "24"), **edited("shop/cart", "24"),
              **edited("shop/web", "1245")}
    plans = dict(plans_of(window, sorted((1, 3, 4, 2, 5)[:sample_size(3, 5)]), retired=3))
    fleet = judged(plans, tmp_path)
    red = {entry.title: entry for entry in fleet.entries if entry.is_loss}
    assert red.keys() == {"node node3", "Service gateway/envoy", "Service ingress/nginx"}
    assert "203.0.113.71" in red["node node3"].effects[-1].text
    [name] = judged({"node3": plans["node3"]}, tmp_path).verdict.exact_names
    assert {host for harm in judged(plans, tmp_path, [name]).verdict.refused for host in harm.hosts} == (
        plans.keys() - {"node3"})
    assert judged({"node4": plans["node3"]}, tmp_path, [name]).verdict.refused


def test_a_drop_that_was_added_by_hand_stands_only_below_drift(tmp_path):
    def drift(host):
        host.iptables("-I", "KUBE-FORWARD", "-s", "198.51.100.200", "-m", "comment", "--comment", "INC-7", "-j", "DROP")
        host.load("ipv4", host.save("ipv4").replace("destination 10.244.3.50", "destination 10.244.3.99"), flush=True)

    window = {"shop/old-search": None, "shop/reviews": (35, "1", {}), **edited("shop/web", pod=19),
              **edited("shop/api", externalTrafficPolicy="Local"), **edited("shop/cart", sessionAffinity="None"),
              **edited("logging/syslog", loadBalancerSourceRanges=["198.51.100.0/25"])}
    fleet = judged(dict(plans_of(window, (1, 2, 4, 5)[:sample_size(2, 4)], drift=drift)), tmp_path)
    [entry] = [entry for entry in fleet.entries if "from 198.51.100.200" in str(entry.effects)]
    assert (entry.kind, entry.hosts) == ("drift", ["node2"])
    for text in ("INC-7", "10.244.3.99:8080 → 10.244.3.50:8080", "this lifts a restriction"):
        assert text in str(entry.shown_effects)
