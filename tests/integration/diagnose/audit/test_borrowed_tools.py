# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What only reads a node uses the commands of kube-proxy, k3s and Felix, if the node's are missing or too old."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import process as processes
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import tool_sources
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
from ansible_collections.metal.nodenet.plugins.modules import calico_masq, packet_trace
from support.fakes.images import SLEEP, command_name, container, distroless, install_iptables
from support.fakes.native_rules import TAILSCALE, VPN
from support.fakes.programs import process, running
from support.harness.waiting import wait_until
from support.samples.builders import endpoint_slice, service

CLUSTER = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
POOLS = {"pools": [{"cidr": "10.244.0.0/16", "masquerade": True}], "families": ["ipv4"]}
PACKET = {"source": "10.244.1.9", "destination": "10.96.0.10", "destination_port": 80}
FELIX_TABLE = Path(__file__).parents[3] / "conformance/felix/nftables/n01-vxlan/3.32.1.nft"
ALL_TOOLS = {"PATH": "/usr/sbin:/usr/bin"}
NO_IPTABLES = "no iptables-save on this node: install the iptables package"
#: An old tool that prints all rules of the real one, but not their comments.
OLD = """echo "$0 $1" >> {log}
[ "$1" = --version ] && echo "iptables-save v{version} (nf_tables)" && exit
{real} | /usr/bin/sed 's/ -m comment --comment "[^"]*"//'"""
#: Reads the node with nothing but Python, as a pod does.
IN_POD = """
import json
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.programs import node_path
from ansible_collections.metal.nodenet.plugins.module_utils.node_state.from_kernel import KernelState
node = KernelState(read_only=True)
print(json.dumps([{name: dump.text for name, dump in node.dumps("ipv4").items()}, node.table_text("inet", "other"),
                  list(node.all_sets()), node.notes, node_path("/usr/sbin/nft")]))
"""


def script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def install_old_iptables(folder, version, log):
    for name in ("iptables", "ip6tables"):
        script(folder / f"{name}-save", OLD.format(log=log, version=version, real=f"/usr/sbin/{name}-nft-save"))
        (folder / f"{name}-restore").symlink_to(f"/usr/sbin/{name}-nft-restore")


@pytest.fixture
def own(tmp_path, monkeypatch):
    """The directory with all commands of the node. It is empty."""
    folder = tmp_path / "own"
    folder.mkdir()
    monkeypatch.setattr(processes, "_SBIN", str(folder))
    return folder


@pytest.fixture
def no_standard_folders(monkeypatch):
    """Hide the commands of this machine from stand-ins that have its files."""
    monkeypatch.setattr(tool_sources, "_STANDARD", ())


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    return distroless(tmp_path_factory.mktemp("image"), "nft", "ipset", iptables="nft")


def compare(node, own, **options):
    return node.module(check=True, environment={"PATH": str(own)}, **(options or CLUSTER))


def notes_if_equal(result):
    assert not result.get("failed"), result["msg"]
    assert (result["changed"], result["diff"]) == (False, [])
    assert not result.get("not_compared")
    return result["notes"]


@contextmanager
def stand_in(node, program, environment, through=()):
    """Run a process with the files of this machine and only this environment."""
    program.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(SLEEP, program)
    variables = [f"{name}={value}" for name, value in environment.items()]
    with process(node, [*through, "env", "-i", *variables, str(program), "600"]) as started:
        wait_until(lambda: command_name(started.pid) == program.name, "it runs")
        yield


@pytest.mark.slow
@pytest.mark.both_backends
def test_a_node_without_commands_is_read_through_a_distroless_container(proxy_node, own, image):
    options = {**CLUSTER, **proxy_node.options}
    proxy_node.module(**options, environment=ALL_TOOLS)
    assert "on this node: install the" in compare(proxy_node, own, **options)["msg"]
    with container(proxy_node, "kube-proxy", image):
        notes = notes_if_equal(compare(proxy_node, own, **options))
        assert notes[-1].endswith("in the container of kube-proxy, because this node has none")
        assert compare(proxy_node, own, **{**options, "services": [service("other")]})["changed"]
        trace = proxy_node.run_module(packet_trace, PACKET, environment={"PATH": str(own)})
        assert "10.244.1.5" in json.dumps(trace), trace


@pytest.mark.slow
@pytest.mark.parametrize("dataplane", ["iptables", "nftables"])
def test_the_commands_of_felix_are_used(nft_node, own, image, dataplane):
    options = {"module": calico_masq, "dataplane": dataplane, **POOLS}
    assert nft_node.module(**options, environment=ALL_TOOLS)["changed"]
    with container(nft_node, "calico-node", image):
        notes = notes_if_equal(compare(nft_node, own, **options))
    assert any(f"with the {'nft' if dataplane == 'nftables' else 'ipset'} in the container of calico-node" in note
               for note in notes)


@pytest.mark.slow
@pytest.mark.usefixtures("no_standard_folders")
@pytest.mark.parametrize("place", ["PATH", "bundle"])
@pytest.mark.both_backends
def test_k3s_lends_its_iptables_only_for_reading(kube_node, own, tmp_path, place):
    kube_node.module(**CLUSTER, backend=kube_node.backend, environment=ALL_TOOLS)
    before, aux = kube_node.saves(), tmp_path / "data/bin/aux"
    install_iptables(aux, kube_node.backend, [kube_node.backend])
    folder, environment = (tmp_path, {"PATH": f"{own}:{aux}"}) if place == "PATH" else (aux.parent, {})
    with stand_in(kube_node, folder / "k3s-agent", environment):
        assert notes_if_equal(compare(kube_node, own))[0].endswith("of k3s-agent, because this node has none")
        refused = kube_node.module(services=[service("other")], endpoint_slices=[], takeover=True,
                                   environment={"PATH": str(own)})
    assert NO_IPTABLES in refused["msg"]
    assert kube_node.saves() == before


@pytest.mark.slow
@pytest.mark.usefixtures("no_standard_folders")
def test_the_script_that_chooses_the_backend_of_k3s_is_not_run(nft_node, own, tmp_path):
    nft_node.module(**CLUSTER, environment=ALL_TOOLS)
    aux = tmp_path / "bin/aux"
    install_iptables(aux, "")
    script(aux / "iptables-detect.sh", f"echo > {tmp_path}/ran")
    (aux / "iptables-save").symlink_to("iptables-detect.sh")
    with stand_in(nft_node, aux.parent / "k3s-server", {}):
        assert notes_if_equal(compare(nft_node, own))
    assert not (tmp_path / "ran").exists()


@pytest.mark.usefixtures("no_standard_folders")
def test_a_command_of_a_snap_gets_its_libraries_and_no_other_variable(nft_node, own, tmp_path):
    snap, shared = tmp_path / "snap", tmp_path / "shared"
    script(snap / "ipset", f'echo "$LD_LIBRARY_PATH,$LD_PRELOAD,$SECRET" > {tmp_path}/seen')
    shared.mkdir()
    shared.chmod(0o1777)
    with stand_in(nft_node, snap / "kubelite", {"PATH": snap, "LD_LIBRARY_PATH": f":{shared}:{snap}", "SECRET": "1"}):
        nft_node.run_inside(lambda: os.environ.update(PATH=str(own), SECRET="2") or KernelState(10, True).all_sets())
    assert (tmp_path / "seen").read_text() == f"{snap},,\n"


@pytest.mark.slow
def test_an_image_without_names_of_protocols_lists_the_same(nft_node, own, image):
    def read():
        os.environ["PATH"] = str(own)
        assert {name: KernelState(read_only=True).table_text("ip", name) for name in expected} == expected

    ports = [{"name": name.lower(), "protocol": name, "port": port, "nodePort": 30000 + port}
             for name, port in (("TCP", 6), ("UDP", 17), ("SCTP", 132))]
    balanced = service("other", clusterIP="10.96.0.6", lb=["203.0.113.17"], ports=ports,
                       loadBalancerSourceRanges=["198.51.100.0/24"])
    assert nft_node.module(**{**CLUSTER, "services": [service(), balanced]}, mode="nftables",
                           environment=ALL_TOOLS)["changed"]
    nft_node.exec("nft", "-f", str(FELIX_TABLE))
    nft_node.exec("nft", 'table ip other { set ports { type inet_service; elements = { 6, 17 }; }; '
                         'chain in { meta l4proto != { tcp, udp } tcp dport 6 comment "meta l4proto 6"; }; }')
    expected = {name: nft_node.exec("nft", "list", "table", "ip", name) for name in ("kube-proxy", "calico", "other")}
    with container(nft_node, "kube-proxy", image):
        nft_node.run_inside(read)


def test_nothing_is_concluded_from_what_no_command_can_read(nft_node, own):
    install_iptables(own, "nft")
    nft_node.module(**CLUSTER, environment=ALL_TOOLS)
    nft_node.exec("ipset", "create", "blocked", "hash:net")
    nft_node.iptables("-t", "raw", "-I", "PREROUTING", "-m", "set", "--match-set", "blocked", "src", "-j", "DROP")
    nft_node.exec("nft", "table inet other { chain in { type filter hook prerouting priority 0; }; }")
    table, sets = nft_node.run_module(packet_trace, PACKET, environment={"PATH": str(own)})["notes"]
    assert "inet other is not evaluated: no nft on this node" in table
    assert "ipsets are unknown" in sets


@pytest.mark.slow
def test_an_older_iptables_is_not_used(nft_node, own, image, tmp_path):
    nft_node.module(**CLUSTER, environment=ALL_TOOLS)
    install_old_iptables(own, "1.8.4", tmp_path / "log")
    assert compare(nft_node, own)["changed"]
    with container(nft_node, "kube-proxy", image):
        assert notes_if_equal(compare(nft_node, own))[0].endswith("because this node has 1.8.4")
        # A prediction uses the tools that will write.
        assert compare(nft_node, own, **CLUSTER, takeover=True)["changed"]


@pytest.mark.slow
@pytest.mark.parametrize("old_nft", [
    '[ "$1" = --version ] && echo "nftables v1.0.2" || kill -SEGV $$',
    '[ "$1" = --version ] && echo "nftables v0.9.3" || echo "table ip kube-proxy {\n}"',
    'echo "libnftables.so.1: No such file or directory" >&2; exit 127'], ids=["crashes", "omits rules", "broken"])
def test_an_nft_that_cannot_read_the_table_is_not_used(nft_node, own, image, old_nft):
    options = {**CLUSTER, "mode": "nftables"}
    nft_node.module(**options, environment=ALL_TOOLS)
    script(own / "nft", f"ulimit -c 0; {old_nft}")
    with container(nft_node, "kube-proxy", image):
        notes = notes_if_equal(compare(nft_node, own, **options))
    assert any(note.endswith("of kube-proxy, because this node has one that cannot read them") for note in notes)


@pytest.mark.slow
def test_a_backend_that_the_node_lacks_is_borrowed_or_named(nft_node, own, image):
    install_iptables(own, "nft", ["nft"])
    nft_node.module(**CLUSTER, environment=ALL_TOOLS)
    nft_node.exec("iptables-legacy", "-w", "30", "-A", "FORWARD", "-j", "DROP")
    assert "backend legacy were not checked" in notes_if_equal(compare(nft_node, own))[0]
    with container(nft_node, "calico-node", image):
        assert "in the container of calico-node" in notes_if_equal(compare(nft_node, own))[0]


@pytest.mark.slow
@pytest.mark.usefixtures("no_standard_folders")
def test_a_node_with_its_own_commands_pays_one_call(nft_node, own, tmp_path):
    log = tmp_path / "log"
    install_old_iptables(own, "1.8.99", log)
    compare(nft_node, own)
    alone = log.read_text().splitlines()
    log.write_text("")
    install_old_iptables(tmp_path / "other", "1.8.99", log)
    path = {"PATH": f"{tmp_path}/other:/usr/bin"}
    with running("kube-proxy", nft_node, tmp_path, path), running("calico-node", nft_node, tmp_path, path):
        assert compare(nft_node, own)["notes"] == []
    assert len(log.read_text().splitlines()) == len(alone) + 1


@pytest.mark.slow
def test_a_pod_uses_the_commands_of_a_node_without_a_shell(nft_node, image):
    nft_node.exec("iptables-legacy", "-w", "30", "-N", "IN-LEGACY")
    nft_node.exec("iptables-nft", "-N", "IN-NFT")
    nft_node.exec("nft", "table inet other { chain native { }; }")
    nft_node.exec("ipset", "create", "some", "hash:ip")
    with container(nft_node, "init", image) as pid:
        output = subprocess.check_output(
            ["nsenter", f"--target={pid}", "--net", "--pid", "unshare", "--mount", "--mount-proc", "sh", "-c",
             'mount -t tmpfs empty /usr/sbin && PATH=/nonexistent exec "$@"', "sh", sys.executable, "-c", IN_POD],
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})
    dumps, table, sets, notes, path = json.loads(output)
    assert (":IN-LEGACY" in dumps["legacy"], ":IN-NFT" in dumps["nft"], "chain native" in table) == (True, True, True)
    assert (sets, notes, path) == (["some"], [], "/proc/1/root/opt/nft")


def test_the_commands_of_an_ordinary_pod_are_not_run(nft_node, own, image):
    nft_node.iptables("-t", "nat", "-N", "KUBE-SERVICES")
    with container(nft_node, "kube-proxy", image, ["setpriv", "--bounding-set=-sys_admin"]):
        assert NO_IPTABLES in compare(nft_node, own)["msg"]


@pytest.mark.usefixtures("no_standard_folders")
class TestGuard:
    """The command only records that it was run."""

    @pytest.fixture(autouse=True)
    def prepare(self, nft_node, own, tmp_path):
        self.node, self.own, self.program = nft_node, own, tmp_path / "k3s-agent"
        self.folder, self.mark = tmp_path / "opt/bin", tmp_path / "ran"
        # A node without such a chain needs no command.
        nft_node.iptables("-t", "nat", "-N", "KUBE-SERVICES")
        script(self.folder / "iptables-save", f"echo > {self.mark}; exit 1")

    def is_run(self):
        assert NO_IPTABLES in compare(self.node, self.own)["msg"]
        return self.mark.exists()

    @pytest.mark.parametrize(("through", "is_run"), [
        ([], True), (["setpriv", "--ruid=65534"], False), (["setpriv", "--bounding-set=-sys_ptrace"], False),
        (["unshare", "--user", "--map-root-user"], False), (["unshare", "--net"], False)])
    def test_the_process_must_have_all_our_privileges(self, through, is_run):
        with stand_in(self.node, self.program, {"PATH": self.folder}, through):
            assert self.is_run() == is_run

    def test_a_process_that_has_become_root_as_sudo_does_is_not_trusted(self):
        self.program.symlink_to(Path(sys.executable).resolve())
        code = "import os, time; os.setresuid(0, 0, 0); print(flush=True); time.sleep(600)"
        with process(self.node, ["env", f"PATH={self.folder}", shutil.which("setpriv"), "--ruid=65534",
                                 str(self.program), "-c", code], stdout=subprocess.PIPE) as started:
            with started.stdout as output:
                assert output.readline()
            assert not self.is_run()

    @pytest.mark.parametrize(("path", "owner", "mode"), [
        ("iptables-save", (65534, 0), 0o755), ("iptables-save", (0, 0), 0o757), (".", (65534, 0), 0o755),
        (".", (0, 0), 0o1777), ("..", (0, 0), 0o777), ("..", (0, 65534), 0o775)])
    def test_only_root_may_be_able_to_change_the_command(self, path, owner, mode):
        os.chown(self.folder / path, *owner)
        (self.folder / path).chmod(mode)
        with stand_in(self.node, self.program, {"PATH": self.folder}):
            assert not self.is_run()

    def test_the_target_of_a_link_counts(self, tmp_path):
        (tmp_path / "links").mkdir()
        (tmp_path / "links/iptables-save").symlink_to(self.folder / "iptables-save")
        (tmp_path / "loop").symlink_to("loop")
        with stand_in(self.node, self.program, {"PATH": f"{tmp_path}/loop:{tmp_path}/links"}):
            os.chown(self.folder, 65534, 0)
            assert not self.is_run()
            os.chown(self.folder, 0, 0)
            assert self.is_run()


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("rules", [VPN, TAILSCALE], ids=["hidden table", "iptables-save fails"])
def test_native_rules_are_read_with_the_commands_in_a_container(nft_node, own, image, rules):
    nft_node.module(**CLUSTER, environment=ALL_TOOLS)
    nft_node.exec("nft", "-f", "-",
                  text=f"{rules}insert rule ip nat PREROUTING ip daddr 10.96.0.10 ct state new drop\n")
    with container(nft_node, "kube-proxy", image):
        notes_if_equal(compare(nft_node, own))
        trace = nft_node.run_module(packet_trace, PACKET, environment={"PATH": str(own)})
    assert "ip daddr 10.96.0.10 ct state new drop" in json.dumps(trace), trace
