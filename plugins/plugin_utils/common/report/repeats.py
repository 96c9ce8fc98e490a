# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps the roles and playbooks from printing a warning again for each node and each module.

A user's own task of a module keeps all its warnings as they are.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

from ....module_utils.agent.last_applied import MODULE_ORDER
from ....module_utils.reconcile.result import RUNNING_PROGRAMS
from ..variables.option_variables import rewrite_messages

#: Shortens ``kube-proxy is running on this node (pid 812)``.
_without_pids = partial(re.compile(r"(?<=running on this node) \(pid \d+(?:, pid \d+)*\)").sub, "")


def alike_on_all_nodes(result: Mapping[str, Any]) -> dict[str, Any]:
    """Return a result whose warnings have no process ids. Ansible and the summary print equal warnings once."""
    warnings = {key: result[key] for key in ("warnings", RUNNING_PROGRAMS) if key in result}
    return {**result, **rewrite_messages(warnings, _without_pids)}


def join_modules(hosts_by_text: Mapping[str, Sequence[str]]) -> dict[str, list[str]]:
    """Return the hosts by text. The texts ``MODULE: WARNING`` of several modules become one, which names them all."""
    alike: dict[tuple[bool, str], dict[str, Sequence[str]]] = defaultdict(dict)
    for text, hosts in hosts_by_text.items():
        module, _separator, warning = text.partition(": ")
        alike[(True, warning) if module in MODULE_ORDER else (False, text)][module] = hosts
    joined = {}
    for (is_of_modules, text), by_module in alike.items():
        names_by_hosts = defaultdict(list)
        for module, hosts in by_module.items():
            names_by_hosts[tuple(hosts)].append(module)
        for hosts, names in names_by_hosts.items():
            joined[f"{', '.join(names)}: {text}" if is_of_modules else text] = list(hosts)
    return joined
