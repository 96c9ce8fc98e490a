# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads what one host must know about the other hosts of its play. Only the first host that asks reads them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.cluster.file import ClusterFileError
from ...common.cluster.host_nodes import node_candidates
from ...common.cluster.reduce import ReducedFile
from ...common.expected.host_entries import host_entries
from ...common.run_store import once_per_run
from ...common.runtime.private_names import play_id, task_of
from ...common.variables.expect_variables import read_expectations, requested_entry
from ...common.variables.host_variables import variables_by_host
from ...common.variables.settings import Variables
from ..look.host_settings import HostExpectations, HostSettings, OtherHost
from ..look.host_steps import plain


def host_expectations(action: Any, variables: Variables, settings: HostSettings) -> HostExpectations:
    """Return the entries in which a host has a part. Raises ``ValueError``."""
    module = next((name for name in settings.modules if settings.steps[name].values.keys() & {"cluster", "services"}),
                  settings.modules[0])
    return HostExpectations(*host_entries(action, variables, settings.node_names(module)))


def with_other_hosts(action: Any, variables: Variables, settings: HostSettings) -> HostExpectations:
    """Return the expectations of a host with the hosts that can try them, too. That reads the variables of each."""
    expectations, is_alone = settings.expectations, len(variables.raw.get("ansible_play_hosts_all", ())) < 2
    if is_alone or not (expectations.entries and settings.window.tries_connections):
        return expectations
    play = play_id(task_of(action).get_play())
    return expectations._replace(hosts=once_per_run(
        f"witnesses {play}", (),
        lambda _path: [OtherHost(*plain(host)) for host in _read_hosts(variables, settings.export)]))


def _read_hosts(variables: Variables, export: ReducedFile | None) -> Iterator[OtherHost]:
    groups = variables.raw.get("groups", {})
    for host, of_host in variables_by_host(variables):
        # The tasks of that host report its invalid variables.
        with suppress(AnsibleError, ValueError, TypeError, ClusterFileError):
            given = of_host.get("node_name")
            names = [host, str(given or host.partition(".")[0])]
            if export:
                names += node_candidates(export.path, given, of_host)
            entries = [entry.text for entry in read_expectations(of_host.raw, of_host.get)
                       if requested_entry(entry, names, groups).is_selected]
            yield OtherHost(host, names, entries, int(of_host.get("ansible_port") or 0))
