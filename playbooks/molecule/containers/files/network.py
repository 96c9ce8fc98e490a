"""Connects containers that podman has started without a network: creates links, addresses, routes and pods.

    network.py NETWORK_FILE

The file is JSON: [[HOST, CONTAINER, {"links": [...], "bridges": [...], ...}], ...]. inventory/group_vars/containers.yml
describes the keys. Run it as root on the host of the containers. It keeps what exists, so it can restore the network
after a container was restarted. Only a pod loses the addresses that its description lacks. Prints a line for each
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

    def __init__(self, name: str, container: str, description: dict[str, Any]) -> None:
        self.name, self.container, self.description = name, container, description
        self.pods: dict[str, dict[str, Any]] = {pod["name"]: pod for pod in description.get("pods", [])}
        self.pid = run("podman", "inspect", "--format", "{{.State.Pid}}", self.container).strip()
        if self.pid == "0":
            sys.exit(f"the container {self.container} is not running")

    def ip(self, *words: str) -> str:
        return run("nsenter", "-t", self.pid, "-n", "ip", *words)

    def inside(self, *argv: str, text: str | None = None) -> str:
        return run("nsenter", "-t", self.pid, "-n", "-m", "-p", *argv, text=text)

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
    for name, pod in host.pods.items():
        link = POD_INTERFACE_PREFIX + name
        if name not in existing:
            create_pod(host, name, link)
            host.report(f"pod {name}")
        set_pod_addresses(host, name, link, pod["addresses"] if "addresses" in pod else [
            f"{network}{pod['number']}" for network in host.description["pod_networks"]])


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
            run("podman", "exec", "--detach", host.container, *prefix, f"{SCRIPT_DIRECTORY}/packets.py", *arguments)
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
    hosts = {entry[0]: Host(*entry) for entry in json.loads(Path(sys.argv[1]).read_text())}
    for host in hosts.values():
        for script in SCRIPTS:
            run("podman", "cp", str(Path(__file__).with_name(script)), f"{host.container}:{SCRIPT_DIRECTORY}/{script}")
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
