#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``ipvs_cleanup``."""

from __future__ import annotations

DOCUMENTATION = r"""
module: ipvs_cleanup
short_description: Remove what kube-proxy's IPVS mode has left on a node
version_added: 0.1.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - Removes kube-proxy's virtual servers, the interface C(kube-ipvs0), and the chains and sets of IPVS mode. Virtual
    servers of other programs stay, and so do chains and sets that their rules use. Sysctls do not change.
  - It fails unless the node has the rules of another mode of kube-proxy.
  - Connections that still use the virtual servers end. The removal cannot be rolled back, but kube-proxy in IPVS mode
    creates everything again.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
options: {}
attributes:
  check_mode:
    support: full
  diff_mode:
    support: full
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: full
requirements:
  - C(iptables) and C(ipset) on the node. It needs no C(ipvsadm)
"""

EXAMPLES = r"""
- name: Remove the state of IPVS mode
  metal.nodenet.ipvs_cleanup:
"""

RETURN = r"""
removed:
  description: The kinds of things that were removed. The diff names each.
  returned: success
  type: str
  sample: virtual servers, ipsets
kept_servers:
  description: The virtual servers that do not belong to kube-proxy.
  returned: success
  type: list
  elements: str
  sample: ["-t 192.0.2.100:6443"]
"""

from ansible.module_utils.basic import AnsibleModule

from ..module_utils.commands.ipvs_cleanup import clean_up_ipvs
from ..module_utils.runs.module_exit import exit_with, warn_of


def main() -> None:
    """Run the module."""
    module = AnsibleModule(argument_spec={}, supports_check_mode=True)
    exit_with(module, lambda: clean_up_ipvs(module.check_mode, warn_of(module)))


if __name__ == "__main__":
    main()
