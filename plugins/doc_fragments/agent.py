# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of the options of modules that install the node agent."""

from __future__ import annotations


class ModuleDocFragment:
    """Options of ``AgentOptions`` in ``module_utils/commands/node_agent.py``."""

    DOCUMENTATION = r"""
options:
  state_dir:
    description:
      - Directory on the node for data that the collection keeps between runs. Use the same directory in all tasks for a
        node.
    type: path
    default: /var/lib/nodenet
  agent:
    description:
      - Internal. Path on the node from which the node agent is installed.
      - The module's action plugin selects the archive from which the module runs. Do not set this option in a task.
    type: path
  agent_sha256:
    description:
      - Internal. SHA-256 checksum of the node agent.
      - The module's action plugin sets this option. Do not set it in a task.
    type: str
"""
