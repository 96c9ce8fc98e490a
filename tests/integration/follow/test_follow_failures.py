# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A followed node survives the failures around it."""

from __future__ import annotations

import json
import time
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.drivers.calico import prepare
from support.fakes.programs import running
from support.harness.follower import ask
from support.networks.followed_site import BALANCER, EXPORT, NODE, OWN, SLICES, Site, pod
from support.samples.builders import endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.slow
POOL = {"apiVersion": "crd.projectcalico.org/v1", "kind": "IPPool", "metadata": {"name": "pods"},
        "spec": {"cidr": "10.244.0.0/16", "natOutgoing": True}}


@pytest.fixture
def make_site(nft_agent):
    with ExitStack() as stack:
        yield lambda **options: Site(stack, nft_agent, **options)


def masquerade(site, *objects, **options):
    site.api.put(POOL, *objects)
    site.export.write_text(json.dumps({"kind": "List", "items": [*EXPORT, POOL, *objects]}))
    prepare(site.node, calico_masq, cluster=str(site.export), remote_src=True, node_name="node-1", **site.agent.options,
            **options)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("fault", [Site.lock_out, Site.stop])
def test_only_objects_that_are_known_to_be_newer_replace_those_of_the_follower(make_site, fault):
    before_the_move = time.time()
    fault(site := make_site(sync_period=1))
    masquerade(site)
    assert "keeps the last objects of the node" in str(site.run(masquerade_bit=12)["warnings"])
    assert (site.pods(), site.mark()) == ([11], [12])
    site.run(cluster_read_at=before_the_move)
    assert "judged with the objects of nodenet-follow" in site.attempt(cluster_read_at=time.time(),
                                                                       expect_followed=True)["msg"]
    assert site.pods() == [11]
    site.confirmed_run("run-1", 15)
    site.export.write_text(json.dumps({"kind": "List", "items": EXPORT}))
    assert not site.run()["changed"] and site.pods() == [15]


def test_the_saved_objects_of_a_killed_follower_do_not_replace_its_rules(make_site):
    site = make_site(sync_period=1)
    site.program.wait((site.agent.folder / "follow/followed.json").exists)
    site.move(12)
    site.program.process.kill()
    site.program.process.wait()
    assert "can be newer than its saved objects" in site.attempt()["msg"] and site.pods() == [12]


def test_a_follower_that_is_up_to_date_again_repairs_the_rules_without_a_change(make_site):
    site = make_site(sync_period=3600)
    site.lock_out()
    site.confirmed_run("run-1", 15, masquerade_bit=12)
    del site.api.errors[SLICES]
    site.program.wait(lambda: site.pods() == [11])


def test_the_follower_lists_again_when_versions_have_gone_back(make_site):
    site = make_site()
    with site.api.changed:
        site.api.errors[SLICES], site.api.version, site.api.events = 503, 1, []
        site.api.disconnect()
    site.program.wait_for_log("EndpointSlice: ")
    del site.api.errors[SLICES]
    site.move(12)


def test_an_error_of_another_module_leaves_the_services_healthy(make_site):
    site = make_site(sync_period=1)
    masquerade(site)
    site.api.put({**POOL, "spec": {"cidr": "none"}})
    site.program.wait_for_log("calico_masq: NOT updated")
    site.move(12)
    # A follower is late after two periods.
    site.program.wait_for_update(time.time() + 2)
    assert ask(site.node, 32100, "/", host=OWN)[0] == 200
    site.api.put(POOL)
    site.program.wait_for_log("calico_masq: updated again")


def test_each_family_counts_its_own_endpoints(make_site):
    site = make_site()
    site.api.put({**BALANCER, "spec": {**BALANCER["spec"], "ipFamilies": ["IPv4", "IPv6"],
                                       "clusterIPs": [BALANCER["spec"]["clusterIP"], "fd00:96::1"]}})
    site.program.wait(lambda: [ask(site.node, 32100, "/", host=host)[0] for host in (OWN, "::1")] == [200, 503])


def test_the_watch_of_nodes_follows_the_options(make_site):
    def host(number):
        return {**kubernetes_node(f"node-{number}"),
                "status": {"addresses": [{"type": "InternalIP", "address": f"192.0.2.{number}"}]}}

    site = make_site()
    masquerade(site, host(22), exclusions="pools_and_hosts")
    site.api.put(host(33))
    site.program.wait(lambda: all(f"192.0.2.{number}" in site.node.exec("ipset", "save") for number in (22, 33)))


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_a_run_beside_kube_proxy_stores_options_and_the_follower_begins_at_its_end(make_site, tmp_path, mode):
    site = make_site(is_handover=True, mode=mode, sync_period=3600)
    with running("kube-proxy", site.node, tmp_path):
        site.program.wait_for_log("and keeps the Services")
        assert "hand over" in site.attempt(mode=mode, masquerade_bit=12)["msg"]
        for run_id, end in (("run-1", "rolled_back"), ("run-2", "confirmed")):
            site.agent.armed(run_id)
            assert site.run(mode=mode, guard=run_id)["remembered"]
            site.agent.guard(end, run_id)
            assert site.pods() == [10]
    site.program.wait(lambda: site.pods() == [11])


def write_like_kube_proxy(site, *objects, **options):
    """Write rules without the state directory."""
    other = site.export.with_name("other.json")
    other.write_text(json.dumps({"kind": "List", "items": [NODE, BALANCER, *objects]}))
    site.run(cluster=str(other), state_dir=str(other.with_name("other-state")), remember=False, **options)


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("mode", ["iptables", "nftables"])
def test_saved_objects_do_not_replace_what_was_written_while_the_follower_was_stopped(make_site, mode):
    site = make_site(mode=mode)
    site.stop()
    for objects in ([pod(12)], [], [pod(11), service("new", clusterIP="10.96.0.77")]):
        write_like_kube_proxy(site, *objects, mode=mode, allow_empty=True)
        rules = site.rules()
        assert "can be newer than its saved objects" in site.attempt(mode=mode).get("msg", ""), objects
        assert site.rules() == rules
    for flush in ("ruleset", "table ip nat" if mode == "iptables" else "table ip kube-proxy"):
        site.node.exec("nft", "flush", flush)
        assert site.run(mode=mode)["changed"] and site.pods() == [11]


def test_a_rollback_uses_the_saved_objects_of_a_killed_follower_if_the_rules_have_them(make_site):
    site = make_site(sync_period=1)
    site.agent.armed()
    site.run(guard="run-1", masquerade_bit=12)
    site.move(12)
    # A new Service is saved at the next check.
    site.api.put(service("new", clusterIP="10.96.0.77"))
    saved = site.agent.folder / "follow/followed.json"
    site.program.wait(lambda: saved.exists() and "10.96.0.77" in saved.read_text())
    site.program.wait_for_update(time.time())
    site.program.process.kill()
    site.program.process.wait()
    site.agent.guard("rolled_back", "run-1")
    assert (site.pods(), site.mark()) == ([12], [14])


def test_an_invalid_object_does_not_stop_the_other_updates(make_site):
    site = make_site()
    site.api.put({**BALANCER, "spec": {**BALANCER["spec"], "internalTrafficPolicy": "Nearby"}},
                 {**endpoint_slice("10.244.1.99", name="new-kind"), "addressType": "IPv8"})
    site.move(12)
    assert ask(site.node, 32100, "/", host=OWN)[0] == 200
    site.program.wait_for_log("'Nearby' is not one of Cluster, Local. Its last valid version stays in use")
    site.program.wait_for_log("'IPv8' is not one of IPv4, IPv6, FQDN. The object is left out")
    assert "NOT updated" not in site.program.log
