# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Print the resident memory of follow while one endpoint gets a new address each second.

    python tests/bench/follow_memory.py [--minutes 60] [--mode iptables]

The node has 200 Services, and the API server of the tests.
"""

from __future__ import annotations

import argparse
import copy
import re
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from bench.loaded_node import ADDRESS, mixed_cluster
from support.fakes.cluster_api import cluster_api
from support.harness.agent import Agent
from support.harness.follower import Follower, apply_cluster, follower, write_options
from support.harness.node import node

_REPORT_SECONDS = 300


def _report(program: Follower, seconds: int) -> None:
    assert program.process.poll() is None, program.log
    status = Path(f"/proc/{program.process.pid}/status").read_text()
    peak, resident = (int(size) / 1024 for size in re.findall(r"Vm(?:HWM|RSS):\s+(\d+)", status))
    updates = sum(" changed" in line for line in program.log.splitlines())
    print(f"{seconds // 60:>6}{updates:>9}{resident:>14.1f}{peak:>10.1f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--minutes", type=int, default=60)
    parser.add_argument("--mode", choices=["iptables", "nftables"], default="iptables")
    options = parser.parse_args()
    objects = mixed_cluster(200)
    objects[0]["metadata"]["name"] = "node-1"
    slices = objects[2::2]
    with tempfile.TemporaryDirectory() as folder, node() as one, cluster_api(one, Path(folder, "pki")) as api:
        one.add_interface("eth0", [f"{ADDRESS}/24"])
        agent = Agent(one, Path(folder))
        api.put(*objects)
        apply_cluster(agent, objects, mode=options.mode)
        write_options(agent, Path(folder, "pki"), min_sync_period=1)
        with follower(agent) as program:
            program.wait_for_update()
            print(f"{'minute':>6}{'updates':>9}{'resident MiB':>14}{'peak MiB':>10}")
            _report(program, 0)
            started, last = time.monotonic(), 60 * options.minutes
            for second in range(1, last + 1):
                changed = copy.deepcopy(slices[second % len(slices)])
                changed["endpoints"][0]["addresses"] = [f"10.200.{second // 250 % 250}.{second % 250 + 1}"]
                api.put(changed)
                time.sleep(max(0, started + second - time.monotonic()))
                if second % _REPORT_SECONDS == 0 or second == last:
                    _report(program, second)


if __name__ == "__main__":
    main()
