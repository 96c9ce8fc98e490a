"""Connects containers that podman has started without a network: creates links, addresses, routes and pods.

    network.py NETWORK_FILE

The file is JSON: [[HOST, CONTAINER, {"links": [...], "bridges": [...], ...}], ...]. inventory/group_vars/containers.yml
describes the keys. Run it as root on the host of the containers. It keeps what exists, so it can restore the network
after a container was restarted. Only a pod loses the addresses that its description lacks, and ends if its node
shows its name and no longer describes it. Prints a line for each
created object. Does not change the network of the host.
"""

from __future__ import annotations

import hashlib
import json
import re
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

#: Default gateway of the pods. As with Calico, the node answers ARP requests for it but does not have this address.
POD_GATEWAY, POD_GATEWAY_V6 = "169.254.1.1", "fe80::1"
POD_MAC = "02:00:00:00:00:01"
#: Prefix of the interfaces of pods on the node, as with Calico.
POD_INTERFACE_PREFIX = "cali"
#: Scripts in this directory that are copied to the containers, and their destination.
SCRIPTS, SCRIPT_DIRECTORY = ("packets.py", "rules.py"), "/usr/local/bin"
PATH = f"{SCRIPT_DIRECTORY}:/usr/sbin:/usr/bin:/sbin:/bin"
#: Each kubelet creates the first folder. The second has a file for each pod, from the runtime's calls of the CNI.
POD_LOGS, CNI_RESULTS = "/var/log/pods", "/var/lib/cni/results"
#: wait-for-network.service of the image waits for this file.
NETWORK_READY = "/run/network-ready"

created: list[str] = []


def run(*argv: str, text: str | None = None) -> str:
    done = subprocess.run(argv, input=text, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{' '.join(argv)}: exit code {done.returncode}: {done.stderr.strip()}")
    return done.stdout


class Host:
    """A container and the description of its network."""

    def __init__(self, name: str, container: str, description: dict[str, Any], pid: str) -> None:
        self.name, self.container, self.description, self.pid = name, container, description, pid
        self.pods: dict[str, dict[str, Any]] = {pod["name"]: pod for pod in description.get("pods", [])}
        if self.pid == "0":
            sys.exit(f"the container {self.container} is not running")

    def ip(self, *words: str) -> str:
        return run("nsenter", "-t", self.pid, "-n", "ip", *words)

    def inside(self, *argv: str, text: str | None = None) -> str:
        return run("nsenter", "-t", self.pid, "-n", "-m", "-p", *argv, text=text)

    def write(self, path: str, text: str, mode: str = "644") -> None:
        self.inside("install", "-D", f"--mode={mode}", "/dev/stdin", path, text=text)

    def links(self) -> set[str]:
        return {link["ifname"] for link in json.loads(self.ip("-j", "link"))}

    def sysctl(self, values: dict[str, Any]) -> None:
        # /proc/sys can be read-only in the container. Outside of it, /proc/sys/net shows the values of the current
        # network namespace.
        for path, value in values.items():
            run("nsenter", "-t", self.pid, "-n", "sh", "-c", f"echo {int(value)} >/proc/sys/{path}")

    def report(self, what: str) -> None:
        created.append(f"{self.name}: {what}")


def mac_address(host: Host, link: str) -> str:
    """Return an address that is the same after a restart, because neighbours cache it."""
    return ":".join(["02", *re.findall("..", hashlib.sha256(f"{host.name} {link}".encode()).hexdigest()[:10])])


def create_bridges(host: Host) -> None:
    for name in set(host.description.get("bridges", [])) - host.links():
        # Forward at once, without spanning tree, and forward all multicast packets.
        host.ip("link", "add", name, "address", mac_address(host, name), "type", "bridge",
                "forward_delay", "0", "stp_state", "0", "mcast_snooping", "0")
        host.ip("link", "set", name, "up")
        host.report(name)


def create_links(host: Host, hosts: dict[str, Host]) -> None:
    for link in host.description.get("links", []):
        if link["name"] in host.links():
            continue
        peer = hosts[link["to"]]
        peer.ip("link", "add", link["port"], "address", mac_address(peer, link["port"]), "type", "veth",
                "peer", "name", link["name"], "address", mac_address(host, link["name"]), "netns", host.pid)
        if "bridge" in link:
            peer.ip("link", "set", link["port"], "master", link["bridge"])
        peer.ip("link", "set", link["port"], "up")
        host.ip("link", "set", link["name"], "up")
        host.report(link["name"])


def add_addresses(host: Host) -> None:
    for name, networks in host.description.get("addresses", {}).items():
        for network in networks:
            # nodad: do not wait for duplicate address detection
            host.ip("address", "replace", *network.split(), "dev", name, *(["nodad"] if ":" in network else []))


def add_routes(host: Host) -> None:
    for family, v6 in (("-4", False), ("-6", True)):
        host.inside("ip", family, "-batch", "-", text="".join(
            f"route replace {route}\n" for route in host.description.get("routes", []) if (":" in route) == v6))


def create_pods(host: Host) -> None:
    existing = {line.split()[0] for line in host.inside("ip", "netns", "list").splitlines()}
    if host.description.get("shows_names"):
        host.inside("mkdir", "-p", POD_LOGS, CNI_RESULTS)
        for name in existing.intersection(host.inside("ls", CNI_RESULTS).split()).difference(host.pods):
            end_pod(host, name)
    for name, pod in host.pods.items():
        link = POD_INTERFACE_PREFIX + name
        if name not in existing:
            create_pod(host, name, link)
            host.report(f"pod {name}")
        set_pod_addresses(host, name, link, pod["addresses"] if "addresses" in pod else [
            f"{network}{pod['number']}" for network in host.description["pod_networks"]])
        if name not in existing and pod.get("shown_as"):
            show_pod(host, name, pod)


def show_pod(host: Host, name: str, pod: dict[str, Any]) -> None:
    """Let the node show the name and the addresses of a pod, as containerd and CRI-O do."""
    namespace, _slash, pod_name = pod["shown_as"].partition("/")
    host.write(f"{CNI_RESULTS}/{name}", json.dumps({
        "kind": "cniCacheV1", "containerId": name, "ifName": "eth0", "netns": f"/run/netns/{name}",
        "cniArgs": [["K8S_POD_NAMESPACE", namespace], ["K8S_POD_NAME", pod_name], ["K8S_POD_UID", name]],
        "result": {"ips": [{"address": address} for address in pod["addresses"]]}}))


def end_pod(host: Host, name: str) -> None:
    host.inside("sh", "-ec", f"ip link delete {POD_INTERFACE_PREFIX}{name}; ip netns pids {name} | xargs -r kill; "
                             f"ip netns delete {name}; rm {CNI_RESULTS}/{name}")


def create_pod(host: Host, name: str, link: str) -> None:
    host.inside("ip", "netns", "add", name)
    host.inside("ip", "link", "add", link, "type", "veth", "peer", "name", "eth0", "address", POD_MAC, "netns", name)
    host.ip("link", "set", link, "up")
    host.ip("address", "add", POD_GATEWAY_V6 + "/64", "dev", link, "nodad")
    host.sysctl({f"net/ipv4/conf/{link}/proxy_arp": 1, f"net/ipv4/neigh/{link}/proxy_delay": 0})
    host.inside("ip", "-n", name, "-batch", "-", text="link set lo up\nlink set eth0 up\n")


def set_pod_addresses(host: Host, name: str, link: str, wanted: list[str]) -> None:
    """Give a pod exactly these addresses, with the routes on its node."""
    shown = json.loads(host.inside("ip", "-n", name, "-j", "address", "show", "dev", "eth0"))[0]["addr_info"]
    present = {entry["local"] for entry in shown if entry["scope"] == "global"}
    in_pod, on_host = [], []
    for address in present.difference(wanted):
        in_pod.append(f"address delete {address}/{128 if ':' in address else 32} dev eth0")
        on_host += [f"route delete {address} dev {link}", f"neigh delete {address} dev {link}"]
    for v6, gateway, suffix in ((False, POD_GATEWAY, "/32"), (True, POD_GATEWAY_V6, "/128 nodad")):
        if addresses := [address for address in wanted if (":" in address) == v6 and address not in present]:
            in_pod += [f"address replace {address}{suffix} dev eth0" for address in addresses]
            in_pod.append(f"route replace {POD_GATEWAY} dev eth0 scope link")
            in_pod.append(f"route replace default via {gateway} dev eth0")
            on_host += [f"route replace {address} dev {link}" for address in addresses]
            # The kernel limits the neighbours of all namespaces together, but does not count permanent ones.
            on_host += [f"neigh replace {address} lladdr {POD_MAC} dev {link} nud permanent" for address in addresses]
    if in_pod:
        host.inside("ip", "-n", name, "-batch", "-", text="\n".join(in_pod) + "\n")
        host.inside("ip", "-batch", "-", text="\n".join(on_host) + "\n")


def server_places(host: Host) -> list[tuple[str, list[str], dict[str, Any]]]:
    """Return the name of each server, the command that enters its namespace, and its description."""
    pods = [(name, ["ip", "netns", "exec", name], pod) for name, pod in host.pods.items()]
    return [(host.name, [], host.description), *pods] if host.description.get("has_server", True) else pods


def start_servers(host: Host) -> None:
    """Start packets.py in the container and in each of its pods."""
    for name, prefix, description in server_places(host):
        if not listens(host, prefix):
            arguments = ["stand-in", *map(str, description["ports"])] if "ports" in description else ["serve", name]
            host.inside("env", "-i", f"PATH={PATH}", "sh", "-c", 'setsid -f "$@" </dev/null >/dev/null 2>&1', "sh",
                        *prefix, "packets.py", *arguments)
            host.report(f"server {name}")


def listens(host: Host, prefix: list[str]) -> bool:
    return "LISTEN" in host.inside(*prefix, "ss", "-Htln", "sport", "=", ":8080")


def wait_for_servers(host: Host, seconds: float = 120) -> None:
    end = time.monotonic() + seconds
    for name, prefix, _description in server_places(host):
        while not listens(host, prefix):
            if time.monotonic() > end:
                sys.exit(f"{host.name}: the server {name} does not listen after {seconds} s")
            time.sleep(0.05)


def main() -> None:
    entries = json.loads(Path(sys.argv[1]).read_text())
    pids = run("podman", "inspect", "--format", "{{.State.Pid}}", *(entry[1] for entry in entries)).split()
    hosts = {entry[0]: Host(*entry, pid) for entry, pid in zip(entries, pids)}
    for host in hosts.values():
        for script in SCRIPTS:
            host.write(f"{SCRIPT_DIRECTORY}/{script}", Path(__file__).with_name(script).read_text(), "755")
        host.ip("link", "set", "lo", "up")
        host.sysctl({"net/ipv6/conf/all/disable_ipv6": 0, "net/ipv6/conf/default/disable_ipv6": 0})
        create_bridges(host)
    for host in hosts.values():
        create_links(host, hosts)
    for host in hosts.values():
        host.sysctl(host.description.get("sysctls", {}))
        add_addresses(host)
    for host in hosts.values():
        add_routes(host)
        create_pods(host)
        host.inside("touch", NETWORK_READY)
        start_servers(host)
    for host in hosts.values():
        wait_for_servers(host)
    print("\n".join(created))


if __name__ == "__main__":
    main()
