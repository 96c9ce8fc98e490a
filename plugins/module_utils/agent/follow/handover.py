# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives kube-proxy its ports as soon as its process starts, and takes them back when it ends.

kube-proxy opens the health check node ports in its first update, a fraction of a second after its start. If one is in
use, it tries again only in its next update, which can be an hour later.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from ...netfilter.kernel.programs import describe, newest_pid, running_programs
from .http_servers import HttpServers

#: kube-proxy's default ports for health and metrics.
PROXY_PORTS = (10256, 10249)

#: Programs that contain kube-proxy, such as k3s, also run while it is switched off.
_PROGRAMS = ("kube-proxy",)
#: Seconds between two checks of the new processes and threads. A program in Go starts threads at once, so kube-proxy is
#: also found if its process was created long before, by a container runtime.
_NEW_PERIOD = 0.05
#: Seconds between two checks of all processes while kube-proxy does not run.
_ABSENT_PERIOD = 5.0
#: With more new ids, it is faster to check all processes.
_MOST_NEW = 1000


class PortHandover:
    """Keeps the ports that kube-proxy needs closed while it runs."""

    def __init__(self, servers: HttpServers, log: Callable[[str], None], on_change: Callable[[], None],
                 follows_services: Callable[[], bool]) -> None:
        """``follows_services``: returns whether the follower writes the rules of Services in place of kube-proxy."""
        self._servers, self._log, self._on_change = servers, log, on_change
        self._follows_services = follows_services
        self._proxy_pids: list[int] = []
        #: Whether kube-proxy runs.
        self.is_running = False
        self._newest_pid = 0
        self._checked_all = -math.inf

    def run(self, wait: Callable[[float], bool]) -> None:
        """Check the processes until ``wait`` returns True."""
        while not wait(_NEW_PERIOD):
            self.check()

    def check(self) -> None:
        """Close or open the ports if kube-proxy has started or ended."""
        if self.is_running and running_programs(_PROGRAMS, self._proxy_pids):
            return
        previous, self._newest_pid = self._newest_pid, newest_pid()
        now = time.monotonic()
        if (not self.is_running and now < self._checked_all + _ABSENT_PERIOD
                and 0 <= self._newest_pid - previous <= _MOST_NEW
                and not running_programs(_PROGRAMS, range(previous + 1, self._newest_pid + 1))):
            return
        self._checked_all = now
        proxies = running_programs(_PROGRAMS)
        self._proxy_pids = [int(proxy.pid) for proxy in proxies]
        if bool(proxies) != self.is_running:
            self.is_running = bool(proxies)
            self._servers.leave_to_proxy(self.is_running)
            self._on_change()
            self._log(self._describe_start(describe(proxies)) if proxies else self._describe_end())

    def _describe_start(self, proxy_runs: str) -> str:
        if self._follows_services():
            return f"warning: {proxy_runs}. It gets the ports for health checks and metrics"
        return f"{proxy_runs}, and keeps the Services"

    def _describe_end(self) -> str:
        if self._follows_services():
            return "kube-proxy has ended. The ports for health checks and metrics are served again"
        return "kube-proxy has ended. This node has no options for Services, so nothing updates their rules meanwhile"
