# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The recorder of changes beside the real API server, behind a balancer whose connections go silent."""

from __future__ import annotations

import json
from concurrent.futures import ThreadPoolExecutor

from ansible_collections.metal.nodenet.plugins.module_utils.audit.changes import WATCH
from live.api_server import etcd, kube_apiserver
from support.drivers.recording import confirmed_changes, recording
from support.fakes.balancer import balancer
from support.fakes.cluster_api import HOST, PORT
from support.harness.node import enter_namespace, node
from support.samples.builders import endpoint_slice, service

#: So many that a checkpoint reads only one of them.
SERVICES = 510


def test_the_log_is_complete_although_connections_go_silent(tmp_path):
    def record(admin, between):
        config = json.loads((tmp_path / "kubeconfig").read_text().replace(f":{PORT}", f":{PORT + 1}"))
        config["clusters"][0]["cluster"]["certificate-authority"] = str(tmp_path / "ca.crt")
        with recording(tmp_path, ("Service", "EndpointSlice", "Node", "ConfigMap"), kubeconfig=config) as log:
            admin.put(endpoint_slice("10.244.1.6", name="s1-a", service_name="s1"))
            assert confirmed_changes(log) == [("s1-a", WATCH)]
            between.hang()
            admin.put(endpoint_slice("10.244.1.7", name="s1-a", service_name="s1"))
            admin.delete("Service", "default", "s2")
            assert sorted(confirmed_changes(log)) == [("s1-a", WATCH), ("s1-a", WATCH), ("s2", WATCH)]

    with node("nft") as one:
        one.add_interface("eth0", ["192.0.2.11/24"])
        with etcd(one, tmp_path), kube_apiserver(one, tmp_path) as admin, balancer(
                one.listen(HOST, PORT + 1), lambda: one.connect(HOST, PORT)) as between:
            admin.put(*(service(f"s{number}", clusterIP=f"10.97.{number // 250}.{number % 250 + 1}")
                        for number in range(SERVICES)))
            with ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(one.name,)) as inside:
                inside.submit(record, admin, between).result()
