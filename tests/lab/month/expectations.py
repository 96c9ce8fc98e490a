# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The month's expectations besides that of the guide, and the firewall that blocks the forbidden connections."""

from __future__ import annotations

from lab.month.connections import ADMIN_PORT, DATABASE_PORT
from lab.month.workloads import FLOATING_IP, NUMBERS, SMTP
from lab.network import OUTSIDE, node_address
from lab.objects import SERVER_PORT
from lab.readme_site import ReadmeSite

ENTRIES = [
    *({"from": "pods", "to": f"default/{name}", "frontend": "cluster_ip"} for name in ("app", "web1", "web2")),
    {"from": OUTSIDE, "to": "default/app", "frontend": "node_port"},
    {"from": OUTSIDE, "to": f"{FLOATING_IP}:{SERVER_PORT}", "reaches": f"mail/{SMTP}"},
    {"from": OUTSIDE, "to": f"nodes:{ADMIN_PORT}", "works": False, "name": "admin"},
    {"from": "pods", "to": f"{OUTSIDE}:{DATABASE_PORT}", "works": False, "name": "database"}]
TABLE = "inet forbidden"
#: The only rule of each chain. The chains have the names of their hooks.
RULES = {"input": f"tcp dport {ADMIN_PORT} reject", "forward": f"ip daddr {OUTSIDE} tcp dport {DATABASE_PORT} reject"}


def add_expectations(site: ReadmeSite) -> None:
    """Add the entries to the inventory, and start the firewall and the servers behind it."""
    site.set("group_vars/nodes/expect.yml", node_expect__month=ENTRIES)
    site.cleanup.enter_context(site.network["client"].listen(OUTSIDE, DATABASE_PORT))
    chains = "".join(f"chain {hook} {{ type filter hook {hook} priority 5; {rule}; }}; "
                     for hook, rule in RULES.items())
    for number in NUMBERS:
        node = site.network[f"node{number}"]
        site.cleanup.enter_context(node.listen(node_address(number), ADMIN_PORT))
        node.exec("nft", f"table {TABLE} {{ {chains}}}")
        site.cleanup.callback(node.status, "nft", f"delete table {TABLE}")
