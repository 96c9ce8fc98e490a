# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of follow.yml that reads a kubeconfig as kubectl does."""

from __future__ import annotations

import json
from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.cluster.kubeconfig import read_context
from ansible_collections.metal.nodenet.plugins.plugin_utils.files import write_private
from ansible_collections.metal.nodenet.plugins.plugin_utils.report.results import results_folder
from ansible_collections.metal.nodenet.plugins.plugin_utils.step import Step


class ActionModule(Step):
    """Prepare the options for the modules of kubernetes.core."""

    ARGUMENTS = {"kubeconfig": {"type": "raw"}, "context": {"type": "str"}}

    def step(self, kubeconfig: Any, context: str) -> dict[str, Any]:
        """Return ``options``, with a kubeconfig that lasts for this run."""
        options = read_context(kubeconfig, context).options()
        # As an option, each of its words would be a secret that Ansible masks, also inside the token in a result.
        path = str(results_folder("kubeconfig"))
        write_private(path, json.dumps(options["kubeconfig"], default=str).encode())
        return {"options": {**options, "kubeconfig": path}}
