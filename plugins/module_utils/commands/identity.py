# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The command ``identity``: reads what tells which Node a machine is. It leaves nothing on the machine."""

from __future__ import annotations

from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ..cluster.node_addresses import fixed_addresses
from ..node_state.from_kernel import KernelState
from ..node_state.parts.network import NETWORK
from ..runs.module_exit import exit_with


def main() -> None:
    """Run the command."""
    exit_with(AnsibleModule({}, supports_check_mode=True), _read)


def _read() -> dict[str, Any]:
    node = KernelState(read_only=True)
    return {"changed": False, "hostname": node.hostname(), "addresses": fixed_addresses(node.read(NETWORK).links)}
