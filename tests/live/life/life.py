# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs the steps of one life, and checks the fleet after each."""

from __future__ import annotations

import random
import shutil
import tempfile
import traceback
from collections import Counter
from contextlib import ExitStack, nullcontext
from pathlib import Path

from live.life.address_events import AddressEvents
from live.life.events import PRECONDITIONS, Events, is_possible
from live.life.printed import PrintedCommands
from live.life.procedures import Procedures
from live.life.promises import BrokenPromise, demand
from live.life.steps import first_step, next_step, printed_step
from live.life.windows import Windows
from live.life.world import World
from support.harness.commits import PREVIOUS_RELEASE


class Life:
    """``folder`` gets the disks, the logs and the file ``steps``. ``commit``: that of the collection, if not this."""

    def __init__(self, folder, commit=""):
        self.folder, self._commit, self.steps, self.counts = folder, commit, [], Counter()

    def run(self, steps):
        with ExitStack() as stack:
            stack.callback((self.folder / "kube-proxy").unlink, missing_ok=True)
            self._world = World(stack, self.folder, self.log, self.counts)
            self._events = Events(self._world)
            self._windows = Windows(self._world, self._events)
            self._owners = (self._events, self._windows, Procedures(self._world, self._events, self._windows),
                            PrintedCommands(self._world, self._windows),
                            AddressEvents(self._world, self._events, self._windows), self)
            for step in steps:
                # A shortened life can lack the step that made this one possible.
                if step.name not in PRECONDITIONS or is_possible(self._world.model, step.name, step.arguments["host"]):
                    self._take(step)

    def random_steps(self, seed, count):
        """Yield a beginning if the life has none, and so many steps, each when the one before it has run."""
        chance = random.Random(seed)
        self.log(f"# seed {seed}")
        if not self.steps:
            yield first_step(chance)
        for _number in range(count):
            last = [step for step in self.steps if step.name != "printed"][-1]
            yield next_step(chance, self._world.model, self._windows, last)

    def with_printed_commands(self, seed, steps):
        """Yield the steps, and each command that a run has printed after a random one of them."""
        def waiting():
            return [number for number in range(len(self._world.printed)) if number not in done]

        chance, done = random.Random(f"printed {seed}"), set()
        for step in steps:
            yield step
            for number in waiting():
                if chance.random() < 0.25:
                    done.add(number)
                    yield printed_step(chance, number)
        while waiting():
            done.add(number := chance.choice(waiting()))
            yield printed_step(chance, number)

    def log(self, line):
        with open(self.folder / "steps", "a", encoding="utf-8") as file:
            print(line, file=file)

    def _take(self, step):
        world, windows, arguments = self._world, self._windows, dict(step.arguments)
        self.steps.append(step)
        self.log(step)
        if pods := arguments.pop("pods", ""):
            world.move_pod()
            world.check_connections()
        world.is_rolling = pods == "during"
        owner = next(owner for owner in self._owners if hasattr(owner, step.name))
        earlier_runs = world.controller.runs
        with self._events.api_outage() if arguments.pop("outage", False) else nullcontext():
            getattr(owner, step.name)(**arguments)
        world.is_rolling = False
        self.counts.update(step.kinds())
        if step.name == "write":
            self.counts[f"write was {windows.outcome}"] += 1
        if world.controller.runs > earlier_runs:
            world.check_following()
        world.check()

    def begin(self, mode="iptables", dataplane="iptables", current_endpoints=False, upgrade=False, absent=(),
              followed=(), proxied=(), kept=(), way="apply", addresses="", localnet=False, ingress=None):
        """Give the nodes their first rules and followers.

        ``upgrade``: with the previous release. ``proxied``: these nodes get their rules from kube-proxy instead.
        ``kept``: these keep kube-proxy, and the first write stores its options beside it.
        ``addresses``, ``ingress``: as in ``Settings``.
        ``localnet``: the nodes have the sysctl that kube-proxy sets by default.
        """
        world, model = self._world, self._world.model
        model.settings.is_switched = mode == "nftables"
        world.controller.variables.update(calico_nat_dataplane=dataplane, nodenet_current_endpoints=current_endpoints)
        if not upgrade:
            model.settings.assign({"addresses": addresses, "ingress": ingress})
        for machine in world.machines.values():
            machine.network.exec("sysctl", "-qw", f"net.ipv4.conf.all.route_localnet={localnet:d}")
        for host in absent:
            self._events.leave(host)
        world.controller.commit = PREVIOUS_RELEASE if upgrade else self._commit
        for host in (*proxied, *kept):
            model.nodes[host].keeps_kube_proxy = host in kept
            self._events.start_kube_proxy(host)
        # In release 0.13, the role has a guard only with node_probe_expectations.
        self._windows.write(way, limit=model.nodes.keys() - set(proxied), accept="no_gate", again=False,
                            unguarded=upgrade and way == "role")
        demand(self._windows.outcome == "written", 2, "the first write has failed")
        if followed:
            world.run("metal.nodenet.follow", f"--limit={','.join(followed)}").ok()
        for host in followed:
            model.nodes[host].follower, model.nodes[host].is_old = "running", upgrade
        world.controller.commit = self._commit
        model.settings.assign({"addresses": addresses, "ingress": ingress})


def live(commit, steps, seed=None):
    """Run these steps, or so many random ones. Return the statistics, and what has failed: None, or a kind of error."""
    life = Life(Path(tempfile.mkdtemp(prefix=f"nodenet-life-{seed or 0}-")), commit)
    try:
        life.run(steps if seed is None else life.with_printed_commands(seed, life.random_steps(seed, steps)))
    except Exception as error:
        is_promise = isinstance(error, BrokenPromise)
        for line in (str(error) if is_promise else traceback.format_exc()).splitlines():
            life.log(f"# {line}")
        print(f"\nFAILED in step {len(life.steps) - 1}. To repeat it: --replay {life.folder}/steps [--shorten]",
              (life.folder / "steps").read_text(), sep="\n", flush=True)
        return life.counts, error.number if is_promise else type(error).__name__
    print("passed" if seed is None else f"seed {seed} passed", flush=True)
    shutil.rmtree(life.folder)
    return life.counts, None


def shortened(steps, fails):
    """Return the steps without those that a failure does not need. The first and the last step stay."""
    size = len(steps)
    while size := size // 2:
        for end in range(len(steps) - 1, 1, -size):
            if fails(fewer := [*steps[:max(1, end - size)], *steps[end:]]):
                steps = fewer
    return steps
