# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run a module once in this network namespace and print its time, memory and changes as JSON.

Other benchmarks start it: ``python measure_run.py ARGUMENTS.json [MODULE]``. The default is ``kube_nat_chains``.
"""

from __future__ import annotations

import contextlib
import importlib
import io
import json
import os
import resource
import sys
import time
from pathlib import Path
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.testing import patch_module_args
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.iptables import Iptables
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.nft import Nft
from ansible_collections.metal.nodenet.plugins.module_utils.runs.internal_options import packed


def main(arguments: dict[str, Any], name: str = "kube_nat_chains") -> dict[str, Any]:
    module = importlib.import_module(f"ansible_collections.metal.nodenet.plugins.modules.{name}")
    inputs: list[tuple[str, str]] = []
    restore = Iptables.restore

    def recorded_restore(self: Iptables, text: str) -> None:
        inputs.append((self.family, text))
        restore(self, text)

    scripts: list[str] = []
    run = Nft.run

    def recorded_run(self, script, warn=None):
        if script:
            scripts.append(script)
        run(self, script, warn)

    Iptables.restore = recorded_restore
    Nft.run = recorded_run
    AnsibleModule.warn = lambda _self, _text, **_options: None
    output = io.StringIO()
    with contextlib.suppress(SystemExit), contextlib.redirect_stdout(output), patch_module_args(packed(arguments)):
        module.main()
    result = json.loads(output.getvalue())
    if result.get("failed"):
        raise SystemExit(result["msg"])
    usage, tools = resource.getrusage(resource.RUSAGE_SELF), resource.getrusage(resource.RUSAGE_CHILDREN)
    lines = [line for _family, text in inputs for line in text.splitlines()]
    return {
        "seconds": _process_age(), "cpu": usage.ru_utime + usage.ru_stime, "memory": _peak_memory(),
        "cpu_with_tools": usage.ru_utime + usage.ru_stime + tools.ru_utime + tools.ru_stime, "scripts": scripts,
        "timings": result["timings"], "changed": result["changed"],
        "restores": len(inputs), "chains": sum(line.startswith(":") for line in lines),
        "traffic": result["timings"].get("traffic", 0.0),
        "edits": sum(line.startswith(("-I ", "-D ")) for line in lines), "inputs": inputs,
    }


def _process_age() -> float:
    """Return the seconds since this process was started, including the start of Python."""
    ticks = int(Path("/proc/self/stat").read_text().rpartition(")")[2].split()[19])
    return time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")


def _peak_memory() -> float:
    """Return megabytes. The value of ``getrusage`` would include the parent process."""
    status = Path("/proc/self/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024


if __name__ == "__main__":
    json.dump(main(json.loads(Path(sys.argv[1]).read_text()), *sys.argv[2:]), sys.stdout)
