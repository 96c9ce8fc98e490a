# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The defaults of the roles that write. Ansible loads only those of the role that a play names."""

from __future__ import annotations

from typing import Any

from ansible.module_utils.common.yaml import yaml_load

from ..files import COLLECTION
from ..runtime.templating import as_template


def _defaults(role: str) -> dict[str, Any]:
    content = yaml_load((COLLECTION / "roles" / role / "defaults/main.yml").read_text(encoding="utf-8"))
    return {name: list(map(as_template, value)) if isinstance(value, list) else as_template(value)
            for name, value in content.items()}


#: The variables of the role ``node`` itself.
NODE_DEFAULTS = _defaults("node")
#: Also those of its steps.
ROLE_DEFAULTS = {**NODE_DEFAULTS, **_defaults("kube_nat"), **_defaults("calico_nat"), **_defaults("prerequisites"),
                 **_defaults("persistence")}
