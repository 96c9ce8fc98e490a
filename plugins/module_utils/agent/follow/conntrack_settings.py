# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Sets the sysctls of connection tracking that kube-proxy sets.

Each network namespace has its own timeouts. The size of the table belongs to the whole machine, and is only raised.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from typing import Any, NamedTuple

from ...cluster.input import ClusterFile, read_input
from ...cluster.proxy_conntrack import conntrack_section, field_of, seconds_of, setting_of, stored_configuration

#: The sysctl and kube-proxy's field for each key of the option ``conntrack_timeouts``.
TIMEOUTS = {"tcp_established": ("tcp_timeout_established", "tcpEstablishedTimeout"),
            "tcp_close_wait": ("tcp_timeout_close_wait", "tcpCloseWaitTimeout"),
            "udp": ("udp_timeout", "udpTimeout"), "udp_stream": ("udp_timeout_stream", "udpStreamTimeout")}
#: As a timeout: that of the cluster's configuration, or else kube-proxy's default.
AUTO = "auto"
#: The kernel stores a timeout in 31 bits, as up to 1,000 ticks per second.
MAX_SECONDS = 2 ** 31 // 1000
#: From version 1.36, kube-proxy scales the table only up to this size.
_LARGEST_TABLE, _FIRST_WITH_LIMIT = 1048576, (1, 36)
_SYSCTL, _BUCKETS = "/proc/sys/net/netfilter/nf_conntrack_{}", "/sys/module/nf_conntrack/parameters/hashsize"


class ConntrackOptions(NamedTuple):
    """The option ``conntrack``. None stands for the value of the cluster's configuration, or else of kube-proxy."""

    #: 0 leaves the size of the table as it is.
    max_per_core: int | None = None
    min: int | None = None
    tcp_be_liberal: bool | None = None
    #: Whether kube-proxy's configuration in the cluster counts.
    from_cluster: bool = True


def table_size(options: ConntrackOptions, section: Any, version: str, cpus: int) -> int:
    """Return the size that a version of kube-proxy would set; 0 if it sets none.

    Unlike in kube-proxy, ``min`` also counts if the CPUs have reached the limit.
    """
    per_core, least = (_number(setting_of(section, name)) if given is None else given
                       for name, given in (("maxPerCore", options.max_per_core), ("min", options.min)))
    numbers = tuple(int(part) for part in version.split(".") if part.isdecimal())
    has_limit = not numbers or numbers >= _FIRST_WITH_LIMIT
    of_cpus = min(per_core * cpus, _LARGEST_TABLE) if has_limit else per_core * cpus
    return max(of_cpus, least) if per_core else 0


def _number(value: object) -> int:
    return int(str(value)) if str(value).isdecimal() else 0


def other_sysctls(options: ConntrackOptions, timeouts: Mapping[str, int | str], section: Any) -> dict[str, int]:
    """Return the values of the sysctls that are to be set, by the ends of their names."""
    values = {}
    for key, (sysctl, field) in TIMEOUTS.items():
        given = timeouts.get(key, AUTO if section else 0)
        values[sysctl] = min(seconds_of(section, field), MAX_SECONDS) if given == AUTO else int(given)
    is_liberal = field_of(section, "tcpBeLiberal") is True if options.tcp_be_liberal is None else options.tcp_be_liberal
    return {name: value for name, value in {**values, "tcp_be_liberal": int(is_liberal)}.items() if value}


class ConntrackSettings:
    """Keeps the sysctls of a node, and logs each failure once."""

    def __init__(self, options: ConntrackOptions, timeouts: Mapping[str, int | str],
                 log: Callable[[str], None]) -> None:
        self._options, self._timeouts, self._log = options, timeouts, log
        self._errors: set[str] = set()

    def apply(self, params: Mapping[str, Any]) -> None:
        """Set all sysctls. ``params``: the last-applied options of kube-proxy's module; empty if there are none."""
        section = _section_in(params["cluster"]) if self._options.from_cluster and params.get("cluster") else None
        for error in self._write(section, str(params.get("layout"))):
            if error not in self._errors:
                self._log(f"warning: {error}")
            self._errors.add(error)

    def _write(self, section: Any, version: str) -> Iterator[str]:
        # The first rule that tracks connections loads the kernel module. Then the next check sets the sysctls.
        if not os.path.exists(_SYSCTL.format("max")):
            return
        for name, value in other_sysctls(self._options, self._timeouts, section).items():
            try:
                _write(_SYSCTL.format(name), value)
            except OSError as error:
                yield f"nf_conntrack_{name} cannot be set to {value}: {error.strerror}"
        size = table_size(self._options, section, version, os.cpu_count() or 1)
        try:
            if size:
                self._raise(_SYSCTL.format("max"), size)
                self._raise(_BUCKETS, size // 4)
        except OSError as error:
            yield (f"the table of connections cannot be raised to {size} entries: {error.filename}: {error.strerror}. "
                   "In a container, set nf_conntrack_max on its host")

    def _raise(self, path: str, value: int) -> None:
        with open(path, encoding="ascii") as file:
            old = int(file.read())
        # The kernel takes 0 as no limit.
        if 0 < old < value:
            _write(path, value)
            self._log(f"{os.path.basename(path)} is raised from {old} to {value}")


def _write(path: str, value: int) -> None:
    with open(path, "w", encoding="ascii") as file:
        file.write(str(value))


@lru_cache(maxsize=1)
def _section_in(path: str) -> Any:
    """A stored cluster file never changes. The update of the rules reports one that cannot be read."""
    with suppress(ValueError):
        return conntrack_section(stored_configuration(read_input(ClusterFile(path), [])))
    return None
