# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Runs at each boot of the guest of ``boot.sh``. It prints a line for each check that has passed.

The first boot tries the guard, healing and the service for pods, and ends with an armed guard. The second one checks
what the boot has restored, tries the follower and the lock, and switches the guest off. The file ``mode`` has the mode
of kube-proxy.
"""

from __future__ import annotations

import hashlib
import importlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

FILES = Path("/usr/lib/nodenet-test")
AGENT = FILES / "agent.pyz"
STATE = Path("/var/lib/nodenet")
UNITS = Path("/etc/systemd/system")
REBOOTED = Path("/root/rebooted")
OLD, NEW, POOL = "203.0.113.5", "203.0.113.66", "10.244.0.0/16"
POD = "10.245.0.25"
WAIT_SECONDS = 400


def shell(command: str) -> str:
    return subprocess.run(command, shell=True, text=True, input="", stdout=subprocess.PIPE, check=True).stdout


def node_code(name: str) -> Any:
    """Import a file of the collection from the agent."""
    if str(AGENT) not in sys.path:
        sys.path.insert(0, str(AGENT))
        importlib.import_module("nodenet.module_utils.code_archive").CodeArchive(AGENT.read_bytes()).install()
    return importlib.import_module(f"nodenet.{name}")


def module(name: str, **arguments: Any) -> dict[str, Any]:
    """Run a module, which must succeed without a warning about the agent."""
    from ansible.module_utils import basic

    code, output = node_code(f"modules.{name}"), Path("/root/result")
    child = os.fork()
    if not child:
        try:
            os.dup2(os.open(output, os.O_WRONLY | os.O_CREAT | os.O_TRUNC), 1)
            basic._ANSIBLE_ARGS = json.dumps({"ANSIBLE_MODULE_ARGS": arguments}).encode()
            basic._ANSIBLE_PROFILE = "legacy"
            code.main()
        except Exception as error:
            print(json.dumps({"failed": True, "msg": repr(error)}))
        finally:
            sys.stdout.flush()
            os._exit(0)
    os.waitpid(child, 0)
    result: dict[str, Any] = json.loads(output.read_text().strip().splitlines()[-1])
    assert not result.get("failed"), f"{name}: {result['msg']}"
    assert "agent" not in str(result.get("warnings")), result["warnings"]
    return result


def with_agent(name: str, **arguments: Any) -> None:
    module(name, agent=str(AGENT), agent_sha256=hashlib.sha256(AGENT.read_bytes()).hexdigest(), **arguments)


def objects(address: str) -> list[dict[str, Any]]:
    """Return a cluster whose rules are larger than the smallest pipe."""
    items: list[dict[str, Any]] = [{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node1"}}]
    for number in range(1, 11):
        name = f"web{number}"
        items += [{"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "shop"},
                   "spec": {"clusterIP": f"198.51.100.{number}", "ports": [{"port": 80, "protocol": "TCP"}]}},
                  {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
                   "metadata": {"name": name, "namespace": "shop", "labels": {"kubernetes.io/service-name": name}},
                   "ports": [{"name": "", "port": 8080, "protocol": "TCP"}], "endpoints": [{"addresses": [address]}]}]
    return items


def apply(mode: str, address: str, **arguments: Any) -> None:
    Path("/root/cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects(address)}))
    module("kube_nat_chains", cluster="/root/cluster.json", remote_src=True, node_name="node1", layout="1.36",
           mode=mode, remember=True, **arguments)


def addresses(rules: str | None = None) -> set[str]:
    """Return which of the test's addresses are in the rules and sets."""
    if rules is None:
        rules = shell("iptables-save; ipset save; nft list ruleset 2>/dev/null")
    return {address for address in (OLD, NEW, POOL) if address in rules}


def flush() -> None:
    shell("nft flush ruleset; ipset flush")


def wait_until(condition: Callable[[], object], what: str, seconds: int = WAIT_SECONDS) -> None:
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"not within {seconds} seconds: {what}"
        time.sleep(2)


def passed(mode: str, check: str) -> None:
    denials = [line for line in shell("dmesg").splitlines() if "denied" in line and "scontext=" in line
               and ":iptables_t:" in line.partition("scontext=")[2].split()[0]]
    assert not denials, "\n".join(denials)
    print(f"PASSED {mode}: {check} ({time.monotonic():.0f} seconds after the boot)")


def let_guard_expire(mode: str, run_id: str, seconds: int) -> None:
    with_agent("commit_guard", state="armed", run_id=run_id, timeout=seconds)
    apply(mode, NEW, guard=run_id)
    assert NEW in addresses()
    wait_until(lambda: not (STATE / "guard/armed.json").exists(), "the timer rolls back", seconds + WAIT_SECONDS)


def check_guard_and_healing(mode: str) -> None:
    # The time for a write depends on the emulator.
    node_code("modules.kube_nat_chains")
    started = time.monotonic()
    apply(mode, OLD, _ansible_check_mode=True)
    seconds = 20 + round(3 * (time.monotonic() - started))
    let_guard_expire(mode, "first", seconds)
    assert addresses() == set()
    passed(mode, "timer after a first write")

    apply(mode, OLD)
    module("calico_masq", pools=[{"cidr": POOL, "masquerade": True}], dataplane=mode, remember=True)
    let_guard_expire(mode, "change", seconds)
    assert addresses() == {OLD, POOL}
    passed(mode, "timer after a change")

    # This unit cannot have a pipe for its input, like one with a large input and without the capability.
    (UNITS / "nodenet-heal.service.d").mkdir(exist_ok=True)
    (UNITS / "nodenet-heal.service.d/pipes.conf").write_text("[Service]\nCapabilityBoundingSet=~CAP_SYS_RESOURCE\n")
    Path("/proc/sys/fs/pipe-max-size").write_text("4096")
    with_agent("_persist_rules", heal_interval=10)
    flush()
    wait_until(lambda: addresses() == {OLD, POOL}, "the rules are healed")
    wait_until(lambda: "activating" not in shell("systemctl show -p ActiveState nodenet-heal"), "healing ends")
    passed(mode, "healing")
    # After the reboot, healing must not do the work of the other units.
    with_agent("_persist_rules", heal=False)


def follow_pod(source: str) -> None:
    """Start and end a pod whose name only this source has, and wait for its egress entry each time."""
    shell(f"sh {FILES}/systemd_pod.sh {source} billing job {POD}")
    wait_until(lambda: POD in shell("nft list ruleset 2>/dev/null"), f"the pod has its rule from the {source}")
    shell(f"sh {FILES}/systemd_pod.sh end billing job")
    wait_until(lambda: POD not in shell("nft list ruleset 2>/dev/null"), "the rule has ended with the pod")


def check_pods(mode: str) -> None:
    Path("/var/log/pods").mkdir()
    module("egress_nat", entries=[{"from": "billing/*", "to": ["192.0.2.0/24"], "address": "keep"}],
           pod_networks=["10.245.0.0/16"], families=["ipv4"], node_name="node1", remember=True)
    follow_pod("logs")
    shell("systemctl kill --signal=KILL nodenet-pods")
    follow_pod("cache")
    passed(mode, "pods")


def check_follower(mode: str) -> None:
    from cluster_api import HOST, PORT, ClusterApi, serve

    api = ClusterApi()
    api.replace(objects(OLD))
    serve(api, socket.create_server((HOST, PORT)), FILES / "pki")
    (STATE / "follow").mkdir()
    (STATE / "follow/configuration.json").write_text(json.dumps({
        "servers": [f"https://{HOST}:{PORT}"], "ca_file": f"{FILES}/pki/ca.crt", "token_file": f"{FILES}/pki/token"}))
    shutil.copyfile(FILES / "nodenet-follow.service", UNITS / "nodenet-follow.service")
    shell("systemctl daemon-reload; systemctl start nodenet-follow")
    api.replace(objects(NEW))
    wait_until(lambda: addresses() == {NEW, POOL}, "the follower writes the new endpoints")
    passed(mode, "follower")
    wait_until(lambda: not shell("systemctl list-units --no-legend nodenet-pods.service"), "the service for pods ends")
    follow_pod("logs")
    follow_pod("cache")
    passed(mode, "pods with the follower")
    shell("systemctl stop nodenet-follow")


def hold_lock() -> None:
    """Run a tool that does not end, under the lock. A service does this."""
    with node_code("module_utils.agent.lock").locked(node_code("module_utils.state_dir").StateDir(str(STATE)), "test"):
        node_code("module_utils.netfilter.kernel.process").run_tool(["/usr/sbin/nft", "monitor"])


def check_lock(mode: str) -> None:
    lock, tree = node_code("module_utils.agent.lock"), node_code("module_utils.netfilter.kernel.process_tree")

    def tools() -> list[Any]:
        return [process for process in tree.processes() if process.name == "nft"]

    def is_free() -> bool:
        return subprocess.run(["flock", "--nonblock", STATE / "lock", "true"], check=False).returncode == 0

    shell(f"systemd-run --property=KillMode=process /usr/bin/env python3 {FILES}/guest.py hold-lock")
    wait_until(tools, "the tool runs")
    [tool] = tools()
    assert ":iptables_t:" in Path(f"/proc/{tool.pid}/attr/current").read_text()
    os.kill(tool.parent, signal.SIGKILL)
    wait_until(lambda: tree.read_process(tool.parent) is None, "the holder has ended")
    assert not is_free()
    assert lock.purpose_of(tool.pid, str(STATE / "lock")) is lock.Purpose.OTHER
    os.kill(tool.pid, signal.SIGKILL)
    wait_until(is_free, "the lock is released")
    passed(mode, "a tool keeps the lock")


def check_boot(mode: str) -> None:
    assert addresses(Path("/run/rules-at-start").read_text()) == {OLD, POOL}
    assert not (STATE / "guard/armed.json").exists()
    passed(mode, "reboot")
    assert Path("/run/pod-service-at-start").read_text() == "active\n"
    follow_pod("cache")
    passed(mode, "pods after the reboot")


def main() -> None:
    assert Path("/sys/fs/selinux/enforce").read_text() == "1"
    assert ":unconfined_t:" in Path("/proc/self/attr/current").read_text()
    mode = (FILES / "mode").read_text()
    if REBOOTED.exists():
        check_boot(mode)
        check_follower(mode)
        check_lock(mode)
        shell("systemctl poweroff --force --force")
    else:
        check_guard_and_healing(mode)
        check_pods(mode)
        with_agent("commit_guard", state="armed", run_id="reboot", timeout=3600)
        apply(mode, NEW, guard="reboot")
        REBOOTED.touch()


if __name__ == "__main__":
    if sys.argv[1:] == ["hold-lock"]:
        hold_lock()
    else:
        try:
            main()
        except BaseException:
            print(shell("journalctl --boot --quiet --lines=60; dmesg | grep denied | tail -n 30"))
            raise
