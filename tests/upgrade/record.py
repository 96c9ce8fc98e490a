# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Records what a release stores on a node and on the controller.

    cd tests && python -m upgrade.record COMMIT     writes upgrade/releases/COMMIT. Needs root

The release applies two clusters, plans a third one, and applies that under a guard which stays armed. On a second node,
it applies the first cluster, follows the second one, and audits the third one. These files are in ``following``.
On a third node, it writes floating IPs, and egress and ingress entries. Some name pods. These files are in ``entries``.
``confirmed`` has the state directory of the first node after the release has also confirmed its last run.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import contextmanager
from pathlib import Path

from support.drivers.role import DrivenFleet
from support.fakes.cluster_api import HOST, PORT, TOKEN, ClusterApi, create_certificates, serve
from support.harness.agent import Agent
from support.harness.commits import export_collection
from support.harness.fleet import cluster
from support.harness.follower import follower
from support.harness.node import Node, node
from support.samples.builders import endpoint_slice

RELEASES = Path(__file__).parent / "releases"
#: Stands for the directory of the recording in stored paths.
FOLDER = "/FOLDER"
VARIABLES = {"node_name": "node1", "node_calico_nat": True, "node_prerequisites": False, "node_persistence": False,
             "node_remember": True, "kube_nat_layout": "1.36", "kube_nat_masquerade_all": True,
             "calico_nat_masq_nat_port_range": "32768:65535", "nodenet_cluster_file": "cluster-3.json"}
#: None of these is a default, so a reader that loses one is noticed.
FOLLOW_VARIABLES = {"follow_min_sync_period": 0.2, "follow_sync_period": 0.5, "follow_max_service_loss_percent": 40,
                    "follow_loss_confirmation_period": 90, "follow_conntrack_timeouts": {"udp": 45},
                    "follow_healthz_bind_address": "127.0.0.1:20256", "follow_metrics_bind_address": "127.0.0.1:20249"}
ENTRIES = {
    "calico_nat_floating_ip_mappings": [
        {"external": "192.0.2.25", "endpoint": "mail/smtp-0", "announce": True, "outgoing": True},
        {"external": "192.0.2.26", "internal": "10.244.1.26", "outgoing": True}],
    "node_egress": [{"from": "billing/invoice-0", "address": "192.0.2.21"},
                    {"from": "shop/*", "to": ["198.51.100.0/24"], "address": "192.0.2.22"},
                    {"from": "10.244.1.128/25", "address": "192.0.2.23"}],
    "node_ingress": [{"ports": [9100, "53/udp"], "allow": ["198.51.100.0/24"]},
                     {"address": "192.0.2.25", "ports": [587], "allow": []}],
    # Nobody answers ARP for this address.
    "node_accept": ["192.0.2.26"]}


def objects(number):
    """Return a cluster with objects and fields that only some releases read."""
    found = cluster([f"10.244.1.{number}"], nodes=["node1"])
    found["items"][0]["status"] = {"addresses": [], "nodeInfo": {"kubeletVersion": "v1.36.1"}}
    calico = {"apiVersion": "projectcalico.org/v3", "metadata": {"name": "default"}}
    found["items"] += [
        {**calico, "kind": "BGPConfiguration", "spec": {"serviceClusterIPs": [{"cidr": "10.96.0.0/16"}]}},
        {**calico, "kind": "FelixConfiguration", "spec": {"floatingIPs": "Enabled"}},
        {**calico, "kind": "ClusterInformation", "spec": {"calicoVersion": "v3.33.0"}},
        {"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "metadata": {"name": "kubernetes"},
         "spec": {"cidrs": ["10.96.0.0/16"]}},
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
         "data": {"config.conf": "mode: iptables"}},
        {"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node1"},
         "metadata": {"namespace": "shop", "name": "mail",
                      "annotations": {"cni.projectcalico.org/floatingIPs": '["203.0.113.200"]'}},
         "status": {"phase": "Running", "podIPs": [{"ip": "10.244.1.20"}]}}]
    return found


def site(folder, one):
    """Return the inventory of the node, with the three cluster files. The state directory is ``folder/state``."""
    fleet = DrivenFleet(folder, {"node1": one}, **VARIABLES)
    inventory = folder / "inventory.yml"
    inventory.write_text(inventory.read_text().replace("/state/node1", "/state"))
    for number in (1, 2, 3):
        fleet.write(f"cluster-{number}.json", objects(number))
    return fleet


def kernel_state(one: Node):
    """Return the rules of both families and the sets, as lines."""
    sets = re.sub(r" (bucketsize|initval) \w+", "", one.exec("ipset", "save")).splitlines()
    return {"sets": sorted(sets, reverse=True), **{family: text.splitlines() for family, text in one.saves().items()}}


def record(folder, run):
    """Create ``state`` and ``.nodenet`` in a folder. Return the kernel's state after each apply.

    ``run`` takes the fleet and a playbook, and runs it.
    """
    states = []
    with node() as one:
        fleet = site(folder, one)
        try:
            for number in (1, 2, 3):
                guard = {"run_id": f"run-{number}", "state_dir": str(folder / "state")}
                tasks = [{"metal.nodenet.commit_guard": {"state": "armed", "controller": "admin@control",
                                                         "timeout": 3600, **guard}},
                         {"ansible.builtin.import_role": {"name": "metal.nodenet.node"},
                          "vars": {"node_guard": guard["run_id"], "node_cluster": f"cluster-{number}.json",
                                   "nodenet_cluster_file": None}}]
                if number < 3:
                    tasks.append({"metal.nodenet.commit_guard": {"state": "confirmed", **guard}})
                else:
                    run(fleet, "metal.nodenet.plan")
                run(fleet, str(fleet.write("play.yml", [{"hosts": "all", "gather_facts": False, "tasks": tasks}])))
                states.append(kernel_state(one))
        finally:
            Agent(one, folder).kill_timer()
    return states


@contextmanager
def api_with_discovery(host, folder):
    """Run an API server on a node. It also answers what only the controller asks for: discovery and ConfigMaps."""
    create_certificates(folder)
    api = ClusterApi()
    api.paths["/api/v1/namespaces/kube-system/configmaps"] = ("v1", "ConfigMap")
    server = serve(api, host.listen(HOST, PORT), folder)

    class Handler(server.RequestHandlerClass):
        def do_GET(self):
            if self.path.rstrip("/") in ("/version", "/api", "/api/v1", "/apis"):
                self._send(200, {"major": "1", "minor": "36", "kind": "APIResourceList", "versions": ["v1"],
                                 "groups": [], "resources": []})
            else:
                super().do_GET()

    server.RequestHandlerClass = Handler
    try:
        yield api
    finally:
        api.disconnect()
        server.shutdown()
        server.server_close()


@contextmanager
def moving_endpoint(api):
    """Change the endpoint of the Service twice a second, so that an audit records changes."""
    stopped = threading.Event()

    def move():
        while not stopped.wait(0.5):
            api.put(endpoint_slice(f"10.244.1.{100 + api.version % 100}", name="web0-a", service_name="web0"))

    thread = threading.Thread(target=move)
    thread.start()
    try:
        yield
    finally:
        stopped.set()
        thread.join()


def record_following(folder, environment):
    """Create the files of ``follow`` and ``collect`` in a folder. The controller runs on the node, as the API does."""
    def run(playbook, **variables):
        subprocess.run(["ip", "netns", "exec", host.name, "ansible-playbook", "-i", "inventory.yml", playbook,
                        "-e", json.dumps(variables)], cwd=folder, env=environment, check=True)

    with node() as host, api_with_discovery(host, folder / "pki") as api:
        fleet, agent, kubeconfig = site(folder, host), Agent(host, folder), str(folder / "pki/kubeconfig")
        tasks = [{"ansible.builtin.import_role": {"name": "metal.nodenet.node"}},
                 {"ansible.builtin.import_role": {"name": "metal.nodenet.follow"}}]
        run(str(fleet.write("play.yml", [{"hosts": "all", "gather_facts": False, "tasks": tasks}])),
            node_cluster="cluster-1.json", follow_kubeconfig=kubeconfig, follow_token=TOKEN,
            follow_check_credentials=False,
            follow_service_manager="none", follow_state_dir=str(agent.folder), **FOLLOW_VARIABLES)
        api.replace(objects(2)["items"])
        agent.sent = (agent.folder / "agent/nodenet.pyz").resolve()
        with follower(agent) as program:
            # Each module adds its kinds to the file after its own first update.
            followed = agent.folder / "follow/followed.json"
            program.wait(lambda: followed.exists() and json.loads(followed.read_text())["items"].keys() >= {
                "BGPConfiguration", "EndpointSlice", "IPPool", "Pod", "Service"})
        api.replace(objects(3)["items"])
        with moving_endpoint(api):
            run("metal.nodenet.collect", nodenet_cluster_file=None, nodenet_cluster_api={"kubeconfig": kubeconfig},
                nodenet_recheck_delay=2)


def add_uplink(host):
    """Give a node the network and the source addresses of ``ENTRIES``."""
    host.add_interface("eth0", [f"192.0.2.{last}/24" for last in (11, 21, 22, 23)])


def record_entries(folder, environment):
    """Create the files of a confirmed run with ``ENTRIES`` in a folder. Return the kernel's state."""
    content = objects(1)
    for last, name in enumerate(("mail/smtp-0", "billing/invoice-0"), 30):
        namespace, name = name.split("/")
        content["items"].append({
            "apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": "node1"},
            "metadata": {"namespace": namespace, "name": name, "uid": f"00000000-0000-4000-8000-0000000000{last}"},
            "status": {"phase": "Running", "podIPs": [{"ip": f"10.244.1.{last}"}],
                       "conditions": [{"type": "Ready", "status": "True"}]}})
    with node() as host:
        add_uplink(host)
        fleet = site(folder, host)
        fleet.write("cluster-3.json", content)
        subprocess.run(["ansible-playbook", "-i", "inventory.yml", "metal.nodenet.apply", "-e", json.dumps(ENTRIES)],
                       cwd=folder, env=environment, check=True)
        return {**kernel_state(host), "nodenet": host.exec("nft", "list", "table", "ip", "nodenet").splitlines()}


def stored_files(folder):
    """Return the data files of a recording by their names in ``releases``."""
    return {str(path.relative_to(folder)).replace(".nodenet", "controller"): path
            for top in ("state", ".nodenet") for path in sorted((folder / top).rglob("*.json*"))}


def copy(source, target, old, new):
    """Copy a file, and replace a path in it. Printed commands get the system's Python."""
    target.parent.mkdir(parents=True, exist_ok=True)
    content = source.read_bytes().replace(sys.executable.encode(), b"/usr/bin/python3")
    target.write_bytes(content.replace(str(old).encode(), str(new).encode()))


def unpack(recording, folder):
    """Copy the state directory and the controller's files of a recording to the folder of a test."""
    for top, target in (("state", "state"), ("controller", ".nodenet")):
        for path in (recording / top).rglob("*.*"):
            copy(path, folder / target / path.relative_to(recording / top), FOLDER, folder)


def load_armed(release, folder, host):
    """Give a node and a folder the last state of a recording, with a new deadline. Return all states of the kernel."""
    unpack(RELEASES / release, folder)
    armed = folder / "state/guard/armed.json"
    armed.write_text(json.dumps({**json.loads(armed.read_text()), "deadline": time.time() + 3600}))
    states = json.loads((RELEASES / release / "kernel.json").read_text())
    host.exec("ipset", "restore", text="\n".join(states[-1]["sets"]) + "\n")
    for family in ("ipv4", "ipv6"):
        host.load(family, "\n".join(states[-1][family]) + "\n")
    return states


def record_confirmed(release, collections):
    """Confirm the armed run of a recording with the module of its release, which is in ``collections``."""
    with tempfile.TemporaryDirectory() as temporary, node() as host:
        folder = Path(temporary)
        states = load_armed(release, folder, host)
        arguments = {"state": "confirmed", "run_id": "run-3", "state_dir": str(folder / "state")}
        host.exec("env", f"PYTHONPATH={collections}", sys.executable, "-m",
                  "ansible_collections.metal.nodenet.plugins.modules.commit_guard",
                  text=json.dumps({"ANSIBLE_MODULE_ARGS": arguments}))
        assert kernel_state(host) == states[-1] and not (folder / "state/guard/armed.json").exists()
        for name, path in stored_files(folder).items():
            if name.startswith("state"):
                copy(path, RELEASES / release / "confirmed" / name, folder, FOLDER)


def main(commit):
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        export_collection(commit, folder)
        paths = os.pathsep.join([temporary, os.environ.get("ANSIBLE_COLLECTIONS_PATH", "")])
        environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": paths}
        second = folder / "following"
        second.mkdir()
        record_following(second, environment)
        files = {**stored_files(second), "controller/collected.tar.gz": second / ".nodenet/collected.tar.gz"}
        for name, path in files.items():
            if not name.startswith("controller/snapshots"):
                copy(path, RELEASES / commit / "following" / name, second, FOLDER)
        third = folder / "entries"
        third.mkdir()
        state = record_entries(third, environment)
        for name, path in stored_files(third).items():
            if name.startswith("state"):
                copy(path, RELEASES / commit / "entries" / name, third, FOLDER)
        (RELEASES / commit / "entries/kernel.json").write_text(json.dumps(state, indent=1) + "\n")
        states = record(folder, lambda _fleet, playbook: subprocess.run(
            ["ansible-playbook", "-i", "inventory.yml", playbook], cwd=folder, env=environment, check=True))
        for name, path in stored_files(folder).items():
            copy(path, RELEASES / commit / name, folder, FOLDER)
        (RELEASES / commit / "kernel.json").write_text(json.dumps(states, indent=1) + "\n")
        record_confirmed(commit, folder)


if __name__ == "__main__":
    main(sys.argv[1])
