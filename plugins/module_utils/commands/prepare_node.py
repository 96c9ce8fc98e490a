# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The work of the role prerequisites: find missing commands, load br_netfilter, and set sysctls."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..agent.earlier_runs import read_earlier_runs
from ..kube_proxy.detect.past_runs import PastRun, past_runs
from ..reconcile.iptables.route_localnet import LoopbackRules, claim_if_open
from ..reconcile.origin import Origin
from ..reconcile.owner import SERVICE_MODULE
from ..state_dir import StateDir
from ..system.changes import SystemChanges
from ..system.end_state import END_STATE, PRESENT, ItemKind, presence
from ..system.kernel_modules import load_br_netfilter, missing_tools
from ..system.localnet import LocalnetRequest, PlannedRun, asks_for_localhost, reconcile_localnet
from ..system.localnet_options import AFTER_RULES, ALONE
from ..system.needed_sysctls import accept_ra_sysctls, enabled_sysctls, set_sysctls, warn_about_ipv6
from ..system.prepare_options import (
    BRIDGE_CALLS,
    MISSING,
    XT_COMMENT,
    PrepareOptions,
)


def run(options: PrepareOptions, with_diff: bool, warn: Callable[[str], None],
        save_old: Callable[[str, str | None], None] | None = None,
        planned: PlannedRun | None = None) -> dict[str, Any]:
    """Run the module and return its result. Raises ``NetfilterError``.

    ``save_old``: see ``SystemChanges``. ``planned``: in check mode, what an earlier step would have written.
    """
    changes = SystemChanges(options.check_mode, save_old)
    if options.state == "absent":
        _localnet(options, planned, changes, warn)
        changes.remove_file(options.sysctl_file)
        changes.remove_file(options.modules_file)
    elif options.stage == AFTER_RULES:
        _localnet(options, planned, changes, warn)
    else:
        accept_ra = accept_ra_sysctls() if options.forwards_ipv6 else []
        if options.install:
            required, optional = missing_tools(options)
            for tool in options.commands() + ([XT_COMMENT] if options.iptables else []):
                changes.leaves(ItemKind.TOOL, tool, PRESENT, presence(tool not in required))
            if options.packages or required or optional:
                return {"changed": False, MISSING: {"required": required, "optional": optional},
                        END_STATE: changes.result(with_diff)[END_STATE]}
        if options.stage == ALONE:
            _localnet(options, planned, changes, warn)
        elif not options.check_mode:
            claim_if_open()
        warn_about_ipv6(options, warn)
        has_loaded = options.br_netfilter and load_br_netfilter(options.modules_file, changes)
        set_sysctls(accept_ra, enabled_sysctls(options), options.sysctl_file, changes, warn,
                    BRIDGE_CALLS if has_loaded else ())
    return changes.result(with_diff)


def _localnet(options: PrepareOptions, planned: PlannedRun | None, changes: SystemChanges,
              warn: Callable[[str], None]) -> None:
    rules, origins = planned or PlannedRun()
    is_allowed = options.state == "present" and options.route_localnet != "never"
    is_asked = options.route_localnet == "always" or options.localhost_nodeports
    if is_allowed and is_asked is None:
        runs = [PastRun.from_json(origins, Origin.EARLIER_RUN)] if origins else past_runs(
            read_earlier_runs(StateDir(options.state_dir), SERVICE_MODULE))
        is_asked = any(map(asks_for_localhost, runs[:1]))
    request = LocalnetRequest(bool(is_asked), is_allowed, is_allowed and options.route_localnet == "always",
                              options.stage == ALONE, options.sysctl_file,
                              options.state_dir if options.has_agent else "")
    reconcile_localnet(request, rules or LoopbackRules.of_node(), changes, warn)
