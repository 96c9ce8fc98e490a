# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The packages that contain the commands and kernel modules which a node needs."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ....module_utils.system.prepare_options import BR_NETFILTER, XT_COMMENT

_COMMON = {"iptables-save": "iptables", "ipset": "ipset", "nft": "nftables", "modprobe": "kmod", "sysctl": "procps"}
_RED_HAT = {**_COMMON, "iptables-save": "iptables-nft", "sysctl": "procps-ng"}
#: Without the version, the newest package would be installed, whose modules the running kernel cannot load.
_EXTRA_MODULES = "kernel-modules-extra-{kernel}"
#: By Ansible's name of the family, with the major version where a release differs.
PACKAGES = {
    "Archlinux": {**_COMMON, "sysctl": "procps-ng"},
    "Debian": _COMMON,
    "RedHat": _RED_HAT,
    # The package iptables has the nft backend on this release.
    "RedHat-8": {**_RED_HAT, "iptables-save": "iptables"},
    "RedHat-10": {**_RED_HAT, XT_COMMENT: _EXTRA_MODULES, BR_NETFILTER: _EXTRA_MODULES},
    # The package iptables uses the legacy backend, unless this one is installed.
    "Suse": {**_COMMON, "iptables-save": "iptables-backend-nft"},
    # With the legacy backend, because not all products of this release have iptables-backend-nft.
    "Suse-15": _COMMON,
}


def package_names(facts: Mapping[str, str], required: Sequence[str], optional: Sequence[str]) -> list[str]:
    """Return the packages to install. Raises ``ValueError`` if the package of something required is not known.

    ``facts``: what ``ansible.builtin.setup`` says about distribution and platform.
    """
    family = facts.get("ansible_os_family", "")
    packages = PACKAGES.get(f"{family}-{facts.get('ansible_distribution_major_version')}") or PACKAGES.get(family, {})
    unknown = [name for name in required if name not in packages]
    if unknown:
        raise ValueError(f"this role does not know which packages of {facts.get('ansible_distribution')} (family "
                         f"{family}) contain {', '.join(unknown)}. Set their names in prerequisites_packages, or set "
                         "prerequisites_install to false")
    names = [packages[name].format(kernel=facts["ansible_kernel"]) for name in (*required, *optional)
             if name in packages]
    return list(dict.fromkeys(names))
