# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The role prerequisites knows the package of each command that it needs, for all distributions."""

from __future__ import annotations

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.system.prepare_options import XT_COMMENT, PrepareOptions
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.packages import PACKAGES, package_names


@pytest.mark.parametrize("release", PACKAGES)
def test_each_distribution_has_a_package_for_each_command(release):
    family, _dash, major = release.partition("-")
    facts = {"ansible_os_family": family, "ansible_distribution_major_version": major or "99", "ansible_kernel": "6.12"}
    commands = PrepareOptions(iptables=True, nftables=True).commands()
    assert len(package_names(facts, commands, [])) == len(commands) == 5


def test_the_error_for_an_unknown_distribution_names_all_that_is_missing():
    facts = {"ansible_os_family": "Alpine", "ansible_distribution": "Alpine", "ansible_kernel": "6.12"}
    with pytest.raises(ValueError, match=r"Alpine \(family Alpine\) contain ipset, xt_comment.ko. Set their names in"):
        package_names(facts, ["ipset", XT_COMMENT], [])
