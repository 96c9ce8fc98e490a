# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Time each feature in each way: ``python tests/bench/interfaces.py [SITE …] [--without-molecule]``, as root.

Three nodes have 70 pods each, one expectation, and the usual number of entries of all six features. That is the site
``usual``. Each other site has the name of the feature of which it has ten times as many entries. Review, guard and
tried connections have their defaults. The role installs no packages and no units.

``role`` writes one more entry with ``site.yml``. ``plan`` reviews a second one, ``apply`` writes that plan, ``verify``
audits the nodes, and ``rollback`` undoes the write. ``module`` writes that entry again, in a play with one task.
``molecule`` runs the whole scenario of ``molecule_init`` for the site. Each figure is the seconds of one run, with
pipelining. The runs of ``verify`` and ``molecule`` do not depend on the edit, so a site has one of each.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.harness.fleet import Fleet
from support.harness.node import node
from support.packets.servers import CountingServers
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, running_pod, service

NODES, PODS, SERVER = (1, 2, 3), 210, "198.51.100.250"
USUAL = {"services": 250, "pools": 4, "floating_ips": 20, "egress": 15, "ranges": 8, "ingress": 10}
WAYS = ("module", "role", "plan", "apply", "verify", "rollback", "molecule")
#: The module of each feature, and the role's variable for each of its options.
TASKS = {"services": ("kube_nat_chains", {"cluster": "node_cluster", "detect_local": "kube_nat_detect_local"}),
         "pools": ("calico_masq", {"pools": "calico_nat_masq_pools"}),
         "floating_ips": ("floating_ip", {"cluster": "node_cluster", "mappings": "calico_nat_floating_ip_mappings"}),
         "egress": ("egress_nat", {"cluster": "node_cluster", "entries": "node_egress"}),
         "ranges": ("service_loop_block", {"cidrs": "calico_nat_service_loop_block_cidrs"}),
         "ingress": ("ingress_filter", {"cluster": "node_cluster", "entries": "node_ingress"})}


def pod(number):
    """Return the name, the node and the address of a pod."""
    position, place = divmod(number % PODS, len(NODES))
    return f"team{number % PODS}/web-0", f"node{NODES[place]}", f"10.244.{NODES[place]}.{position * 3 + 5}"


def export(services):
    items = [{**kubernetes_node(f"node{at}", addresses=[{"type": "InternalIP", "address": f"192.0.2.{10 + at}"}],
                                ready="True"), "spec": {"podCIDRs": [f"10.244.{at}.0/24"]}} for at in NODES]
    items += [running_pod(*pod(number)) for number in range(PODS)]
    for number in range(services):
        port, name = {"name": "http", "port": 80, "protocol": "TCP"}, f"app{number}"
        exposed = {} if number % 12 else {"type": "NodePort", "ports": [{**port, "nodePort": 31000 + number // 12}]}
        pods = [pod(number * 7 + step) for step in range(1 + number % 4)]
        items += [service(name, clusterIP=f"10.96.{number // 200}.{number % 200 + 20}", **exposed),
                  endpoint_slice(*(endpoint(address, node=host) for _name, host, address in pods),
                                 name=f"{name}-a", service_name=name)]
    return {"apiVersion": "v1", "kind": "List", "items": items}


def variables(counts):
    return {
        "node_cluster": "cluster.json", "node_name": "{{ inventory_hostname }}", "node_prerequisites": False,
        "persistence_units": "never", "node_calico_nat": True, "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]},
        "node_expect": [{"from": "pods", "to": f"{SERVER}:8080"}],
        "calico_nat_masq_pools": [{"cidr": f"172.20.{number * 2}.0/24" if number else "10.244.0.0/16",
                                   "masquerade": True} for number in range(counts["pools"])],
        "calico_nat_floating_ip_mappings": [
            {"external": f"203.0.113.{number + 1}", "endpoint": pod(number)[0],
             **({} if number % 2 else {"ports": [8080]})} for number in range(counts["floating_ips"])],
        "node_egress": [{"from": f"team{PODS - 1 - number}/*", "to": [f"198.51.100.{number + 1}/32"],
                         "address": "192.0.2.2{{ inventory_hostname[-1] }}"} for number in range(counts["egress"])],
        "node_ingress": [{"ports": [9000 + number], "allow": [f"198.18.{number}.0/24"]}
                         for number in range(counts["ingress"])],
        "calico_nat_service_loop_block_cidrs": [f"10.96.{number * 2}.0/24" for number in range(counts["ranges"])]}


class Site:
    """Nodes that have the rules for these numbers of entries."""

    def __init__(self, cleanup, counts):
        self._counts, self._servers = dict(counts), CountingServers(cleanup)
        router = cleanup.enter_context(node())
        router.exec("ip", "-batch", "-", text=f"link add lan up type bridge\naddr add 192.0.2.1/24 dev lan\n"
                                              f"addr add {SERVER} dev lo")
        self._servers.start(router, SERVER, 8080)
        self._fleet = Fleet(Path(cleanup.enter_context(tempfile.TemporaryDirectory())),
                            {f"node{at}": self._add_node(cleanup, router, at) for at in NODES})
        for number in range(PODS):
            self._add_pod(cleanup, number)
        self._play("site.yml", roles=["metal.nodenet.node"])
        self._save()
        self._playbook("site.yml", "-e", '{"node_refuse": []}')

    @staticmethod
    def _add_node(cleanup, router, at):
        host = cleanup.enter_context(node())
        router.ip("link", "add", f"node{at}", "up", "master", "lan", "type", "veth", "peer", "name", "eth0",
                  "netns", host.name)
        host.exec("sysctl", "-qw", "net.ipv4.ip_forward=1")
        host.exec("ip", "-batch", "-", text="\n".join([
            "link set eth0 up", f"addr add 192.0.2.1{at}/24 dev eth0", f"addr add 192.0.2.2{at}/24 dev eth0",
            "route add default via 192.0.2.1",
            *(f"route add 10.244.{other}.0/24 via 192.0.2.1{other}" for other in NODES if other != at)]))
        return host

    def _add_pod(self, cleanup, number):
        _name, host, address = pod(number)
        own, link = cleanup.enter_context(node()), f"cali{number}"
        self._fleet.nodes[host].exec("sh", "-ec", (
            f"ip link add {link} up type veth peer name eth0 netns {own.name}\nip route add {address} dev {link}\n"
            f"sysctl -qw net.ipv4.conf.{link}.proxy_arp=1 net.ipv4.neigh.{link}.proxy_delay=0"))
        own.exec("ip", "-batch", "-", text=(
            f"link set eth0 up\naddr add {address} dev eth0\nroute add default via 169.254.1.1 dev eth0 onlink"))
        self._servers.start(own, address, 8080)

    def _play(self, name, **play):
        self._fleet.write(name, [{"hosts": "nodes", "gather_facts": False, **play}])

    def _save(self):
        self._fleet.write("cluster.json", export(self._counts["services"]))
        self._fleet.set_variables(ansible_become=False, **variables(self._counts))

    def _run(self, *command):
        """Return the seconds and the output of a command that succeeds."""
        environment = {name: value for name, value in os.environ.items() if name != "MOLECULE_GLOB"}
        started = time.monotonic()
        done = subprocess.run(command, cwd=self._fleet.folder, env={**environment, "ANSIBLE_PIPELINING": "True"},
                              text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=1800, check=False)
        assert done.returncode == 0, done.stdout[-5000:]
        return time.monotonic() - started, done.stdout

    def _playbook(self, *arguments, changes=True):
        before = self._rules()
        seconds, output = self._run("ansible-playbook", "-i", "inventory.yml", *arguments)
        assert (self._rules() != before) == changes, output[-5000:]
        return seconds

    def _rules(self):
        return [(host.saves(), host.exec("sh", "-c", "ipset -sorted save; nft list table ip nodenet || true"))
                for host in self._fleet.nodes.values()]

    def _add_entry(self, feature):
        """Return the arguments that accept the entry. A blocked range without Services is a loss."""
        self._counts[feature] += 1
        self._save()
        last_range = variables(self._counts)["calico_nat_service_loop_block_cidrs"][-1]
        return ("-e", f"nodenet_accept={last_range}") if feature == "ranges" else ()

    def edit(self, feature, is_audited):
        """Add two entries, and return the seconds by way."""
        seconds = {"role": self._playbook("site.yml", *self._add_entry(feature))}
        accept = self._add_entry(feature)
        seconds["plan"] = self._playbook("metal.nodenet.plan", *accept, changes=False)
        seconds["apply"] = self._playbook("metal.nodenet.apply", "-e", "nodenet_plan=.nodenet/plan.json", *accept)
        if is_audited:
            seconds["verify"] = self._playbook("metal.nodenet.verify", changes=False)
        seconds["rollback"] = self._playbook("metal.nodenet.rollback")
        module, options = TASKS[feature]
        options = {**options, "state_dir": "node_state_dir", "node_name": "node_name"}
        self._play("task.yml", tasks=[{f"metal.nodenet.{module}": {
            option: f"{{{{ {variable} }}}}" for option, variable in options.items()}}])
        return {**seconds, "module": self._playbook("task.yml")}

    def molecule(self):
        self._run("ansible-playbook", "-i", "localhost,", "metal.nodenet.molecule_init",
                  "-e", "nodenet_playbook=metal.nodenet.apply")
        return self._run("molecule", "test", "-s", "nodenet")[0]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sites", nargs="*", default=["usual", *USUAL])
    parser.add_argument("--without-molecule", action="store_true")
    arguments = parser.parse_args()
    print(f"{'feature':<13} {'entries':>7}", *(f"{way:>8}" for way in WAYS))
    for name in arguments.sites:
        counts = USUAL if name == "usual" else {**USUAL, name: USUAL[name] * 10}
        with ExitStack() as cleanup:
            site = Site(cleanup, counts)
            for position, feature in enumerate(USUAL if name == "usual" else [name]):
                seconds = site.edit(feature, is_audited=not position)
                if not (position or arguments.without_molecule):
                    seconds["molecule"] = site.molecule()
                print(f"{feature:<13} {counts[feature]:>7}",
                      *(f"{seconds[way]:8.1f}" if way in seconds else " " * 8 for way in WAYS), flush=True)


if __name__ == "__main__":
    main()
