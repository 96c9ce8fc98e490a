# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The defaults that the role ``node`` loads, for tasks that run before it or instead of it."""

from __future__ import annotations

from typing import Any

from ansible.module_utils.common.yaml import yaml_load

from ..files import COLLECTION
from ..runtime.templating import as_template


def _defaults(path: str) -> dict[str, Any]:
    content = yaml_load((COLLECTION / "roles" / path).read_text(encoding="utf-8"))
    return {name: list(map(as_template, value)) if isinstance(value, list) else as_template(value)
            for name, value in content.items()}


#: The variables of the role ``node`` itself.
NODE_DEFAULTS = _defaults("node/defaults/main.yml")
#: Also those of its modules. Variables of the user may refer to them.
ROLE_DEFAULTS = {**NODE_DEFAULTS, **_defaults("kube_nat/defaults/node.yml"),
                 **_defaults("calico_nat/defaults/node.yml")}
#: Those of its other steps.
HOST_DEFAULTS = {**_defaults("prerequisites/defaults/node.yml"), **_defaults("prerequisites/vars/main.yml"),
                 **_defaults("persistence/defaults/main.yml")}
