# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure check mode for one more IP pool among many: ``python tests/bench/pools.py``. Needs root."""

from __future__ import annotations

import json
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from support.harness.node import node

_SIZES = (1_000, 10_000)


def _measure(host, dataplane: str, count: int, check: bool) -> dict:
    pools = [{"cidr": f"10.{at // 1024}.{at // 4 % 256}.{at % 4 * 64}/27", "masquerade": True} for at in range(count)]
    with tempfile.NamedTemporaryFile("w") as file:
        json.dump({"pools": pools, "dataplane": dataplane, "families": ["ipv4"], "state_dir": "/nonexistent/pools",
                   "_ansible_check_mode": check}, file)
        file.flush()
        script = str(Path(__file__).with_name("measure_run.py"))
        return json.loads(host.exec(sys.executable, script, file.name, "calico_masq"))


def main() -> None:
    print(f"{'dataplane':<10} {'pools':>6} {'CPU seconds':>12} {'MiB':>5}")
    for dataplane in ("iptables", "nftables"):
        for count in _SIZES:
            with node() as host:
                host.add_interface("eth0", ["192.0.2.11/24"])
                _measure(host, dataplane, count, check=False)
                run = _measure(host, dataplane, count + 1, check=True)
            print(f"{dataplane:<10} {count:>6} {run['cpu']:>12.1f} {run['memory']:>5.0f}", flush=True)


if __name__ == "__main__":
    main()
