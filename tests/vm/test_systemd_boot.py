# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The size of the table of connections after a boot with systemd. Each test starts a machine, so it runs outside."""

from __future__ import annotations

import re
import subprocess

import pytest
from jinja2 import Template
from support.harness.agent import Agent
from support.harness.fleet import TOP
from support.harness.follower import write_options
from support.harness.node import node

pytestmark = pytest.mark.timeout(900)
#: Process 1. Of the units of the host, the machine has only those that load modules and set sysctls.
INIT = """
[ $$ = 1 ]
mkdir -p /run/units /etc/modules-load.d /etc/sysctl.d
cd /run/units
cp /lib/systemd/system/{{systemd-modules-load.service,systemd-sysctl.service,sysinit.target,basic.target}} .
cp {folder}/*.service .
{commands}
exec env -i SYSTEMD_UNIT_PATH=/run/units SYSTEMD_GENERATOR_PATH=/nonexistent /lib/systemd/systemd --unit=report.service
"""
REPORT_UNIT = """
[Unit]
Wants=systemd-modules-load.service systemd-sysctl.service nodenet-follow.service
[Service]
ExecStart=/bin/bash {folder}/report
StandardOutput=tty
"""
#: On a node, the first rule loads the module.
REPORT = """
modprobe nf_conntrack
buckets=/sys/module/nf_conntrack/parameters/hashsize
while [ "$(<$buckets)" -lt {buckets} ] && [ $SECONDS -lt 400 ]; do sleep 1; done
cat /run/follow.log
echo "table: $(</proc/sys/net/netfilter/nf_conntrack_max) $(<$buckets)."
echo 0 >/run/result/status; sync; /run/busybox poweroff -f
"""


def boot(folder, commands, buckets=0):
    """Return the entries and the buckets of the table, once it has at least so many ``buckets``."""
    for name, text in {"init": INIT, "report.service": REPORT_UNIT, "report": REPORT}.items():
        (folder / name).write_text(text.format(folder=folder, commands=commands, buckets=buckets))
    done = subprocess.run([TOP / "tests/tools/vm.sh", "exec", "bash", "-e", folder / "init"], check=False,
                          stdout=subprocess.PIPE, text=True, errors="replace")
    print(done.stdout)
    return tuple(map(int, re.search(r"table: (\d+) (\d+)\.", done.stdout).groups()))


def test_the_size_needs_both_files_of_the_manual(tmp_path):
    blocks = re.findall(r"```sh\n(.*?)```", (TOP / "docs/follow.md").read_text(), re.DOTALL)
    [commands] = [text for text in blocks if "nf_conntrack_max" in text]
    assert boot(tmp_path, commands)[0] == 1048576
    assert boot(tmp_path, commands.splitlines()[-1])[0] < 131072


def test_the_follower_raises_it_within_the_restrictions_of_its_unit(tmp_path):
    with node() as host:
        agent = Agent(host, tmp_path)
    write_options(agent, tmp_path, conntrack={"max_per_core": 524288}, sync_period=1)
    unit = Template((TOP / "roles/follow/templates/nodenet-follow.service.j2").read_text()).render(
        follow_python=True, follow_state_dir="/run/state",
        follow_command="/usr/bin/python3 /run/agent.pyz --state-dir /run/state follow")
    (tmp_path / "nodenet-follow.service").write_text(
        f"{unit}\n[Service]\nStandardOutput=append:/run/follow.log\nTimeoutStartSec=400\n")
    commands = f"cp -r {agent.folder} /run/state; cp {agent.sent} /run/agent.pyz"
    assert boot(tmp_path, commands, buckets=131072) == (524288, 131072)
