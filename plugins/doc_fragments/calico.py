# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of the options that the modules for Calico share."""

from __future__ import annotations


class ModuleDocFragment:
    """Options of ``CalicoOptions`` in ``module_utils/felix/options.py``."""

    DOCUMENTATION = r"""
options:
  calico_version:
    description:
      - The Calico version whose rules the module creates, such as V(3.33) or V(3.31.5). Without a patch number, the
        newest patch release is used.
      - Names of sets, the order of jumps and the bits of packet marks differ between versions.
      - V(auto) uses the version in the ClusterInformation of O(cluster), otherwise the newest one. The other options
        that are detected by default correspond to fields of a FelixConfiguration. Their values come from the first of
        the environment of the running Felix, its configuration file, the FelixConfigurations of the node and of the
        cluster in O(cluster), and Felix's defaults. The result has them in RV(detected).
    type: str
    default: auto
  node_name:
    description:
      - Name of this node in the cluster. By default, the name that the running Felix uses, or the host name in lower
        case.
    type: str
  rule_hashes:
    description:
      - Add Felix's rule ids to the rules, which are comments that start with C(cali:). Felix recognises rules with
        these comments if it starts on the node later.
      - Rules that differ only in this comment count as equal.
    type: bool
    default: true
  insert_mode:
    description:
      - Position of the jumps to C(cali-) chains in the built-in chains. It corresponds to C(chainInsertMode) in Felix.
      - V(insert) places the jumps before all other rules. V(append) adds them at the end, and accepts existing jumps at
        any position.
      - The jump in the chain C(POSTROUTING) of the table nat is always the last rule, as in Felix 3.28.2 and later.
      - Detected by default, from C(chainInsertMode).
    type: str
    choices: [insert, append]
  dataplane:
    description:
      - The dataplane that Calico uses in this cluster. With V(bpf), the eBPF dataplane, Felix needs fewer rules.
      - M(metal.nodenet.calico_masq) then recognises packets by their mark instead of sets of pools.
        M(metal.nodenet.floating_ip) creates only the rules for pods that connect to their own external address.
        M(metal.nodenet.service_loop_block) and M(metal.nodenet.calico_host_ips) create nothing.
      - Detected by default, from C(bpfEnabled).
    type: str
    choices: [iptables, bpf]
notes:
  - Several modules have rules in the chains C(cali-PREROUTING), C(cali-OUTPUT), C(cali-POSTROUTING) and
    C(cali-FORWARD). Each module manages only its own rules there, so you can run the modules in any order. The module
    that removes the last rule also removes the chain.
  - If Felix is running on the node, the module changes rules only with O(takeover=true). Use check mode to compare
    Felix's rules with the rules that this module would create.
"""
