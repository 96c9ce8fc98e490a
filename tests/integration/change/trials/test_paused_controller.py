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
from support.networks.driven_site import DrivenSite
from support.networks.path_network import INTERNAL
from support.networks.tried_followers import follow, roll_pods
from support.networks.tried_site import pods

pytestmark = [pytest.mark.slow, pytest.mark.seeded]

FLOATING = "198.18.5.7"
EXPECT = [{"from": "pods", "to": "shop/web", "frontend": "cluster_ip", "family": "ipv4"},
          {"from": "pods", "to": "shop/db"}, *({"from": source, "to": f"{FLOATING}:8080"}
                                               for source in ("outside", "pods"))]
STEPS = ["write", "try", "try after", "look"]


def write_with_pause(site, chance):
    """Run a write, and return it with a line about its pause."""
    way, step, host = map(chance.choice, (["role", "apply"], STEPS, ["node1", "node2"]))
    seconds, pauses = chance.uniform(0, sample_size(15, 60)), []

    def pause(execution):
        is_step = {"look": True, "write": execution.guard == "armed", "try": "trials" in execution.steps,
                   "try after": execution.steps.get("trials", {}).get("phase") == "after"}
        if execution.host == host and is_step[step] and not pauses:
            time.sleep(seconds)
            is_alone = any('\\"after\\"' in text and '"is_complete":false' in text for text in stored_trials(site))
            pauses.append(f"paused for {seconds:.0f} s after {step} on {host}"
                          f"{', a node has tried alone' if is_alone else ''}")

    return site.run(way, "--limit", "node1,node2", after=pause), f"{way}, {pauses[0] if pauses else 'not paused'}"


def stored_trials(site):
    for path in site.fleet.folder.glob("state/*/guard/trials.json"):
        with suppress(FileNotFoundError):
            yield path.read_text()


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("seed", range(sample_size(1, 5)))
def test_each_harmless_write_is_confirmed(tmp_path, seed):
    chance, holder = random.Random(seed), 1
    with ExitStack() as stack:
        site, ended = DrivenSite(stack, tmp_path, with_calico=True), threading.Event()
        site.options["floating_ip"]["mappings"] = [{"external": FLOATING, "internal": pods(holder)[0]}]
        site.write_unprotected()
        site.options["floating_ip"]["mappings"] = []
        apis = [follow(stack, site, name)[0] for name in ("node1", "node2")]
        rollout = stack.enter_context(ThreadPoolExecutor(1)).submit(roll_pods, site, apis, ended)
        stack.callback(ended.set)
        for number in range(sample_size(1, 10)):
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
