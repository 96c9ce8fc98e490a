# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The README's example runs as written, on nodes with systemd and kube-proxy."""

from __future__ import annotations

from lab import readme
from lab.pages import follow_blocks
from support.packets.traffic import run_server

FLOATING_IP = "192.0.2.25"


def test_the_example_of_the_readme(site):
    for name in ("node1", "node2"):
        site.proxies[name].start()
    site.start_smtp(1, is_shown=True)
    # The fixture has made the directory, with the files for nodes without kube-proxy.
    site.type("rm -f cluster.json").ok()
    _directory, playbook, inventory, check, output, write, undo = readme.EXAMPLE
    with run_server(site.network["server1"], "smtp", 25):
        follow_blocks(site, [playbook, inventory, check, output])
        assert not site.probe("client", FLOATING_IP, 25)
        follow_blocks(site, [write])
        site.wait_for_reply("smtp", "client", FLOATING_IP, 25)
        site.on_console("node1", "systemctl is-active nodenet-pods; systemctl is-enabled nodenet-filter")
        follow_blocks(site, [undo])
        assert not site.probe("client", FLOATING_IP, 25)
    site.assert_services_work()
