# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Gives a template of a playbook the value of a variable, or its default in ``variable_table.py``."""

from __future__ import annotations

from typing import Any

from ansible.errors import AnsibleActionFail, AnsibleLookupError
from ansible.plugins.lookup import LookupBase
from ansible_collections.metal.nodenet.plugins.plugin_utils.change.window_settings import SERIAL, batch_sizes
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.settings import Variables
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variable_table import VARIABLES


class LookupModule(LookupBase):
    """The only term is the name. ``nodenet_serial`` is for the keyword of a play, and needs its ``hosts``."""

    def run(self, terms: list[str], variables: Any = None, **options: Any) -> list[Any]:
        """Return a list with the value."""
        [name], given = terms, Variables(variables, self._templar)
        try:
            value = batch_sizes(given, options["hosts"], name in variables) if name == SERIAL else given.read(name)
        except (AnsibleActionFail, ValueError) as error:
            raise AnsibleLookupError(str(getattr(error, "message", error))) from None
        return [VARIABLES[name].default if value is None else value]
