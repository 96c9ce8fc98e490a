# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""One node with a real follower, its API server, and an old export."""

from __future__ import annotations

import json
import time

from support.fakes.cluster_api import cluster_api
from support.harness.follower import follower, write_options
from support.samples.builders import endpoint_slice, kubernetes_node, service

SLICES = "/apis/discovery.k8s.io/v1/endpointslices"
OWN, SECOND = "192.0.2.11", "203.0.113.11"
NODE = {**kubernetes_node("node-1"), "status": {"addresses": [{"type": "InternalIP", "address": OWN}]}}
BALANCER = service(type="LoadBalancer", externalTrafficPolicy="Local", healthCheckNodePort=32100,
                   ports=[{"name": "http", "port": 80, "nodePort": 30080}])


def pod(number, node="node-1"):
    return {**endpoint_slice(), "endpoints": [{"addresses": [f"10.244.1.{number}"], "nodeName": node}]}


#: The controller always has this export.
EXPORT = [NODE, BALANCER, pod(10)]


class Site:
    """A node that follows a cluster whose pod has moved since the export."""

    def __init__(self, stack, agent, is_handover=False, sync_period=30, exported=(), **options):
        """``exported``: further objects that the export and the first rules have, but the cluster does not."""
        self.agent, self.node, self.stack = agent, agent.node, stack
        self.node.add_interface("eth1", [f"{SECOND}/24"])
        folder = agent.folder.parent
        self.api = stack.enter_context(cluster_api(self.node, folder / "pki"))
        self.api.replace(EXPORT)
        self.export = folder / "export.json"
        self.export.write_text(json.dumps({"kind": "List", "items": [*EXPORT, *exported]}))
        self.run(remember=not is_handover, **options)
        write_options(agent, folder / "pki", sync_period=sync_period)
        self.program = stack.enter_context(follower(agent))
        if is_handover:
            self.program.wait_for_log("nothing to follow")
            self.api.put(pod(11))
        else:
            self.move(11)

    def run(self, **options):
        result = self.attempt(**options)
        assert not result.get("failed"), result["msg"]
        return result

    def attempt(self, **options):
        return self.node.module(**{"cluster": str(self.export), "remote_src": True, "node_name": "node-1",
                                   "layout": "1.36", **self.agent.options, **options})

    def rules(self):
        return self.node.save("ipv4") + self.node.exec("nft", "--stateless", "list", "ruleset")

    def pods(self):
        rules = self.rules()
        return [number for number in range(10, 20) if f"10.244.1.{number}" in rules]

    def move(self, number):
        self.api.put(pod(number))
        self.program.wait(lambda: self.pods() == [number])

    def lock_out(self):
        self.api.errors[SLICES] = 401
        self.api.disconnect()
        self.program.wait_for_log("EndpointSlice: ")

    def stop(self):
        self.program.process.terminate()
        self.program.process.wait()

    def confirmed_run(self, run_id, number, **options):
        """Apply a cluster from the API with this pod, and let a running follower notice that."""
        self.export.write_text(json.dumps({"kind": "List", "items": [NODE, BALANCER, pod(number)]}))
        self.agent.armed(run_id)
        self.run(guard=run_id, cluster_read_at=time.time(), **options)
        self.agent.guard("confirmed", run_id)
        if self.program.process.poll() is None:
            self.program.wait_for_update(time.time())

    def pods_after_reboot(self):
        self.stop()
        self.node.exec("nft", "flush", "ruleset")
        self.agent.ok("restore")
        return self.pods()

    def mark(self):
        rules = self.rules()
        return [bit for bit in (12, 14) if f"{1 << bit:x}" in rules]
