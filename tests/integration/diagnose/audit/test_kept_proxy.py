# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Audit and explain on nodes that keep kube-proxy, and whose inventory has ``node_kube_nat: false``."""

from __future__ import annotations

import os
import shlex
import time
from contextlib import ExitStack

import pytest
from support.drivers.controller import Controller
from support.fakes.programs import kube_proxy, running
from support.networks.path_network import POD
from support.networks.tried_site import TriedSite, pods

pytestmark = pytest.mark.slow

FLOATING = {4: "203.0.113.70", 6: "2001:db8:f::70"}


@pytest.fixture
def site(tmp_path):
    with ExitStack() as stack:
        created = TriedSite(stack, tmp_path, with_calico=True)
        created.options["floating_ip"]["mappings"] = [{"external": FLOATING[version], "internal": text.format(1)}
                                                      for version, text in POD.items()]
        created.options["service_loop_block"]["cidrs"].append("fd00:96::/112")
        created.services["web"].endpoints = pods(2)
        created.write_unprotected(without=["node3"])
        created.set([], node_kube_nat=False, node_probe_expectations=False)
        created.start_proxy = lambda: stack.enter_context(running("kube-proxy", created.hosts["node1"], tmp_path))
        yield created


def verify(site, *more_hosts):
    return Controller.of_site(site).run("verify", "node1", *more_hosts)


def reports(site):
    return [(site.fleet.folder / f"reports/verify.{suffix}").read_text() for suffix in ("html", "md", "xml")]


def flush_services(site):
    for family in ("ipv4", "ipv6"):
        site.hosts["node1"].iptables("-t", "nat", "-F", "KUBE-SERVICES", family=family)


def test_an_audit_checks_the_services_of_a_running_kube_proxy_and_says_what_it_leaves_out(site):
    site.start_proxy()
    flush_services(site)
    run = verify(site, "node2").failed("Drift on: node1", "shop/db", "Fix: Restart kube-proxy")
    assert "2 nodes: 1 ok, 1 differs" in run.flat
    assert "note: node2: Services are not checked, because node_kube_nat is false" in run.flat
    for text in (run.flat, *reports(site)):
        text = text.replace("\\", "")
        assert "Services are not checked" in text and "host_ips is false" in text
        assert "cluster.json, which was written" in text


def test_an_old_export_passes_and_the_last_lines_say_what_was_not_compared(site, tmp_path):
    site.services["inner"].endpoints = pods(3)
    site.set([], node_kube_nat=False, node_probe_expectations=False)
    path = site.fleet.folder / "cluster.json"
    os.utime(path, (time.time() - 3600,) * 2)
    metrics = "".join(f"kubeproxy_sync_proxy_rules_last_{name}timestamp_seconds {time.time()}\n"
                      for name in ("queued_", ""))
    with kube_proxy(site.hosts["node1"], tmp_path, {"/metrics": metrics}):
        run = verify(site).ok()
        assert "the export is old" in run.flat and "Not compared: shop/inner:a" in run.flat
        assert "restart" not in run.flat.lower()
        nodes = [item for item in site.objects() if item["kind"] == "Node"]
        site.fleet.write(path.name, {"kind": "List", "items": nodes})
        assert "the input has no Services" in verify(site).ok().flat


def test_a_floating_ip_is_drift_with_another_rule_and_broken_without_its_pod(site):
    def set_rule(words):
        site.hosts["node1"].iptables("-t", "nat", "-R", "cali-fip-dnat", "1", *words)

    [rule] = [shlex.split(line)[2:] for line in site.hosts["node1"].save("ipv4").splitlines()
              if line.startswith("-A cali-fip-dnat ")]
    set_rule(["-d", FLOATING[4], "-j", "DNAT", "--to-destination", pods(2)[0]])
    run = verify(site).failed("Drift on: node1", "Fix: Review and write again")
    assert FLOATING[4] in run.flat.partition("affects: ")[2]
    set_rule(rule)
    verify(site).ok()
    site.remove_pod(1)
    verify(site).failed("Broken: node1", "[floating-ip-dead]", *FLOATING.values())


def test_explain_names_the_missing_rule_before_a_blocked_range_or_a_policy_that_drops(site):
    flush_services(site)
    site.hosts["node1"].iptables("-F", "FORWARD", family="ipv6")
    site.hosts["node1"].iptables("-P", "FORWARD", "DROP", family="ipv6")
    for source in pods(1):
        run = Controller.of_site(site).run("explain", source=source, destination="shop/inner")
        run.failed("no rule translates the cluster IP")
        assert "BGPConfiguration" not in run.text and "Narrow" not in run.text
