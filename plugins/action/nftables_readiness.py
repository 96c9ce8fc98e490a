# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Action plugin of ``nftables_readiness``."""

from __future__ import annotations

from typing import Any

from ..plugin_utils.common.variables.settings import Variables
from ..plugin_utils.diagnose.pod_access.connection import use_pod
from .kube_nat_chains import ActionModule as RulesAction


class ActionModule(RulesAction):
    """Send the objects of the cluster as for ``kube_nat_chains``. The module only reads, so it can run in a pod."""

    def choose_connection(self, variables: Variables, task_vars: dict[str, Any] | None) -> None:
        """Use a pod if the host asks for that."""
        use_pod(self, variables, task_vars)
