# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Make the pictures in docs/images. Needs the Debian packages graphviz, pngquant and chromium.

    pictures.py            make all pictures, and print the results that the manual quotes. Needs root
    pictures.py diagrams   only render docs/images/*.dot

The screenshots show the reports of real runs, with network namespaces as nodes.
"""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

from playwright.sync_api import sync_playwright

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))

from lab import objects
from lab.network import NUMBERS, create_network
from support.fleet import TOP, Fleet
from support.node import node
from support.playbooks import PlaybookRun

IMAGES = TOP / "docs/images"
_VARIABLES = {"ansible_become": False, "node_name": "{{ inventory_hostname }}", "node_families": ["ipv4"],
              "node_prerequisites": False, "node_persistence": False, "kube_nat_layout": "1.34",
              "kube_nat_detect_local": {"cidrs": ["10.244.0.0/16"]}}
_WIDTH = 1200
#: How many pixels of each report are shown, from its top.
_HEIGHTS = {"plan": 645, "verify": 950, "explain": 1020}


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
        for scene in (_wrong_rule, _outage):
            with ExitStack() as cleanup:
                folder = Path(cleanup.enter_context(TemporaryDirectory(prefix="nodenet-")))
                scene(folder, cleanup)
                for page in sorted(folder.glob(".nodenet/*.html")):
                    _screenshot(page, IMAGES / f"{page.stem}.png")
    return 0


def _wrong_rule(folder: Path, cleanup: ExitStack) -> None:
    """Plan the demo's cluster after one rule of node-2 was changed by hand."""
    nodes = {name: cleanup.enter_context(node()) for name in ("node-1", "node-2")}
    cluster = shutil.copy(TOP / "playbooks/files/cluster.yml", folder)
    fleet = Fleet(folder, nodes, nodenet_cluster_file=str(cluster), **_VARIABLES)
    fleet.role("node", node_cluster=str(cluster)).ok()
    nodes["node-2"].iptables("-t", "nat", "-R", "KUBE-SEP-BQ6CYJXGREWSNKJL", "2", "-p", "tcp", "-m", "comment",
                             "--comment", "default/web:http", "-m", "tcp", "-j", "DNAT",
                             "--to-destination", "10.244.1.19:8080")
    _print_result(fleet.playbook("plan").ok())
    print((folder / ".nodenet/plan.md").read_text(encoding="utf-8"))


def _outage(folder: Path, cleanup: ExitStack) -> None:
    """Audit and explain a cluster in which a firewall rule of node2 drops traffic to its pods, and node3 has drift."""
    network = create_network(cleanup)
    nodes = {f"node{number}": network[f"node{number}"] for number in NUMBERS}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": "cart"},
           "spec": {"nodeName": "node1"}, "status": {"podIP": "10.244.1.20"}}
    services = [item for item in objects.services() if not item["metadata"]["name"].startswith(tuple(objects.APPS))]
    cluster = folder / "cluster.json"
    cluster.write_text(json.dumps({"kind": "List", "items": [*objects.nodes(), *services, pod]}))
    backends = {name: host.backend for name, host in nodes.items()}
    fleet = Fleet(folder, nodes, nodenet_cluster_file=str(cluster), **_VARIABLES)
    fleet.role("node", node_cluster=str(cluster), backends=backends,
               node_backend="{{ backends[inventory_hostname] }}").ok()
    nodes["node2"].iptables("-I", "FORWARD", "-d", "10.244.2.0/24", "-j", "DROP")
    jump = next(line for line in nodes["node3"].save("ipv4").splitlines()
                if line.startswith("-A KUBE-SERVICES") and "default/web1" in line)
    nodes["node3"].iptables("-t", "nat", "-F", jump.split()[-1])
    _print_result(fleet.playbook("verify").failed("1 broken"))
    _print_result(fleet.playbook("explain", source="shop/cart", destination="default/web3").ok())
    # The screenshot shows the last answer.
    _print_result(fleet.playbook("explain", source="shop/cart", destination="default/ingress").failed("Not always"))


def _print_result(run: PlaybookRun) -> None:
    print(run.stdout.rpartition("PLAY RECAP")[2].partition("\n")[2])


def _screenshot(report: Path, picture: Path) -> None:
    """Save the top of a report as a PNG file with few colours."""
    with sync_playwright() as playwright:
        # Chromium has no sandbox for root.
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"),
                                             args=["--disable-gpu", "--no-sandbox", "--disable-lcd-text"])
        page = browser.new_page(viewport={"width": _WIDTH, "height": _HEIGHTS[report.stem]})
        page.goto(report.as_uri())
        image = page.screenshot()
        browser.close()
    picture.write_bytes(subprocess.run(["pngquant", "--strip", "--nofs", "64", "-"], input=image, check=True,
                                       stdout=subprocess.PIPE).stdout)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
