# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``verify`` does not blame Felix for a label or a policy that has changed after the controller read it."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.cluster.workloads import Pod, Policy
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.policies.calico_pods import interface_hash
from ansible_collections.metal.nodenet.plugins.module_utils.diagnosis.policies.peers import peers_of
from support.drivers.controller import Controller
from support.fakes.cluster_api import PATHS, TOKEN, api_server
from support.networks.tunnel_cluster import HOST_GW, tunnel_cluster
from support.samples.workloads import pod

pytestmark = pytest.mark.slow

SPEC = {"podSelector": {}, "ingress": [{"from": [{"namespaceSelector": {"matchLabels": {"team": "a"}},
                                                  "podSelector": {"matchLabels": {"app": "cart"}}}]}]}
POLICY = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "spec": SPEC,
          "metadata": {"namespace": "default", "name": "from-cart"}}


def namespace(team):
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default", "labels": {"team": team}}}


@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize(("change", "codes"), [
    pytest.param(lambda api: api.put(pod("cart", "10.244.1.30", labels={"app": "old"})), [], id="pod"),
    pytest.param(lambda api: api.put(namespace("b")), [], id="namespace"),
    pytest.param(lambda api: api.delete("NetworkPolicy", "default", "from-cart"), [], id="policy"),
    pytest.param(lambda api: api.put(pod("other", labels={"app": "old"})), ["set-lacks-pod"], id="another pod"),
    pytest.param(lambda api: api.errors.update({"/api/v1/namespaces": 403}), ["changes-unknown", "set-lacks-pod"],
                 id="unknown")])
def test_a_set_need_not_have_a_pod_that_is_no_longer_selected(tmp_path, monkeypatch, change, codes):
    (peer,) = peers_of(Policy("NetworkPolicy", "default", "from-cart", {}, SPEC))
    with tunnel_cluster(tmp_path, HOST_GW, count=1) as cluster, api_server({}) as api:
        link = f"cali{interface_hash(Pod('default', 'cart'))}"
        cluster.run("node1", f"""iptables -N cali-from-wl-dispatch; ipset create cali40s:{peer.set_id} hash:net
            ip link add {link} type bridge""")
        api.paths = {**PATHS, "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap")}
        api.put(*cluster.items, POLICY, namespace("a"), pod("cart", "10.244.1.30"), pod("other"))
        selected, pending = api.selected, [change]

        def change_after_the_last_list(kind, query):
            items = selected(kind, query)
            if kind == "Pod" and pending:
                pending.pop()(api)
            return items

        monkeypatch.setattr(api, "selected", change_after_the_last_list)
        controller = Controller(tmp_path, cluster.nodes, kube_nat_detect_local={"cidrs": ["10.244.0.0/16"]},
                                nodenet_cluster_api={"host": api.host, "api_key": TOKEN})
        run = controller.run("verify")
    assert not pending, run.text
    findings = controller.report()["findings"]
    assert sorted(finding["code"] for finding in findings if finding["severity"] != "note") == codes, run.text
