# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Mistakes in the export or the inventory. Each would cut a connection if a run wrote it.

A function begins with a correct export. The next export, and the removal of ``VARIABLES``, take its mistake back.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from lab.example import SITE
from lab.month.shop import NAMESPACE, Shop
from lab.network import node_address
from lab.readme_site import KUBECTL_EXPORT, ReadmeSite
from support.samples.builders import Object

VARIABLES = "group_vars/nodes/mistake.yml"
#: An export from before the last move of shop/db.
OLD_EXPORT = "old-cluster.json"


def _edit_export(site: ReadmeSite, edit: Callable[[list[Object]], list[Object]]) -> None:
    export = json.loads(site.exec("ctl", "cat", f"{SITE}/cluster.json"))
    site.ctl.write(f"{SITE}/cluster.json", json.dumps({**export, "items": edit(export["items"])}))


def _edit_object(site: ReadmeSite, kind: str, name: str, edit: Callable[[Object], None]) -> None:
    def edit_one(items: list[Object]) -> list[Object]:
        [item] = [item for item in items if (item["kind"], item["metadata"]["name"]) == (kind, name)]
        edit(item)
        return items

    _edit_export(site, edit_one)


def _set_calico(site: ReadmeSite, **variables: Any) -> None:
    site.set(VARIABLES, node_calico_nat=True, **variables)


def old_export(site: ReadmeSite, _shop: Shop) -> None:
    site.type(f"cp {OLD_EXPORT} cluster.json").ok()


def one_namespace(site: ReadmeSite, _shop: Shop) -> None:
    site.type(KUBECTL_EXPORT.replace(" -A", "")).ok()


def no_endpoint_slices(site: ReadmeSite, _shop: Shop) -> None:
    site.type(KUBECTL_EXPORT.replace(",endpointslices", "")).ok()


def slices_of_a_namespace_left_out(site: ReadmeSite, _shop: Shop) -> None:
    _edit_export(site, lambda items: [
        item for item in items if (item["kind"], item["metadata"].get("namespace")) != ("EndpointSlice", NAMESPACE)])


def dead_api_server(site: ReadmeSite, _shop: Shop) -> None:
    _edit_object(site, "EndpointSlice", "kubernetes", lambda item: item["endpoints"][0].update(addresses=["192.0.2.9"]))


def service_takes_ssh(site: ReadmeSite, shop: Shop) -> None:
    def claim(item: Object) -> None:
        item["spec"]["externalIPs"] = [node_address(1)]
        item["spec"]["ports"][0]["port"] = 22

    _edit_object(site, "Service", shop.db.name, claim)


def range_has_the_pods(site: ReadmeSite, _shop: Shop) -> None:
    _set_calico(site, calico_nat_service_loop_block_cidrs=["10.0.0.0/8"])


def node_ports_in_another_network(site: ReadmeSite, _shop: Shop) -> None:
    site.set(VARIABLES, kube_nat_nodeport_addresses=["192.0.3.0/24"])


def floating_ip_of_a_node(site: ReadmeSite, shop: Shop) -> None:
    pod = shop.db.pods[0]
    _set_calico(site, calico_nat_floating_ip_mappings=[
        {"external": node_address(shop.node_of(pod)), "internal": shop.addresses[pod]}])


def nat_address_of_no_node(site: ReadmeSite, _shop: Shop) -> None:
    _set_calico(site, calico_nat_masq_pools=[{"cidr": "10.244.0.0/16", "masquerade": True}],
                calico_nat_masq_nat_outgoing_address="192.0.2.99")


MISTAKES = {plant.__name__: plant for plant in (
    old_export, one_namespace, no_endpoint_slices, slices_of_a_namespace_left_out, dead_api_server, service_takes_ssh,
    range_has_the_pods, node_ports_in_another_network, floating_ip_of_a_node, nat_address_of_no_node)}
