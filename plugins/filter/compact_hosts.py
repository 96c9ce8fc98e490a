# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filter ``metal.nodenet.compact_hosts``."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ..plugin_utils.common.report.host_ranges import compact_hosts


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the filters by name."""
        return {"compact_hosts": compact_hosts}
