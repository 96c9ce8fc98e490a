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
        newest patch release is used. V(auto) uses the version in the ClusterInformation of O(cluster), otherwise the
        newest one.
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
      - Whether the jumps to C(cali-) chains go before or after all other rules of the built-in chains. Detected by
        default, from C(chainInsertMode).
      - V(overrule) is like V(insert), and accepts a loss. To give a pool its effect, the jump also goes above a chain
        that gives some pods, marks or destinations a source address of their own.
    type: str
    choices: [insert, append, overrule]
  dataplane:
    description:
      - The dataplane that Calico uses on this node. Detected by default.
    type: str
    choices: [iptables, nftables, bpf]
  kube_proxy_mode:
    description:
      - The mode that kube-proxy's rules have at the end of the play. Set it if the same play writes these rules, so
        that check mode detects the same O(dataplane) as the real run. It has no effect while Felix is running.
    type: str
    choices: [iptables, nftables]
"""
