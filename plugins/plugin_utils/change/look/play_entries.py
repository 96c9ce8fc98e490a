# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Collects the expectations that the inventory gives the hosts of a play."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

import ansible.constants as C
from ansible.errors import AnsibleError

from ....module_utils.expectations.expectation import Expectation
from ....module_utils.expectations.results import ExpectationRequest, as_json, from_json
from ...common.files import once_per_run
from ...common.runtime.private_names import play_id, task_of
from ...common.runtime.templating import evaluate
from ...common.variables.entry_lists import EXPECT
from ...common.variables.expect_variables import read_expectations
from ...common.variables.host_variables import variables_by_host
from ...common.variables.settings import Variables


def entries_of_play(action: Any, variables: Variables) -> list[Expectation]:
    """Return the entries of all hosts. Only the first host of a play reads them."""
    def read(_path: str) -> str:
        entries: dict[Expectation, None] = {}
        hostvars = variables.raw["hostvars"]
        if any(str(name).startswith(EXPECT) for host in hosts for name in hostvars.raw_get(host)):
            for _host, of_host in variables_by_host(variables):
                # The task of that host reports an invalid list.
                with suppress(AnsibleError, ValueError):
                    entries.update(dict.fromkeys(entries_of_host(of_host)))
        # A text has none of Ansible's types.
        return as_json(ExpectationRequest((), (), of_other_hosts=list(entries)))

    hosts = variables.raw.get("ansible_play_hosts_all", ())
    if len(hosts) < 2:
        return []
    text = once_per_run(C.DEFAULT_LOCAL_TMP, f"expectations {play_id(task_of(action).get_play())}", (), read)
    return list(from_json(text).of_other_hosts)


def entries_of_host(host: Variables) -> list[Expectation]:
    """Evaluate the lists without storing their values, which belong to the tasks of that host."""
    return read_expectations(host.raw, lambda name: evaluate(host.templar, host.raw.get(name)))
