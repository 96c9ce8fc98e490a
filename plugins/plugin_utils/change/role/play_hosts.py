# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads what one host must know about the other hosts of its play. Only the first host that asks reads them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any

import ansible.constants as C
from ansible.errors import AnsibleError

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.expectations.expectation import Expectation
from ....module_utils.expectations.results import ExpectationRequest, as_json, from_json
from ...common.cluster.host_nodes import node_candidates
from ...common.cluster.reduce import ReducedFile
from ...common.files import once_per_run
from ...common.runtime.private_names import play_id, task_of
from ...common.variables.entry_lists import EXPECT
from ...common.variables.expect_variables import read_expectations, requested_entry
from ...common.variables.host_variables import variables_by_host
from ...common.variables.settings import Variables
from ..look.host_settings import HostExpectations, HostSettings, OtherHost
from ..look.host_steps import plain


def host_expectations(action: Any, variables: Variables, settings: HostSettings) -> HostExpectations:
    """Return the entries in which a host has a part. Raises ``ValueError``."""
    own = _as_plain(read_expectations(variables.raw, variables.read))
    module = next((name for name in settings.modules if settings.steps[name].values.keys() & {"cluster", "services"}),
                  settings.modules[0])
    requested = [requested_entry(entry, settings.node_names(module), variables.raw.get("groups", {})) for entry in own]
    if len(variables.raw.get("ansible_play_hosts_all", ())) < 2:
        return HostExpectations(requested)
    play = play_id(task_of(action).get_play())
    of_play = once_per_run(C.DEFAULT_LOCAL_TMP, f"expectations {play}", (), lambda _path: _entries_of_play(variables))
    return HostExpectations(requested, [entry for entry in of_play if entry not in own])


def with_other_hosts(action: Any, variables: Variables, settings: HostSettings) -> HostExpectations:
    """Return the expectations of a host with the hosts that can try them, too. That reads the variables of each."""
    expectations, is_alone = settings.expectations, len(variables.raw.get("ansible_play_hosts_all", ())) < 2
    if is_alone or not (expectations.entries and settings.window.tries_connections):
        return expectations
    play = play_id(task_of(action).get_play())
    return expectations._replace(hosts=once_per_run(
        C.DEFAULT_LOCAL_TMP, f"witnesses {play}", (),
        lambda _path: [OtherHost(*plain(host)) for host in _read_hosts(variables, settings.export)]))


def _as_plain(entries: Sequence[Expectation]) -> list[Expectation]:
    """Return entries without Ansible's types."""
    return list(from_json(as_json(ExpectationRequest((), (), of_other_hosts=entries))).of_other_hosts)


def _entries_of_play(variables: Variables) -> list[Expectation]:
    entries: dict[Expectation, None] = {}
    hostvars, hosts = variables.raw["hostvars"], variables.raw["ansible_play_hosts_all"]
    if any(str(name).startswith(EXPECT) for host in hosts for name in hostvars.raw_get(host)):
        for _host, of_host in variables_by_host(variables):
            # The task of that host reports an invalid list.
            with suppress(AnsibleError, ValueError):
                entries.update(dict.fromkeys(read_expectations(of_host.raw, of_host.get)))
    return _as_plain(list(entries))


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
