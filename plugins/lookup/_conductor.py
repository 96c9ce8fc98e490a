# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Lets the tasks of the role ``node`` ask what follows."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ansible.plugins.lookup import LookupBase

from ..plugin_utils.change.role.questions import QUESTIONS


class LookupModule(LookupBase):  # type: ignore[misc]
    """The class that Ansible loads."""

    def run(self, terms: Sequence[Any], variables: Mapping[str, Any], **_options: Any) -> list[Any]:
        """Return the answer."""
        question, *arguments = terms
        return [QUESTIONS[question](variables, *arguments)]
