# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Warns if the files from which the host loads its firewall have a copy of the rules of a module."""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Iterator
from contextlib import suppress

#: Those of Debian, RHEL and Arch Linux.
_FILES = ("iptables/rules.v4", "iptables/rules.v6", "iptables/iptables.rules", "iptables/ip6tables.rules",
          "sysconfig/iptables", "sysconfig/ip6tables", "nftables.conf", "sysconfig/nftables.conf")
#: What only the chains and sets of each module have in their names. The kubelet has chains with KUBE-, too.
_NAMES = {"kube_nat_chains": r"KUBE-(?:SERVICES|SVC-|SEP-)|chain (?:service|endpoint)-[A-Z2-7]{8}-",
          "calico_masq": "cali-nat-outgoing", "floating_ip": "cali-fip-[ds]nat",
          "service_loop_block": "cali-cidr-block", "calico_host_ips": "cali[46]0this-host"}
#: The same for the table ``nodenet``.
_OWN_NAMES = {"floating_ip": "fip-(?:prerouting|outgoing|announced)", "egress_nat": r"chain (?:ip6? nodenet )?egress\b",
              "ingress_filter": r"chain (?:ip6? nodenet )?ingress\b"}
_has_own_table = re.compile(r"table ip6? nodenet\b").search
_needs_sets = re.compile(r'--match-set cali|xt match "?set').search
_is_for_nft = re.compile(r"^[ \t]*(?:add )?(?:table|chain|rule) ", re.MULTILINE).search
_includes = re.compile(r'^[ \t]*include[ \t]+"([^"\0]+)"', re.MULTILINE).findall
_without_comments = re.compile(r"^[ \t]*#.*", re.MULTILINE).sub
_MOST_FILES = 200


def saved_rule_warnings(module: str, folder: str = "/etc") -> Iterator[str]:
    """Yield a warning for each file."""
    for path, text in _texts(folder):
        if module in _OWN_NAMES and _has_own_table(text) and re.search(_OWN_NAMES[module], text):
            yield (f"{path} has a saved copy of the table nodenet. Loading it, as at boot, brings back old "
                   "entries. Other pods can then get floating IPs and egress addresses, and other clients can get in. "
                   "Remove that table from it. Do not save the running rules again")
        if module in _NAMES and re.search(_NAMES[module], text):
            effect = "Loading it, as at boot, brings back old rules and endpoints"
            if _needs_sets(text):
                effect = ("It names IP sets. Unless these exist at boot, none of it is loaded, and the host starts "
                          "WITHOUT ITS FIREWALL")
            elif _is_for_nft(text):
                effect += (". nft may also reject rules that it has printed. Then none of it is loaded, and the host "
                           "starts WITHOUT ITS FIREWALL")
            yield (f"{path} has a saved copy of the rules of kube-proxy or Calico. {effect}. Remove the chains and "
                   "rules with KUBE- or cali from it, and the tables kube-proxy and calico. Do not save the running "
                   "rules again")


def _texts(folder: str) -> Iterator[tuple[str, str]]:
    """Yield path and text of each file, and of those that it includes."""
    paths = [os.path.join(folder, name) for name in _FILES]
    for path in filter(os.path.isfile, paths):
        with suppress(OSError), open(path, encoding="utf-8", errors="replace") as file:
            text = _without_comments("", file.read())
            included = {name for pattern in _includes(text) for name in glob.glob(os.path.join(folder, pattern))}
            paths += sorted(included.difference(paths))[:_MOST_FILES - len(paths)]
            yield path, text
