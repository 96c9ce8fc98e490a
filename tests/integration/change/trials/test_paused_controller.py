# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Harmless writes are confirmed, although the controller pauses at a random step and pods come and go.

The large sample is five sites with ten writes each. They mostly sleep, so run them side by side::

    FUZZ_EXAMPLES=1 pytest -n 5 -rP tests/integration/change/trials/test_paused_controller.py
"""

from __future__ import annotations

import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest
from fuzz.budget import sample_size
from support.harness.waiting import wait_until
from support.networks.path_network import INTERNAL
from support.networks.remote_node import controller_processes, frozen_controller
from support.networks.tried_followers import follow, roll_pods
from support.networks.tried_site import TriedSite, pods

pytestmark = [pytest.mark.play, pytest.mark.seeded]

FLOATING = "198.18.5.7"
EXPECT = [{"from": "pods", "to": "shop/web", "frontend": "cluster_ip", "family": "ipv4"},
          {"from": "pods", "to": "shop/db"}, *({"from": source, "to": f"{FLOATING}:8080"}
                                               for source in ("outside", "pods"))]
#: A file of a node's guard, and a text in it, which show that the run has come to a step.
STEPS = {"look": ("", ""), "arm": ("armed.json", ""), "write": ("../pending/kube_nat_chains.json", ""),
         "try": ("trials.json", '"is_complete":true')}


def has_reached(site, step, number):
    name, text = STEPS[step]
    if not name:
        return bool(controller_processes(site))
    with suppress(FileNotFoundError):
        return text in (site.fleet.state_dir(f"node{number}") / "guard" / name).read_text()
    return False


def write_with_pause(site, chance):
    """Run a write, and return it with a line about its pause."""
    way, step, number = map(chance.choice, (["role", "apply"], list(STEPS), [1, 2]))
    delay, seconds = chance.uniform(0, 3 if step == "look" else 0.5), chance.uniform(0, 60)
    with ThreadPoolExecutor(1) as thread:
        play = thread.submit(site.run, way, "--limit", "node1,node2")
        wait_until(lambda: has_reached(site, step, number) or play.done(), f"the step {step}", 600)
        time.sleep(delay)
        with frozen_controller(site) as processes:
            time.sleep(seconds if processes else 0)
            is_alone = any('\\"after\\"' in text and '"is_complete":false' in text for text in stored_trials(site))
    pause = f"paused for {seconds:.0f} s after {step} on node{number}" if processes else "not paused"
    return play.result(), f"{way}, {pause}{', a node has tried alone' if is_alone else ''}"


def stored_trials(site):
    for path in site.fleet.folder.glob("state/*/guard/trials.json"):
        with suppress(FileNotFoundError):
            yield path.read_text()


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("seed", range(sample_size(1, 5)))
def test_each_harmless_write_is_confirmed(tmp_path, seed):
    chance, holder = random.Random(seed), 1
    with ExitStack() as stack:
        site, ended = TriedSite(stack, tmp_path, with_calico=True), threading.Event()
        site.options["floating_ip"]["mappings"] = [{"external": FLOATING, "internal": pods(holder)[0]}]
        site.write_unprotected()
        site.options["floating_ip"]["mappings"] = []
        apis = [follow(stack, site, name)[0] for name in ("node1", "node2")]
        rollout = stack.enter_context(ThreadPoolExecutor(1)).submit(roll_pods, site, apis, ended)
        stack.callback(ended.set)
        for number in range(sample_size(2, 10)):
            # The route follows a floating IP only after the write.
            site.hosts["router"].ip("route", "replace", FLOATING, "via", INTERNAL[4].format(holder))
            moves = number % 2 == seed % 2
            holder = 3 - holder if moves else holder
            site.options["kube_nat_chains"]["masquerade_bit"] = 10 + number % 2
            site.set(EXPECT, {f"node{holder}": {
                "calico_nat_floating_ip_mappings": [{"external": FLOATING, "internal": pods(holder)[0]}]}})
            run, pause = write_with_pause(site, chance)
            assert "2 nodes: 2 changed" in run.flat and not run.code, f"{pause}\n{run.text[-5000:]}"
            assert not site.has_guards()
            print(f"confirmed: {pause}{', the floating IP has moved' if moves else ''}", flush=True)
        assert not rollout.done(), rollout.exception()
