# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Extends a removal from what the variables name to what the node has stored; see ``runs/stored_parts.py``."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from ansible.module_utils.common.validation import check_type_list

from ...common.selection.tags import PERSISTENCE_ROLE
from ...common.variables.settings import Options
from ..look.host_settings import PERSISTENCE, STOP_HEALING
from .steps import part_of

#: The result of ``stored_parts``.
StoredParts = Mapping[str, Any]


def stored_modules(stored: StoredParts, parts: Collection[str]) -> list[str]:
    """Return the stored modules that the tags select.

    Raises ``ValueError`` if the run would remove the node agent, and leave entries that need its service.
    """
    modules = stored.get("modules", {})
    left = [module for module, known in modules.items() if known["needs_service"] and part_of(module) not in parts]
    if left and PERSISTENCE_ROLE in parts:
        raise ValueError(f"the tags leave out {', '.join(left)}, whose entries need the service nodenet-pods. This run "
                         f"would end that service. Let it remove these entries too, or skip the tag {PERSISTENCE_ROLE}")
    return [module for module in modules if part_of(module) in parts]


def cover_stored(steps: Mapping[str, Options], stored: StoredParts) -> None:
    """Correct the options with which a step would miss rules or units."""
    for module, known in stored.get("modules", {}).items():
        values = steps[module].values if module in steps else {}
        if values.get("families"):
            values["families"] = sorted({*check_type_list(values["families"]), *known["families"]})
        for option, places in known["places"].items():
            # Without the option, the module finds its rules.
            if any(place != values.get(option) for place in places):
                values.pop(option, None)
    for step in (STOP_HEALING, PERSISTENCE):
        if step in steps and stored.get("unit_dir"):
            steps[step].values.update(units="always", unit_dir=stored["unit_dir"])
