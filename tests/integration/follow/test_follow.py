# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The program that follows a cluster: updates, faults of the API, and the rules of other programs."""

from __future__ import annotations

import json
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.lock import locked
from ansible_collections.metal.nodenet.plugins.modules import service_loop_block
from support.fakes.cluster_api import ClusterApi
from support.fakes.foreign import foreign_part, load_foreign
from support.harness.agent import Agent
from support.harness.follower import followed_cluster, follower, write_options
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

SERVICES, SLICES = "/api/v1/services", "/apis/discovery.k8s.io/v1/endpointslices"
NAMES = [f"s{number}" for number in range(8)]


def one_service(name: str, *pods: str, **spec: Any) -> list[dict[str, Any]]:
    """Return a Service and its EndpointSlice."""
    address = f"10.96.1.{NAMES.index(name) + 1}"
    return [service(name=name, clusterIP=address, **spec),
            endpoint_slice(*pods, name=f"{name}-a", service_name=name)]


CLUSTER = [kubernetes_node("node-1"), *(item for name in NAMES for item in one_service(name, "10.244.1.5"))]

#: The names are those of kube-proxy (pkg/proxy/metrics).
METRICS = {f"kubeproxy_{name}" for name in (
    "sync_proxy_rules_duration_seconds", "network_programming_duration_seconds",
    "sync_proxy_rules_last_timestamp_seconds", "sync_proxy_rules_last_queued_timestamp_seconds",
    "sync_proxy_rules_iptables_total", "sync_proxy_rules_iptables_restore_failures_total", "proxy_healthz_total",
    "proxy_livez_total", "sync_proxy_rules_service_changes_total", "sync_proxy_rules_endpoint_changes_total")}


@pytest.fixture
def api(agent: Agent) -> Iterator[ClusterApi]:
    """A cluster whose rules are applied, and the options for the program."""
    load_foreign(agent.node)
    # The foreign rules drop everything else.
    agent.node.iptables("-I", "INPUT", "-i", "lo", "-j", "ACCEPT")
    with followed_cluster(agent, CLUSTER, sync_period=1) as one:
        yield one


def rules(agent: Agent) -> dict[str, list[str]]:
    """Return all lines of both dumps. Chains may be in another order after they were created again."""
    return {family: sorted(dump.splitlines()) for family, dump in agent.node.saves().items()}


def foreign_rules(agent: Agent) -> dict[str, list[str]]:
    """Return the rules of other programs."""
    return {family: foreign_part(dump) for family, dump in agent.node.saves().items()}


@pytest.mark.both_backends
def test_rules_follow_each_change(agent: Agent, api: ClusterApi) -> None:
    foreign = foreign_rules(agent)
    with follower(agent) as program:
        api.put(endpoint_slice("10.244.1.5", "10.244.2.7", name="s1-a", service_name="s1"))
        program.wait_for_log("default/s1:http: ")
        program.wait_until_current(api)
        api.delete("Service", "default", "s2")
        program.wait_until_current(api)
        assert "s2" not in agent.node.save("ipv4")
        program.wait_for_log("2 chains removed")
        # Nothing that modules read has changed.
        lines = program.log
        api.put({**CLUSTER[0], "status": {**CLUSTER[0]["status"], "images": ["new"]}})
        program.wait_for_update(after=time.time())
        assert program.log == lines
        assert foreign_rules(agent) == foreign
        before = rules(agent)
        program.process.send_signal(signal.SIGTERM)
        assert program.process.wait(timeout=30) == 0
        assert "stopped. The rules stay" in program.log
    assert rules(agent) == before


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("streams_lists", [True, False])
@pytest.mark.parametrize("fault", ["disconnect", "expire", "cut", "garbage", "error"])
def test_the_program_recovers_from_faults_of_the_api(agent: Agent, api: ClusterApi, fault: str,
                                                     streams_lists: bool) -> None:
    api.streams_lists = streams_lists
    with follower(agent) as program:
        program.wait(lambda: sum(path == SLICES and "resourceVersion" in query for path, query in api.requests))
        before = rules(agent)
        if fault == "cut":
            api.cut = [SLICES, SLICES, SERVICES]
        elif fault == "garbage":
            api.garbage = [SLICES]
        elif fault == "error":
            api.errors = {SLICES: 500, SERVICES: 403}
        if fault == "expire":
            api.expire()
        else:
            api.disconnect()
        if fault == "error":
            for path in (SLICES, SERVICES):
                program.wait_for_log(f"https://127.0.0.1:6443{path}: ")
            # The next check writes the status.
            program.wait(lambda: {"EndpointSlice", "Service"} <= set(program.status["outdated"]))
            assert rules(agent) == before
            api.errors = {}
        api.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
        program.wait_until_current(api)


@pytest.mark.slow
def test_an_incomplete_list_is_not_applied(agent: Agent, api: ClusterApi, tmp_path: Path) -> None:
    before = rules(agent)
    api.replace(CLUSTER[:5])
    with follower(agent) as program:
        program.wait_for_log("Service: the list lacks 6 of 8 known objects, so it is not applied")
        assert rules(agent) == before
        api.replace([])
        program.wait_for_log("Service: the list lacks 8 of 8 known objects")
        assert rules(agent) == before
        api.replace(CLUSTER)
        program.wait_for_log("Service: up to date again")
        # Single deletions are no incomplete list.
        api.replace(CLUSTER[:5])
        program.wait_until_current(api)
        after = rules(agent)
        # The program gets no events for these deletions, only new lists.
        with api.changed:
            api.replace([CLUSTER[0]])
            api.expire()
        program.wait_for_log("Service: the list lacks 2 of 2 known objects")
        program.wait(lambda: {"EndpointSlice", "Service"} <= set(program.status["outdated"]))
        program.wait_for_update(after=time.time())
        assert rules(agent) == after
    write_options(agent, tmp_path / "pki", max_service_loss_percent=100)
    assert after != before
    assert "default/s" in agent.node.save("ipv4")
    with follower(agent) as program:
        program.wait(lambda: "default/s" not in agent.node.save("ipv4"))


@pytest.mark.slow
def test_without_the_api_the_rules_stay(agent: Agent, api: ClusterApi, tmp_path: Path) -> None:
    before = rules(agent)
    write_options(agent, tmp_path / "pki", port=6444, sync_period=1)
    with follower(agent) as program:
        program.wait_for_log("Service: https://127.0.0.1:6444: ")
        program.wait_for_update(after=time.time())
        assert rules(agent) == before
        assert program.process.poll() is None


@pytest.mark.slow
def test_rules_of_older_objects_are_corrected(agent: Agent, api: ClusterApi) -> None:
    older = agent.node.save("ipv4")
    with follower(agent) as program:
        api.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
        program.wait_until_current(api)
        current = rules(agent)
        with program.paused():
            agent.node.load("ipv4", older, flush=True)
            assert rules(agent) != current
        program.wait(lambda: rules(agent) == current)


@pytest.mark.seeded(cases=1)
@pytest.mark.both_backends
@pytest.mark.parametrize("damage", ["-F", "-D"])
@pytest.mark.slow
def test_flushed_rules_are_restored_with_live_objects(agent: Agent, api: ClusterApi, damage: str) -> None:
    with follower(agent) as program:
        api.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
        program.wait_until_current(api)
        state = rules(agent)
        for family in ("ipv4", "ipv6"):
            if damage == "-F":
                agent.node.iptables("-t", "nat", "-F", "KUBE-SERVICES", family=family)
            else:
                agent.node.iptables("-t", "nat", "-D", "KUBE-SERVICES", "1", family=family)
        # The healer would restore the older rules of the last-applied configuration.
        assert agent.ok("heal") == ""
        program.wait(lambda: rules(agent) == state)


@pytest.mark.slow
def test_rules_that_were_flushed_just_before_an_update_are_restored(agent: Agent, api: ClusterApi) -> None:
    with follower(agent) as program:
        api.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
        program.wait_for_log("default/s3:http: ")
        program.wait_until_current(api)
        # The next update changes only other chains.
        agent.node.iptables("-t", "nat", "-F", "KUBE-SERVICES")
        api.put(endpoint_slice("10.244.9.8", name="s3-a", service_name="s3"))
        program.wait_until_current(api)


@pytest.mark.slow
@pytest.mark.both_backends
def test_a_flush_during_an_update_is_repaired(agent, api, shims, monkeypatch):
    flush = f"{agent.node.tool('ipv6')} -w -t nat -F KUBE-SERVICES"
    for tool in ("iptables-restore", agent.node.tool("ipv4", "-restore")):
        shims.add(tool, f'rm "$HERE/armed" 2>/dev/null && {flush}\nexec "$REAL" "$@"')
    monkeypatch.setenv("PATH", shims.environment["PATH"])
    with follower(agent) as program:
        program.wait_for_update()
        (shims.folder / "armed").touch()
        api.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
        program.wait_for_log("missing: rules of chain KUBE-SERVICES in ipv6 nat")
        program.wait_until_current(api)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("part", range(4))
def test_a_killed_program_leaves_old_or_new_rules(agent: Agent, api: ClusterApi, part: int) -> None:
    foreign, old = foreign_rules(agent), rules(agent)
    changed = [CLUSTER[0], *(item for name in NAMES for item in one_service(name, "10.244.7.7", "10.244.8.8"))]
    with follower(agent) as program:
        program.wait(lambda: len(api.requests) >= 6)
        api.replace(changed)
        time.sleep(part * 0.08)
        program.process.kill()
        program.process.wait()
        assert foreign_rules(agent) == foreign
    with follower(agent) as program:
        program.wait_until_current(api)
        api.replace(CLUSTER)
        program.wait_until_current(api)
    assert rules(agent) == old


@pytest.mark.slow
def test_a_load_balancer_sees_whether_the_node_has_endpoints(nft_agent: Agent, tmp_path: Path) -> None:
    agent = nft_agent
    balancer = service(name="lb", clusterIP="10.96.0.40", lb=["203.0.113.1"], externalTrafficPolicy="Local",
                       healthCheckNodePort=32100)
    local = endpoint_slice(endpoint("10.244.1.5", node="node-1"), name="lb-a", service_name="lb")
    remote = endpoint_slice(endpoint("10.244.2.5", node="node-2"), name="lb-a", service_name="lb")

    def answer(path: str = "http://192.0.2.11:32100/") -> tuple[int, dict[str, str], Any]:
        done = agent.node.exec("curl", "-s", "-i", "--max-time", "5", path)
        head, _empty, body = done.partition("\n\n")
        status, *headers = head.splitlines()
        return int(status.split()[1]), dict(line.split(": ", 1) for line in headers), json.loads(body)

    with followed_cluster(agent, [*CLUSTER, balancer, local], healthz_bind_address="0.0.0.0:10256",
                          metrics_bind_address="127.0.0.1:10249") as api, follower(agent) as program:
        program.wait(lambda: agent.node.status("curl", "-s", "http://192.0.2.11:32100/") == 0)
        status, headers, body = answer()
        assert (status, headers["X-Load-Balancing-Endpoint-Weight"]) == (200, "1")
        assert body == {"service": {"namespace": "default", "name": "lb"}, "localEndpoints": 1,
                        "serviceProxyHealthy": True}
        api.put(remote)
        program.wait(lambda: answer()[0] == 503)
        assert answer()[2]["localEndpoints"] == 0
        assert answer("http://127.0.0.1:10256/healthz")[0] == 200
        taint = {"key": "ToBeDeletedByClusterAutoscaler", "effect": "NoSchedule"}
        api.put({**CLUSTER[0], "spec": {"taints": [taint]}})
        program.wait(lambda: answer("http://127.0.0.1:10256/healthz")[0] == 503)
        assert answer("http://127.0.0.1:10256/livez")[0] == 200
        metrics = agent.node.exec("curl", "-s", "http://127.0.0.1:10249/metrics").splitlines()
        assert {line.split()[2] for line in metrics if line.startswith("# TYPE kubeproxy_")} == METRICS
        assert 'kubeproxy_proxy_healthz_total{code="503"} 1' in metrics
        # The number of rules is also known after an update that failed.
        agent.state.write_json({"since": 0}, "guard", "rolling-back.json")
        api.put(local)
        program.wait_for_log("NOT updated: the rollback of a confirmed run was interrupted")
        metrics = agent.node.exec("curl", "-s", "http://127.0.0.1:10249/metrics").splitlines()
        assert [int(line.split()[1]) > 30 for line in metrics if 'IPv4",table="nat"' in line] == [True]
        agent.state.remove("guard", "rolling-back.json")
        api.delete("Service", "default", "lb")
        program.wait(lambda: agent.node.status("curl", "-s", "http://192.0.2.11:32100/") != 0)


@pytest.mark.slow
def test_only_one_program_follows_the_cluster(nft_agent: Agent, tmp_path: Path) -> None:
    done = nft_agent.run("follow")
    assert done.returncode == 1
    assert "Install it with the role metal.nodenet.follow" in done.stderr
    with followed_cluster(nft_agent, CLUSTER) as one, follower(nft_agent) as program:
        # The program takes its lock before its first request.
        program.wait(lambda: one.requests)
        second = nft_agent.run("follow")
        assert second.returncode == 1
        assert "already running" in second.stderr
        one.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
        program.wait_until_current(one)


@pytest.mark.slow
def test_a_module_waits_for_all_its_objects(nft_agent: Agent, tmp_path: Path) -> None:
    ranges = {"apiVersion": "crd.projectcalico.org/v1", "kind": "BGPConfiguration", "metadata": {"name": "default"},
              "spec": {"serviceClusterIPs": [{"cidr": "10.96.0.0/16"}]}}
    path = "/apis/crd.projectcalico.org/v1/bgpconfigurations"
    with followed_cluster(nft_agent, [*CLUSTER, ranges]) as api:
        result = nft_agent.node.module(module=service_loop_block, cluster=str(tmp_path / "cluster.json"),
                                       remote_src=True, **nft_agent.options)
        assert not result.get("failed"), result["msg"]
        api.errors[path] = 500
        before = rules(nft_agent)
        # The last list arrives while an update waits for another program.
        with follower(nft_agent) as program:
            program.wait_for_log("BGPConfiguration: ")
            with locked(nft_agent.state, "test", 30):
                api.put(CLUSTER[-1])
                del api.errors[path]
                program.wait_for_log("BGPConfiguration: up to date again")
            program.wait(lambda: program.status.get("waiting_for") == [])
            assert "service_loop_block" not in program.log
    assert rules(nft_agent) == before


@pytest.mark.slow
def test_the_program_ends_when_another_version_is_installed(agent: Agent, api: ClusterApi, tmp_path: Path) -> None:
    with follower(agent) as program:
        program.wait_for_update()
        assert agent.status()["follow"]["updated"]
        (tmp_path / "new.pyz").write_bytes(agent.sent.read_bytes())
        (tmp_path / "link").symlink_to("new.pyz")
        (tmp_path / "link").replace(agent.sent)
        assert program.process.wait(timeout=30) == 0
        assert "another version" in program.log


@pytest.mark.slow
def test_systemd_learns_that_the_program_works(agent: Agent, api: ClusterApi, tmp_path: Path,
                                               monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NOTIFY_SOCKET", str(tmp_path / "notify"))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(str(tmp_path / "notify"))
        systemd.settimeout(30)
        with follower(agent) as program:
            assert systemd.recv(100) == b"READY=1"
            # The unit's watchdog expects a message every five minutes.
            assert [systemd.recv(100) for _message in range(3)] == [b"WATCHDOG=1"] * 3
            program.process.send_signal(signal.SIGSTOP)
            systemd.settimeout(3)
            with pytest.raises(TimeoutError):
                while True:
                    systemd.recv(100)


@pytest.mark.slow
def test_the_rules_follow_the_cluster_if_the_disk_is_full(agent: Agent, api: ClusterApi) -> None:
    files = agent.files()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m,mode=700", "tmpfs", agent.folder], check=True)
    try:
        for name, content in files.items():
            (agent.folder / name).parent.mkdir(parents=True, exist_ok=True)
            (agent.folder / name).write_bytes(content)
        with pytest.raises(OSError, match="No space left"), open(agent.folder / "filler", "wb", buffering=0) as filler:
            while True:
                filler.write(bytes(4096))
        with follower(agent) as program:
            api.put(endpoint_slice("10.244.9.9", name="s3-a", service_name="s3"))
            program.wait_until_current(api)
    finally:
        subprocess.run(["umount", agent.folder], check=True)
