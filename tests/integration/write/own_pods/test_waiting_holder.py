# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node whose pod has an address for which another machine still answers."""

from __future__ import annotations

import socket
import subprocess
import time
from contextlib import ExitStack

import pytest
from ansible_collections.metal.nodenet.plugins.modules import floating_ip
from support.harness.agent import Agent
from support.harness.waiting import wait_until
from support.networks.own_pods import FLOATING_IP, MAPPING, own_pods


def hears_pause(listener, seconds):
    listener.settimeout(seconds)
    try:
        listener.recv(99)
    except TimeoutError:
        return True
    return False


@pytest.mark.slow
def test_it_asks_with_single_packets_and_takes_the_address_when_the_answers_end(tmp_path):
    with own_pods() as site, ExitStack() as stack:
        agent = Agent(site.nodes[1], tmp_path)
        assert not agent.node.module(module=floating_ip, mappings=[MAPPING], **agent.options).get("failed")
        stack.callback(stack.enter_context(subprocess.Popen(agent.command("follow", "--pods"))).terminate)
        site.nodes[2].ip("addr", "add", f"{FLOATING_IP}/24", "dev", "eth0")
        site.start("mail/smtp-0", 1, 25)
        wait_until(lambda: "10.244.1.25" in site.nodes[1].save("ipv4"), "the pod has its rule", 30)
        listener = stack.enter_context(site.link.router.new_socket(socket.AF_PACKET, socket.SOCK_DGRAM))
        listener.bind(("br0", 0x0806))
        deadline = time.monotonic() + 30
        while not hears_pause(listener, 1.5):
            assert time.monotonic() < deadline, "the node never pauses between its questions"
        end, packets = time.monotonic() + 3, 0
        while (remaining := end - time.monotonic()) > 0:
            packets += not hears_pause(listener, remaining)
        assert packets <= 3 and site.holders() == []
        site.nodes[2].ip("addr", "del", f"{FLOATING_IP}/24", "dev", "eth0")
        site.wait_until_reached("mail/smtp-0")
