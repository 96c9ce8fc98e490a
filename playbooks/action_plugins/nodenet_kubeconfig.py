# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The task of follow.yml that reads a kubeconfig as kubectl does."""

from __future__ import annotations

import json
import os
from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.kubeconfig import read_context
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.cluster.oidc import id_token, uses_oidc
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.files import write_private
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.report.results import results_folder
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.step import Step

_LOGIN_SECONDS = 60


class ActionModule(Step):
    """Prepare the options for the modules of kubernetes.core."""

    ARGUMENTS = {"kubeconfig": {"type": "raw"}, "context": {"type": "str"}}

    def step(self, kubeconfig: Any, context: str) -> dict[str, Any]:
        """Return ``options``, with a kubeconfig that lasts for this run."""
        selected = read_context(kubeconfig, context)
        if uses_oidc(selected):
            # kubernetes.core would use up the refresh token, and save the next one only in the copy.
            token = selected.token() or id_token(selected, _LOGIN_SECONDS)[0]
            selected = selected._replace(user={**selected.user, "auth-provider": None, "token": token})
        options = selected.options()
        # kubernetes.core would send the credentials to this host also without TLS. The role has checked the server.
        if not (os.environ.get("K8S_AUTH_HOST") or "https://").startswith("https://"):
            options["host"] = selected.cluster["server"]
        # As an option, each of its words would be a secret that Ansible masks, also inside the token in a result.
        path = str(results_folder("kubeconfig"))
        write_private(path, json.dumps(options["kubeconfig"], default=str).encode())
        return {"options": {**options, "kubeconfig": path}}
