# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Finds versions that are too old for nftables mode."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator

from ...finding import WARNING, Code, Finding
from ...kube_proxy.options import IPTABLES, IPVS
from ...kube_proxy.versions import PROXY_VERSIONS
from ...netfilter.kernel.iptables import tool_version
from ...netfilter.kernel.nft import OLDEST_NFT
from ...netfilter.kernel.process import find_tool
from ...netfilter.kernel.tool_sources import tool_sources
from .switch import FIRST_VERSION, Switch, SwitchCheck

#: kube-proxy does not start in nftables mode on older kernels.
_KERNEL = (5, 13)
_number = re.compile(r"\d+").findall

OLD_PROXY = Code("kube_proxy_version", WARNING,
                 f"nftables mode is stable from kube-proxy {PROXY_VERSIONS[FIRST_VERSION].minor} on",
                 f"Update Kubernetes to {PROXY_VERSIONS[FIRST_VERSION].minor} or later first")
OLD_KERNEL = Code("kernel_version", WARNING, "nftables mode needs Linux 5.13",
                  "Update the kernel, or set mode: iptables in the configuration of kube-proxy")
OLD_NFT = Code("nft_version", WARNING, "nft before 1.0.1 cannot read the tables of kube-proxy",
               "Update the package nftables to 1.0.1 or later")


def kernel_version(release: str = "") -> tuple[int, ...]:
    """Return major and minor version of a release such as ``5.10.0-28-amd64``, by default that of this node."""
    return tuple(map(int, _number(release or os.uname().release)[:2]))


def nft_version() -> tuple[int, ...]:
    """Return the version of nft on this node; empty if it has none. kube-proxy has its own."""
    # In a pod, the only source is the node.
    path = next((node.find("nft") for node in tool_sources(())), find_tool("nft"))
    return tool_version(path)[1] if path else ()


def old_versions(kernel: tuple[int, ...], nft: tuple[int, ...]) -> Iterator[Finding]:
    """Yield findings for versions that are too old for nftables mode."""
    if kernel < _KERNEL:
        yield OLD_KERNEL.finding("kube-proxy does not start, because nftables mode needs Linux 5.13")
    if nft and nft < OLDEST_NFT:
        yield OLD_NFT.finding("nft on this node fails, because it cannot read the tables of kube-proxy")


def _check(switch: Switch) -> Iterator[Finding]:
    if not PROXY_VERSIONS[switch.params.layout].nftables_mode:
        yield OLD_PROXY.finding(f"nftables mode is not stable in kube-proxy {switch.params.layout}")
    yield from old_versions(kernel_version(), nft_version())


CHECK = SwitchCheck(OLD_NFT, (IPTABLES, IPVS), _check)
