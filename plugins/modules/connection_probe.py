#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``metal.nodenet.connection_probe``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: connection_probe
short_description: Open one connection from a node or from one of its pods
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Opens a TCP connection and closes it without data, or sends one UDP datagram and waits for a reply. The datagram is
    a DNS query for port 53, and a line break for other ports.
  - It enters only the network namespace of a pod, so the pod needs no shell and no tools.
  - The task does not fail if the connection fails; see RV(outcome).
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
options:
  destination:
    description: The address to connect to. This option and O(port) are required.
    type: str
  port:
    description: The port to connect to.
    type: int
  protocol:
    description: The protocol.
    type: str
    choices: [tcp, udp]
    default: tcp
  source:
    description: An address of the node or of one of its pods. By default, the node selects one of its own.
    type: str
  timeout:
    description: Seconds to wait for a reply.
    type: int
    default: 3
  request:
    description:
      - Internal. The connections of the playbooks C(metal.nodenet.verify) and C(metal.nodenet.explain), instead of the
        other options. Do not set it in a task.
    type: str
attributes:
  check_mode:
    support: full
    details: The connection is also opened in check mode.
  diff_mode:
    support: none
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: full
"""

EXAMPLES = r"""
- name: Check that a pod reaches a cluster IP
  metal.nodenet.connection_probe:
    source: 10.244.1.20
    destination: 10.96.0.80
    port: 80
  register: probe
  failed_when: probe.outcome != 'connected'
"""

RETURN = r"""
outcome:
  description: V(connected), V(failed), or V(silent) if a UDP port other than 53 does not reply, which proves nothing.
  returned: success
  type: str
detail:
  description: What happened, for people.
  returned: success
  type: str
  sample: connection refused
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.connection_probe import ProbeOptions, probe_connection
from ..module_utils.runs.module_exit import exit_with


def main() -> None:
    """Run the module."""
    module = AnsibleModule(argument_spec=ProbeOptions.argument_spec(), supports_check_mode=True,
                           required_one_of=[("destination", "request")], required_together=[("destination", "port")])
    exit_with(module, lambda: probe_connection(ProbeOptions.from_params(module.params)))


if __name__ == "__main__":
    main()
