# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decides whether the kinds that were read are enough for a verdict about the rules of a module.

A run that writes refuses only if it would remove rules. An audit needs more, because rules can also be missing.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TypeVar

from ..reconcile.context import RunContext
from ..reconcile.definition import Detection, ModuleDefinition
from ..reconcile.states import ModuleOptions
from .kinds import describe_missing, kinds_read

_Params = TypeVar("_Params", bound=ModuleOptions)


def with_checked_kinds(module: ModuleDefinition[_Params], found: Detection[_Params],
                       context: RunContext) -> Detection[_Params]:
    """Return a detection with ``not_compared`` if a needed kind was not read. Otherwise, empty kinds are allowed."""
    params, objects = found.params, found.objects
    if found.not_compared or objects is None or params.state != "present" or params.allow_empty:
        return found
    read = kinds_read(objects)
    unread = [kind for kind in module.needed_kinds(found, read, context) if kind not in read]
    if unread:
        return replace(found, not_compared=describe_missing("the input", unread))
    return replace(found, params=replace(params, allow_empty=True)) if module.refuses_empty else found
