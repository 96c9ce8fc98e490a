# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the audit of the README while real kubelets replace the pods of a Service."""

from __future__ import annotations

import json
import time

from support.harness.waiting import wait_until

#: One update follows the other, so that they last as long as the audit on a machine of any speed.
UPDATES = "while kubectl rollout restart deployment/web && kubectl rollout status deployment/web; do :; done"
#: Prints the time of each change of web's endpoints.
WATCH = ("kubectl get endpointslices --selector=kubernetes.io/service-name=web --watch-only --output=name"
         " | while read -r _; do date +%s.%N; done")


def ready_pods(cluster):
    slices = json.loads(cluster.kubectl("get", "endpointslices", "-l", "kubernetes.io/service-name=web", "-o", "json"))
    return {endpoint["targetRef"]["name"] for item in slices["items"] for endpoint in item["endpoints"]
            if endpoint["conditions"]["ready"]}


def test_all_nodes_are_ok_during_a_rolling_update(cluster):
    first_pods = ready_pods(cluster)
    cluster.ctl.start("changes", "sh", "-c", WATCH)
    updates = cluster.ctl.start("updates", "sh", "-c", UPDATES)
    wait_until(lambda: ready_pods(cluster) - first_pods, "the update has replaced a pod")

    pods_before, start = ready_pods(cluster), time.time()
    run = cluster.playbook("verify")
    end, pods_after = time.time(), ready_pods(cluster)

    assert "\n2 nodes: 2 ok\n" in run.ok().stdout, run.text
    findings = json.loads((cluster.home / ".nodenet/verify.json").read_text())["findings"]
    assert "not-judged" not in [finding["code"] for finding in findings], run.text

    cluster.ctl.assert_running("updates", updates)
    assert pods_after - pods_before and pods_before - pods_after, "no pod was replaced during the audit"
    # The audit reads the cluster early, and the nodes later.
    changes = [float(line) for line in (cluster.ctl.folder / "ctl-changes.log").read_text().split()]
    middle = (start + end) / 2
    print(f"audit: {end - start:.1f} s, changes at", [round(change - start, 1) for change in changes])
    assert any(start < change < middle for change in changes), "no endpoint changed in the first half of the audit"
    assert any(middle < change < end for change in changes), "no endpoint changed in the second half of the audit"
