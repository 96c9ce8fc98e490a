# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The filter ``metal.nodenet.node_hosts``."""

from __future__ import annotations

from typing import Any

from ansible_collections.metal.nodenet.plugins.plugin_utils.kubespray import node_hosts


class FilterModule:
    """The class that Ansible loads."""

    def filters(self) -> dict[str, Any]:
        """Return the filters by name."""
        return {"node_hosts": node_hosts}
