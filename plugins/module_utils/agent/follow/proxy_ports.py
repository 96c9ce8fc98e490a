# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Serves what kube-proxy would: its health, its metrics, and the health check node ports."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from ...netfilter.errors import NetfilterError
from ..followed_input import as_items
from ..last_applied import Configuration
from .followed import FollowedObjects
from .handover import PROXY_PORTS
from .health_checks import Answers, HealthChecks, answers_without_update, identity_of
from .http_messages import Respond
from .http_servers import HttpServers
from .options import FollowOptions, split_address
from .resources import followed_proxy
from .statistics import Statistics


class ProxyPorts:
    """The ports of the follower."""

    def __init__(self, options: FollowOptions, statistics: Statistics, followed: FollowedObjects,
                 log: Callable[[str], None]) -> None:
        self._options, self._statistics, self._followed, self._log = options, statistics, followed, log
        self.servers = HttpServers(log)
        self.health_checks = HealthChecks(self.servers, lambda: statistics.healthy)
        #: Whether the ports are those of a follower that has the Services. None until the configurations are read.
        self._serves_as_proxy: bool | None = None

    def answer_for_rules(self, configurations: Sequence[Configuration]) -> None:
        """Serve the health checks for rules that no update of this process has written, or for none."""
        proxy = followed_proxy(configurations)
        if proxy is None:
            self.health_checks.update(Answers(), "")
        elif self.health_checks.identity != identity_of(proxy):
            followed = self._followed.read(configurations)
            try:
                answers = answers_without_update(proxy, as_items(followed) if "Service" in followed else None)
            except (NetfilterError, ValueError, KeyError) as error:
                self._log(f"warning: the health checks open with the next update: {error}")
            else:
                self.health_checks.update(answers, identity_of(proxy))

    def fit(self, has_services: bool) -> None:
        """Serve health and metrics. A load balancer takes an answer on kube-proxy's port for working Services."""
        if has_services != self._serves_as_proxy:
            self._serves_as_proxy = has_services
            self._serve(self._options.healthz_bind_address, self._statistics.health)
            self._serve(self._options.metrics_bind_address, self._statistics.metrics)

    def _serve(self, address: str, respond: Respond) -> None:
        if not address:
            return
        try:
            host, port = split_address(address)
        except ValueError as error:
            self._log(f"warning: {error}")
            return
        if port in PROXY_PORTS and not self._serves_as_proxy:
            self.servers.close(host, port)
        else:
            self.servers.open(host, port, respond, address, is_proxy_port=port in PROXY_PORTS)
