# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Followers on the nodes of a ``TriedSite``, and pods that come and go."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import replace
from itertools import cycle

from support.fakes.cluster_api import cluster_api
from support.harness.agent import Agent
from support.harness.follower import follower, write_options
from support.networks.tried_site import pods, routed_pod


def replace_pods(site, apis, ended):
    """Replace a pod of shop/web every two seconds. As without a preStop hook, it ends before the nodes know that."""
    with ExitStack() as old:
        for number in cycle(range(20, 60)):
            address, new = f"10.244.2.{number}", ExitStack()
            pod = new.enter_context(routed_pod(site.hosts["node2"], address))
            new.callback(site.servers.stop, site.servers.start(pod, address, 8080))
            old.close()
            old.push(new)
            for api in apis:
                api.put(*replace(site.services["web"], endpoints=[*pods(1), address]).objects("web"))
            if ended.wait(2):
                return


def roll_pods(site, apis, ended):
    """Keep replacing a pod of node2, which is a client and an endpoint of shop/web, as a rolling update does.

    The old pod ends when the rules of node1 and node2 have the new one. On a busy machine, ``replace_pods`` is faster
    than the followers. Half of the connections then fail all the time, and no write can be confirmed.
    """
    with ExitStack() as old:
        for number in cycle(range(20, 60)):
            address, new = f"10.244.2.{number}", ExitStack()
            pod = new.enter_context(routed_pod(site.hosts["node2"], address))
            new.callback(site.servers.stop, site.servers.start(pod, address, 8080))
            with new:
                for api in apis:
                    api.put(*replace(site.services["web"], endpoints=[*pods(1), address]).objects("web"))
                while not ended.wait(2):
                    if all(f"{address}:8080" in site.hosts[name].save("ipv4") for name in ("node1", "node2")):
                        break
                old.close()
                old.push(new.pop_all())
            if ended.wait(2):
                return


def follow(stack, site, name):
    folder = site.fleet.folder / name
    folder.mkdir()
    agent = Agent(site.hosts[name], folder)
    agent.folder = site.fleet.state_dir(name)
    api = stack.enter_context(cluster_api(agent.node, folder / "pki"))
    api.replace(site.objects())
    write_options(agent, folder / "pki")
    running = stack.enter_context(follower(agent))
    running.wait_for_update()
    return api, running


def publish(site, api, running, conditions):
    """Give the endpoints of shop/inner other conditions, or delete them. Wait until the node has their rules."""
    for item in site.services["inner"].objects("inner"):
        if "endpoints" in item:
            api.put({**item, "endpoints": [{**one, "conditions": conditions}
                                           for one in item["endpoints"] if conditions]})
    running.wait(lambda: all("shop/inner:a has no endpoints" in site.hosts["node1"].save(family)
                             for family in ("ipv4", "ipv6")))
