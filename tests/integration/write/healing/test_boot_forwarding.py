# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""At boot, the agent switches IPv4 forwarding on again if another file has overridden that of the role."""

from __future__ import annotations

import subprocess

import pytest

ALL, NEW_LINKS = "net.ipv4.ip_forward", "net.ipv4.conf.default.forwarding"


@pytest.mark.slow
@pytest.mark.parametrize(("saved", "after_boot", "expected"), [
    (f"{ALL}=1\n", [f"{ALL}=0"], "1"), (f"{ALL}=1\n", [f"{ALL}=1", f"{NEW_LINKS}=0"], "1"),
    ("net.bridge.bridge-nf-call-iptables=1\n", [f"{ALL}=1", f"{ALL}=0"], "0")])
def test_forwarding_is_restored_only_if_the_role_has_saved_it(nft_agent, tmp_path, saved, after_boot, expected):
    (tmp_path / "sysctl.d").mkdir()
    (tmp_path / "sysctl.d/90-nodenet.conf").write_text(saved)
    nft_agent.node.exec("sysctl", "-w", *after_boot)
    subprocess.run(["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/sysctl.d && exec "$@"',
                    tmp_path / "sysctl.d", *nft_agent.command("restore")], check=True)
    assert nft_agent.node.exec("sysctl", "-n", ALL, NEW_LINKS).split() == [expected] * 2
