# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``explain`` with the real API server and kube-proxy."""

from __future__ import annotations

from lab.cluster import Lab


def test_a_drop_on_the_node_of_the_endpoint_is_named(lab: Lab) -> None:
    lab.ctl.run("kubectl", "create", "serviceaccount", "default")
    lab.kubectl("run", "cart", "--image=none", '--overrides={"spec": {"nodeName": "node3"}}')
    lab.kubectl("patch", "pod", "cart", "--subresource=status", "-p", '{"status": {"podIP": "10.244.3.20"}}')
    run = lab.playbook("explain", source="192.0.2.13", destination="default/web2", nodenet_connect=True).ok()
    assert "Real connection: connected. 20 of 20 worked, over " in run.flat and "That agrees." in run.flat, run.text

    drop = ("FORWARD", "-d", "10.244.2.0/24", "-j", "DROP")
    lab.exec("node2", "iptables", "-w", "-I", *drop)
    try:
        assert lab.probe("pod3", "10.96.0.82", 80) is None
        run = lab.playbook("explain", "-e", "source=default/cart", "-e", "destination=default/web2")
    finally:
        lab.exec("node2", "iptables", "-w", "-D", *drop)
    run.failed("Answer: No. A prediction", "Cause: node2:",
               "-d 10.244.2.0/24 -j DROP", "Fix:")
    assert run.text.count("(item=") == 2
    assert "the request fails here" in (lab.home / ".nodenet/explain.html").read_text()

    may_not_list_pods = {"impersonate_user": "system:serviceaccount:kube-system:kube-proxy"}
    lab.playbook("explain", source="default/cart", destination="default/web2",
                 nodenet_cluster_api=may_not_list_pods).failed("Allow the verb list for the resource pods")
    lab.kubectl("delete", "pod", "cart", "--force")
