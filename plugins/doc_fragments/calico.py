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
      - If no Node has that name, the inventory's name and C(ansible_host) of the host select the Node, with or
        without a domain, or by address. They also do so if this option only repeats the inventory's name.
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
      - The jump in the chain C(POSTROUTING) of the table nat is the last rule, as in Felix 3.28.2 and later.
      - Without Felix, a jump also stays in another place with the same effect. With V(insert), the one in
        C(POSTROUTING) goes above a rule that would overrule an entry, such as the masquerading of a CNI.
      - It has no effect with O(dataplane=nftables), where Calico has its own base chains.
      - Detected by default, from C(chainInsertMode).
    type: str
    choices: [insert, append]
  dataplane:
    description:
      - The dataplane that Calico uses on this node. V(iptables) has the rules in iptables and the sets in ipset.
      - V(nftables) has both in the nftables tables C(ip calico) and C(ip6 calico), and needs Calico 3.29 or later. The
        name of a chain then begins with that of its iptables table, as in C(nat-cali-fip-dnat). Policies and all other
        chains in these tables are never modified. The node needs C(nft), but neither iptables nor ipset, and O(backend)
        has no effect.
      - V(bpf) is the eBPF dataplane, with its few rules in iptables. eBPF together with nftables is not supported.
        M(metal.nodenet.calico_masq) then recognises packets by their mark instead of sets of pools.
        M(metal.nodenet.floating_ip) creates only the rules for pods that connect to their own external address.
        M(metal.nodenet.service_loop_block) and M(metal.nodenet.calico_host_ips) create nothing.
      - If the module has rules in the other one of iptables and nftables, it first writes the new rules and then
        removes the old ones. O(state=absent) removes its rules from both.
      - Detected by default, from Felix's settings C(bpfEnabled) and C(nftablesMode) and from the rules on the node.
        C(docs/detection.md) has the order of these sources.
    type: str
    choices: [iptables, nftables, bpf]
  kube_proxy_mode:
    description:
      - The mode that kube-proxy's rules have at the end of the play. Set it if the same play writes these rules, so
        that check mode detects the same O(dataplane) as the real run. It has no effect while Felix is running.
      - By default, the mode is nftables if the nftables table C(kube-proxy) has a chain.
    type: str
    choices: [iptables, nftables]
notes:
  - Several modules have rules in the chains C(cali-PREROUTING), C(cali-OUTPUT), C(cali-POSTROUTING) and
    C(cali-FORWARD). Each module manages only its own rules there, so you can run the modules in any order. The module
    that removes the last rule also removes the chain.
  - In nftables, a module also creates the table and the base chains that its rules need. The module that removes the
    last rule removes them.
  - If Felix is running on the node, the module changes rules only with O(takeover=true). Use check mode to compare
    Felix's rules with the rules that this module would create.
"""
