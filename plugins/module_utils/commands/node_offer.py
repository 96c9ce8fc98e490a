# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The command ``offer``: reads kube-proxy's options on a node that the run does not look at."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..agent.earlier_runs import read_earlier_runs
from ..kube_proxy.arguments import ProxyParams
from ..kube_proxy.module import KUBE_NAT_CHAINS
from ..node_state.check_mode import CheckModeState
from ..reconcile.context import RunContext
from ..reconcile.detection import detect_options
from ..reconcile.result import OFFER
from ..state_dir import StateDir


def node_offer(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return the result. ``options``: some of ``kube_nat_chains``. Raises what that module's detection raises."""
    params = ProxyParams.from_some({**options, "services": [], "other_nodes": {}}, check_mode=True)
    context = RunContext(params, KUBE_NAT_CHAINS.tables, CheckModeState(params.lock_timeout, read_only=True))
    earlier = read_earlier_runs(StateDir(params.state_dir), KUBE_NAT_CHAINS.name)
    detect_options(KUBE_NAT_CHAINS, params, context, earlier)
    return {"changed": False, OFFER: context.offer}
