# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Make the pictures in docs/images. Needs the Debian packages graphviz, pngquant and chromium.

    pictures.py            make all pictures, and print the results that the manual quotes. Needs root
    pictures.py diagrams   only render docs/images/*.dot

The screenshots show the reports of real runs, with network namespaces as nodes.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from playwright.sync_api import sync_playwright

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from support.harness.fleet import TOP, Fleet
from support.harness.node import node
from support.harness.playbooks import PlaybookRun
from support.networks.tunnel_cluster import TunnelCluster
from support.samples.builders import endpoint, endpoint_slice, service

IMAGES = TOP / "docs/images"
_VARIABLES = {"ansible_become": False, "node_name": "{{ inventory_hostname }}", "node_families": ["ipv4"],
              "node_prerequisites": False, "node_persistence": False, "kube_nat_layout": "1.34",
              "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]}}
_WIDTH, _MARGIN = 1100, 12


def main(arguments: list[str]) -> int:
    """Make the pictures, and return the exit code."""
    if arguments not in ([], ["diagrams"]):
        print(__doc__, file=sys.stderr)
        return 2
    missing = [name for name in (["dot"] if arguments else ["dot", "pngquant", "chromium"]) if not shutil.which(name)]
    if missing:
        print(f"{', '.join(missing)}: not found. Run: apt install graphviz pngquant chromium", file=sys.stderr)
        return 1
    for source in sorted(IMAGES.glob("*.dot")):
        subprocess.run(["dot", "-Tsvg", "-o", str(source.with_suffix(".svg")), str(source)], check=True)
    if not arguments:
        for scene in (_plan, _wrong_rule, _firewall, _kernel_settings, _switch):
            with ExitStack() as cleanup:
                folder = Path(cleanup.enter_context(TemporaryDirectory(prefix="nodenet-")))
                scene(folder, cleanup)
    return 0


def _plan(folder: Path, _cleanup: ExitStack) -> None:
    """The refused review of ``make demo``, whose last line is the path of the page."""
    output = subprocess.check_output(["make", "--no-print-directory", "demo", f"TMPDIR={folder}"], cwd=TOP, text=True)
    _screenshot(Path(output.splitlines()[-1]), "plan", "h1", "nav")


def _wrong_rule(folder: Path, cleanup: ExitStack) -> None:
    """Plan and apply the demo's cluster after one rule of node-2 was changed by hand."""
    nodes = {name: cleanup.enter_context(node()) for name in ("node-1", "node-2")}
    cluster = shutil.copy(TOP / "playbooks/files/cluster.yml", folder)
    fleet = Fleet(folder, nodes, nodenet_cluster_file=str(cluster), **_VARIABLES)
    fleet.role("node", node_cluster=str(cluster)).ok()
    nodes["node-2"].iptables("-t", "nat", "-R", "KUBE-SEP-BQ6CYJXGREWSNKJL", "2", "-p", "tcp", "-m", "comment",
                             "--comment", "default/web:http", "-m", "tcp", "-j", "DNAT",
                             "--to-destination", "10.244.1.19:8080")
    _print_result(fleet.playbook("plan").ok())
    print((folder / ".nodenet/plan.md").read_text(encoding="utf-8"))
    _print_result(fleet.playbook("apply", nodenet_plan=".nodenet/plan.json").ok())
    _print_result(fleet.playbook("nftables_readiness"))


def _flannel(folder: Path, cleanup: ExitStack) -> tuple[TunnelCluster, Fleet]:
    """Return three nodes, with the pod shop/cart on node1, and an endpoint of default/ingress on each."""
    cluster = TunnelCluster(cleanup, folder)
    endpoints = [endpoint(f"10.244.{n}.10", node=f"node{n}", ready=True) for n in cluster.numbers]
    cluster.items += [
        service("ingress", clusterIP="10.96.0.90"), endpoint_slice(*endpoints, name="ingress", service_name="ingress"),
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": "cart"},
         "spec": {"nodeName": "node1"}, "status": {"podIP": "10.244.1.20"}}]
    path = str(cluster.write_items())
    for name, host in cluster.nodes.items():
        cluster.run(name, "iptables -t nat -A POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE")
        host.module(cluster=path, node_name=name, layout="1.34", detect_local=_VARIABLES["kube_nat_detect_local"])
    return cluster, Fleet(folder, cluster.nodes, nodenet_cluster_file=path, **_VARIABLES)


def _explain(fleet: Fleet, destination: str, connect: bool) -> PlaybookRun:
    return fleet.playbook("explain", source="shop/cart", destination=destination, nodenet_connect=connect)


def _firewall(folder: Path, cleanup: ExitStack) -> None:
    """A rule of node2 drops traffic to its pods, and node3 has lost the rules of one Service."""
    cluster, fleet = _flannel(folder, cleanup)
    cluster.run("node2", "iptables -I FORWARD -d 10.244.2.0/24 -j DROP")
    jump = next(line for line in cluster.nodes["node3"].save("ipv4").splitlines()
                if line.startswith("-A KUBE-SERVICES") and "default/web1" in line)
    cluster.run("node3", f"iptables -t nat -F {jump.split()[-1]}")
    _print_result(fleet.playbook("verify").failed("1 broken"))
    _screenshot(folder / ".nodenet/verify.html", "verify", "#causes", "#matrix")
    _print_result(_explain(fleet, "default/web2", True).failed("within node2"))
    cluster.run("node2", "iptables -D FORWARD -d 10.244.2.0/24 -j DROP")
    _print_result(_explain(fleet, "default/web2", True).ok())


def _kernel_settings(folder: Path, cleanup: ExitStack) -> None:
    """node2 does not forward. Then it does, but an IPsec policy blocks traffic to its pods."""
    cluster, fleet = _flannel(folder, cleanup)
    cluster.run("node2", "sysctl -qw net.ipv4.ip_forward=0")
    _print_result(_explain(fleet, "default/ingress", False).failed("Not always"))
    cluster.run("node2", "sysctl -qw net.ipv4.ip_forward=1; ip xfrm policy add dst 10.244.2.0/24 dir fwd action block")
    _print_result(_explain(fleet, "default/web2", True).failed("XfrmInPolBlock"))


def _switch(folder: Path, cleanup: ExitStack) -> None:
    """The switch drops VXLAN to node2. No node shows that."""
    cluster, fleet = _flannel(folder, cleanup)
    cluster.run("outside", "sysctl -qw net.bridge.bridge-nf-call-iptables=1; "
                           "iptables -A FORWARD -d 192.0.2.12 -p udp --dport 8472 -j DROP")
    _print_result(_explain(fleet, "default/web2", False).ok())
    _print_result(_explain(fleet, "default/web2", True).failed("between node1 and node2"))
    _screenshot(folder / ".nodenet/explain.html", "explain", "h1", "article")


def _print_result(run: PlaybookRun) -> None:
    print(run.stdout.rpartition("PLAY RECAP")[2].partition("\n")[2])


def _screenshot(report: Path, name: str, first: str, last: str) -> None:
    """Save a part of a report as a PNG file with few colours. ``first`` and ``last`` are CSS selectors."""
    report.write_text(report.read_text(encoding="utf-8").replace(f"{report.parents[1]}/", ""), encoding="utf-8")
    with sync_playwright() as playwright:
        # Chromium has no sandbox for root.
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"),
                                             args=["--disable-gpu", "--no-sandbox", "--disable-lcd-text"])
        page = browser.new_page(viewport={"width": _WIDTH, "height": 3000})
        page.goto(report.as_uri())
        top = page.locator(first).first.evaluate("element => element.getBoundingClientRect().top") - _MARGIN
        bottom = page.locator(last).first.evaluate("element => element.getBoundingClientRect().bottom") + _MARGIN
        image = page.screenshot(clip={"x": 0, "y": top, "width": _WIDTH, "height": bottom - top})
        browser.close()
    reduced = subprocess.run(["pngquant", "--strip", "--nofs", "64", "-"], input=image, check=True,
                             stdout=subprocess.PIPE)
    (IMAGES / f"{name}.png").write_bytes(reduced.stdout)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
