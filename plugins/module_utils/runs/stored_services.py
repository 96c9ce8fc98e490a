# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Forgets the Services that an earlier run has stored, once the user leaves them to a running kube-proxy.

No run updates that configuration any more. Healing would write its old endpoints whenever kube-proxy is down.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext

from ..agent.commit_confirm import guard, runs, writes
from ..agent.commit_confirm.confirm import finish_confirmation
from ..agent.last_input import forget_params
from ..agent.lock import locked
from ..netfilter.kernel.programs import describe
from ..node_state.from_kernel import KernelState
from ..reconcile.owner import SERVICE_MODULE, running_owners
from ..state_dir import APPLIED, PENDING, StateDir
from ..system.changes import SystemChanges
from ..system.end_state import ABSENT, PRESENT, ItemKind
from ..system.system_change import STORED_SERVICES

_FILE = f"{SERVICE_MODULE}.json"


def forget_services(state_dir: StateDir, changes: SystemChanges, warn: Callable[[str], None]) -> bool:
    """Delete the last-applied configuration of the Services if kube-proxy runs. Return whether that happens.

    No rule changes. Raises ``StateError``.
    """
    if not (state_dir.exists(APPLIED, _FILE) or state_dir.exists(PENDING, _FILE)):
        # A later run may find Services to forget. Without a running kube-proxy, it keeps them.
        changes.leaves(ItemKind.STORED_CONFIGURATION, state_dir.file(APPLIED, _FILE), ABSENT, ABSENT, is_required=False)
        return False
    # In this state, k3s counts only while its kube-proxy runs.
    proxies = running_owners(KernelState(read_only=True), has_services=True)
    if not proxies:
        return False
    state_dir.check_versions()
    reason = f"{describe(proxies)}, and node_kube_nat is not true"
    with nullcontext() if changes.check_mode else locked(state_dir, "module persist_rules"):
        if state_dir.exists(*guard.ARMED) or guard.is_rolling_back(state_dir):
            warn(f"{reason}. But the node keeps the Services that an earlier run has stored, because a rollback may "
                 "need them. Run this again after the guarded run has ended")
            return False
        if not changes.check_mode:
            finish_confirmation(state_dir)
            # The rollback of an earlier run must not bring back older Services unnoticed.
            with writes.keeping_notes(state_dir, SERVICE_MODULE):
                writes.begin_write(state_dir, None, writes.ModuleWrite(SERVICE_MODULE, runs.OPTIONS))
                state_dir.remove(APPLIED, _FILE)
            forget_params(SERVICE_MODULE)
    changes.describe(f"{state_dir.file(APPLIED, _FILE)}: deleted")
    changes.leaves(ItemKind.STORED_CONFIGURATION, state_dir.file(APPLIED, _FILE), ABSENT, PRESENT)
    changes.list_change(STORED_SERVICES, "", "forgotten, because kube-proxy keeps them")
    warn(f"{reason}. So the node forgets the Services that an earlier run has stored. Only kube-proxy updates and "
         "restores their rules")
    return True
