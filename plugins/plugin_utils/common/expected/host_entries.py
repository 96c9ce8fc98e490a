# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Reads the expectations in which a host has a part: its own, and those of the other hosts of its play."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ansible.errors import AnsibleError

from ....module_utils.expectations.expectation import Expectation
from ....module_utils.expectations.results import ExpectationRequest, RequestedEntry, as_json, from_json
from ..run_store import once_per_run
from ..runtime.private_names import play_id, task_of
from ..variables.entry_lists import EXPECT
from ..variables.expect_variables import read_expectations, requested_entry
from ..variables.host_variables import variables_by_host
from ..variables.settings import Variables


def host_entries(action: Any, variables: Variables,
                 names: Sequence[str]) -> tuple[list[RequestedEntry], list[Expectation]]:
    """Return the host's own entries, and those that only other hosts have. Raises ``ValueError``.

    ``names``: what the host may be called. Only the first host that asks reads the variables of the others.
    """
    own = _as_plain(read_expectations(variables.raw, variables.read))
    requested = [requested_entry(entry, names, variables.raw.get("groups", {})) for entry in own]
    if len(variables.raw.get("ansible_play_hosts_all", ())) < 2:
        return requested, []
    play = play_id(task_of(action).get_play())
    of_play = once_per_run(f"expectations {play}", (), lambda _path: _entries_of_play(variables))
    return requested, [entry for entry in of_play if entry not in own]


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
