# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Starts and ends the pods of a month."""

from __future__ import annotations

import itertools
from contextlib import ExitStack

from lab.cni import LabCni
from lab.objects import SERVER_PORT
from lab.readme_site import ReadmeSite
from support.packets.traffic import run_server


class RunningPods:
    """Each pod answers with its name. A pod that is started again gets another address."""

    def __init__(self, site: ReadmeSite, cni: LabCni) -> None:
        self._site, self._cni = site, cni
        self._serials, self._last_bytes = itertools.count(1), itertools.cycle(range(30, 250))
        self._servers: dict[str, ExitStack] = {}
        #: By the name of each pod.
        self.addresses: dict[str, str] = {}
        site.cleanup.callback(self._stop_servers)

    def node_of(self, pod: str) -> int:
        """Return the number of a pod's node."""
        return int(self.addresses[pod].split(".")[2])

    def _start(self, name: str, number: int, host_ports: dict[int, int] | None = None,
               namespace: str = "default") -> None:
        last_byte = next(byte for byte in self._last_bytes if f"10.244.{number}.{byte}" not in self.addresses.values())
        self._end(name)
        self.addresses[name] = self._cni.add_pod(name, number, last_byte, host_ports, namespace)
        self._servers[name] = ExitStack()
        self._servers[name].enter_context(run_server(self._site.network[name], name, SERVER_PORT))

    def _end(self, name: str) -> None:
        if self.addresses.pop(name, None):
            self._cni.remove_pod(name)
            self._servers.pop(name).close()

    def _stop_servers(self) -> None:
        for server in self._servers.values():
            server.close()
