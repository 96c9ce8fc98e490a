# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""After any sequence of events, the program that follows a cluster has left the rules of a new run."""

from __future__ import annotations

import time
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
from fuzz.budget import sample_size
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, rule, run_state_machine_as_test
from support.fakes.foreign import foreign_part, load_foreign
from support.harness.agent import Agent
from support.harness.follower import followed_cluster, follower
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

#: Names and namespaces.
SERVICES = [(f"s{number}", f"n{number % 2}") for number in range(6)]
FIRST = [kubernetes_node("node-1"), service(name="first"), endpoint_slice("10.244.1.5", service_name="first")]

some_service = st.integers(0, len(SERVICES) - 1)
pods = st.builds(
    lambda number, on, ready, terminating: endpoint(f"10.244.3.{number}", node=on, ready=ready, serving=True,
                                                    terminating=terminating),
    st.integers(1, 8), st.sampled_from(["node-1", "node-2"]), st.booleans(), st.booleans())


class Events(RuleBasedStateMachine):
    """Events of the cluster, of its API server, and on the node, while the program runs."""

    backend = "nft"

    def __init__(self) -> None:
        super().__init__()
        with ExitStack() as stack:
            self.node = stack.enter_context(node(self.backend))
            self.node.add_interface("eth0", ["192.0.2.11/24", "2001:db8::11/64"])
            load_foreign(self.node)
            # The foreign rules drop everything else.
            self.node.iptables("-I", "INPUT", "-i", "lo", "-j", "ACCEPT")
            folder = Path(stack.enter_context(TemporaryDirectory()))
            agent = Agent(self.node, folder)
            self.foreign = self.foreign_rules()
            self.api = stack.enter_context(followed_cluster(agent, FIRST, sync_period=1))
            self.program = stack.enter_context(follower(agent))
            self.stack = stack.pop_all()

    def foreign_rules(self) -> dict[str, Any]:
        """Return the rules of other programs."""
        return {family: foreign_part(dump) for family, dump in self.node.saves().items()}

    @rule(number=some_service, kind=st.sampled_from(["ClusterIP", "NodePort"]),
          policy=st.sampled_from(["Cluster", "Local"]), port=st.integers(80, 82))
    def change_service(self, number: int, kind: str, policy: str, port: int) -> None:
        """Create or change a Service."""
        name, namespace = SERVICES[number]
        ports = [{"name": "http", "port": port, "nodePort": 30000 + number if kind == "NodePort" else 0}]
        self.api.put(service(name=name, namespace=namespace, clusterIP=f"10.96.1.{number + 1}", type=kind, ports=ports,
                             internalTrafficPolicy=policy))

    @rule(number=some_service, part=st.sampled_from("ab"), endpoints=st.lists(pods, max_size=4))
    def change_endpoints(self, number: int, part: str, endpoints: list[dict[str, Any]]) -> None:
        """Create or change one of two EndpointSlices of a Service."""
        name, namespace = SERVICES[number]
        self.api.put(endpoint_slice(*endpoints, name=f"{name}-{part}", service_name=name, namespace=namespace))

    @rule(number=some_service, suffix=st.sampled_from(["", "-a", "-b"]))
    def delete(self, number: int, suffix: str) -> None:
        """Delete a Service or an EndpointSlice."""
        name, namespace = SERVICES[number]
        key = ("EndpointSlice" if suffix else "Service", namespace, name + suffix)
        if key in self.api.objects:
            self.api.delete(*key)

    @rule(expire=st.booleans())
    def end_watches(self, expire: bool) -> None:
        """End all connections to the API, and perhaps require new lists."""
        if expire:
            self.api.expire()
        else:
            self.api.disconnect()

    @rule(family=st.sampled_from(["ipv4", "ipv6"]), pod=st.integers(0, 250))
    def flush(self, family: str, pod: int) -> None:
        """Flush a chain, as another program may do, perhaps just before an update of other chains."""
        self.node.iptables("-t", "nat", "-F", "KUBE-SERVICES", family=family)
        if pod:
            self.api.put(endpoint_slice(f"10.244.1.{pod}", service_name="first"))

    @rule(seconds=st.sampled_from([0.05, 0.2, 1]))
    def wait(self, seconds: float) -> None:
        """Let the program apply some of the events."""
        time.sleep(seconds)

    @rule()
    def compare(self) -> None:
        """Compare the rules with those of a new run. Later events could repair them."""
        self.program.wait_until_current(self.api)

    def teardown(self) -> None:
        """Compare the rules with those of a new run."""
        with self.stack:
            self.program.wait_until_current(self.api)
            assert self.foreign_rules() == self.foreign


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("backend", ["nft", "legacy"])
def test_any_events_end_in_the_rules_of_a_new_run(backend: str) -> None:
    machine = type("Events", (Events,), {"backend": backend})
    # Reducing an example would take hours, because a wrong state is only certain after a while.
    run_state_machine_as_test(machine, settings=settings(
        max_examples=sample_size(2, 8), stateful_step_count=sample_size(25, 40),
        phases=[Phase.generate], suppress_health_check=list(HealthCheck)))
