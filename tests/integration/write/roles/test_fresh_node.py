# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A node without the commands of netfilter, and without package lists."""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel import process
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.ipset import Ipset
from ansible_collections.metal.nodenet.plugins.module_utils.netfilter.kernel.without_commands import sets_in_kernel
from ansible_collections.metal.nodenet.plugins.modules import calico_masq
from support.drivers.role import DrivenFleet
from support.harness.node import Node
from support.samples.builders import endpoint_slice, service

SERVICES = {"services": [service()], "endpoint_slices": [endpoint_slice("10.244.1.5")]}
POOLS = [{"cidr": "10.244.0.0/16", "masquerade": True}, {"cidr": "fd00:10::/48", "masquerade": True}]
MASQ = {"module": calico_masq, "pools": POOLS}
IPTABLES = [f"{base}{end}" for base in ("iptables", "ip6tables") for end in ("", "-save", "-restore")]
FIREWALL = """table ip filter { chain FORWARD { type filter hook forward priority 0;
    ip saddr { 192.0.2.1, 192.0.2.9 } drop; }; }
table inet filter { chain input { type filter hook input priority 0; }; }
"""


def run_with(node: Node, folder: Path, commands: list[str], **arguments: Any) -> dict[str, Any]:
    """Run a module on a node that has only these commands."""
    for name in commands:
        if not (folder / name).exists():
            (folder / name).symlink_to(shutil.which(name.replace("tables", "tables-nft"), path="/usr/sbin") or "")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(process, "_SBIN", str(folder))
        return node.module(environment={"PATH": str(folder)}, **arguments)


def missing_packages(result: dict[str, Any]) -> list[str]:
    return [text.split()[5].rstrip(".") for text in result["warnings"] if "lacks the package" in text]


@pytest.mark.slow
@pytest.mark.seeded(cases=1)
@pytest.mark.parametrize("remember", [False, True])
@pytest.mark.parametrize(("arguments", "commands", "packages"), [
    (MASQ, IPTABLES, ["ipset"]), (MASQ, [], ["iptables", "ipset"]), (SERVICES, [], ["iptables"]),
    ({**SERVICES, "mode": "nftables"}, [], ["nftables"]), ({**MASQ, "dataplane": "nftables"}, [], ["nftables"])])
def test_check_mode_shows_what_it_will_show_with_the_commands(
        nft_node: Node, tmp_path: Path, arguments: dict[str, Any], commands: list[str], packages: list[str],
        remember: bool) -> None:
    arguments = {**arguments, "remember": remember, "state_dir": str(tmp_path / "state")}
    result = run_with(nft_node, tmp_path, commands, check=True, **arguments)
    assert not result.get("failed"), result["msg"]
    complete = nft_node.module(check=True, **arguments)
    assert result["diff"]
    for key in ("diff", "plan_sha256", "traffic"):
        assert result[key] == complete[key]
    assert (missing_packages(result), missing_packages(complete)) == (packages, [])
    assert "install the" in run_with(nft_node, tmp_path, commands, **arguments)["msg"]
    assert nft_node.exec("nft", "list", "ruleset") == ""


def test_a_firewall_of_nft_does_not_prevent_the_plan(nft_node: Node, tmp_path: Path) -> None:
    nft_node.exec("nft", "-f", "-", text=FIREWALL)
    result = run_with(nft_node, tmp_path, ["nft"], check=True, **SERVICES)
    assert not result.get("failed"), result["msg"]
    assert nft_node.module(**SERVICES, expect_plan=result["plan_sha256"])["changed"]


def test_sets_that_exist_are_compared_without_ipset(nft_node: Node, tmp_path: Path) -> None:
    assert nft_node.module(**MASQ)["changed"]
    assert run_with(nft_node, tmp_path, IPTABLES, check=True, **MASQ)["diff"] == []
    fewer = {**MASQ, "pools": [{"cidr": "10.245.0.0/16", "masquerade": True}, POOLS[1]]}
    result = run_with(nft_node, tmp_path, IPTABLES, check=True, **fewer)
    assert "10.244.0.0/16" in str(result["diff"])
    assert result["diff"] == nft_node.module(check=True, **fewer)["diff"]
    assert "losses" in str(run_with(nft_node, tmp_path, IPTABLES, check=True, refuse=["losses"], **fewer)["msg"])


@pytest.mark.slow
def test_the_kernel_tells_the_same_about_sets_as_ipset(nft_node: Node) -> None:
    lines = ["create large hash:ip maxelem 70000", "create six hash:net family inet6", "create ports hash:ip,port",
             "create empty hash:net", "create except hash:net", "add except 10.0.0.0/8 nomatch",
             "add six fd00::/64", "add six fd01::1", "add ports 10.0.0.1,80",
             *(f"add large 10.1.{number // 256}.{number % 256}" for number in range(20000))]
    nft_node.exec("ipset", "restore", text="\n".join(lines) + "\n")
    nft_node.iptables("-A", "INPUT", "-m", "set", "--match-set", "large", "src")

    def compare() -> None:
        sets, names = sets_in_kernel(), ["large", "six", "empty"]
        assert {name: sets[name] for name in names} == Ipset().read(names)
        assert sets["except"] == Ipset().read_all()["except"]
        assert "hash:ip,port" in sets["ports"].unreadable
        assert (list(sets_in_kernel("six")), sets_in_kernel("other")) == (["six"], {})

    nft_node.run_inside(compare)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "unread"), [({}, "chain KUBE-"), ({"backend": "legacy"}, "of the backend legacy"),
                                                 ({"mode": "nftables"}, "table ip kube-proxy")])
def test_rules_that_cannot_be_read_are_named(nft_node: Node, tmp_path: Path, options: dict[str, str],
                                             unread: str) -> None:
    assert nft_node.module(**{**SERVICES, **options})["changed"]
    result = run_with(nft_node, tmp_path, [], check=True, **SERVICES, **options)
    assert result["failed"]
    assert unread in result["msg"]
    assert "cannot be read" in result["msg"]


# ---- whole plays ----

#: A module that is called like a package manager, and makes the commands appear.
INSTALLER = """import os
from ansible.module_utils.basic import AnsibleModule
module = AnsibleModule({{"name": {{"type": "list", "elements": "str"}}, "state": {{}}}}, supports_check_mode=True)
if not module.check_mode:
    assert os.environ["NEEDRESTART_SUSPEND"], "needrestart would restart other services"
    os.remove("{marker}")
module.exit_json(changed=True)
"""
PYTHON = """#!/bin/sh
exec unshare --mount sh -ec '[ ! -e {marker} ] || for name in xtables-nft-multi xtables-legacy-multi ipset nft
do mount --bind /dev/null /usr/sbin/$name; done; exec {python} "$@"' sh "$@"
"""


def write_program(path: Path, text: str) -> str:
    path.write_text(text)
    path.chmod(0o755)
    return str(path)


@pytest.fixture
def fleet(nft_node: Node, tmp_path: Path) -> DrivenFleet:
    """One node that has neither iptables, ipset nor nft until a real run installs packages."""
    marker = tmp_path / "fresh"
    marker.touch()
    (tmp_path / "library").mkdir()
    (tmp_path / "library" / "installer.py").write_text(INSTALLER.format(marker=marker))
    python = write_program(tmp_path / "python", PYTHON.format(marker=marker, python=sys.executable))
    return DrivenFleet(tmp_path, {"node-1": nft_node}, ansible_python_interpreter=python,
                       ansible_package_use="ansible.legacy.installer", prerequisites_br_netfilter=False,
                       prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"), persistence_units="never",
                       kube_nat_services=SERVICES["services"], kube_nat_endpoint_slices=SERVICES["endpoint_slices"],
                       node_calico_nat=True, calico_nat_masq_pools=POOLS, calico_nat_floating_ip=False,
                       calico_nat_host_ips=False, calico_nat_service_loop_block=False)


@pytest.mark.slow
def test_the_role_reviews_a_fresh_node_and_refuses_losses_in_its_first_run(fleet: DrivenFleet) -> None:
    review = fleet.role("node", "--check", "--diff").ok().flat
    for text in ("would install ipset, iptables", "KUBE-SERVICES", "cali40masq-ipam-pools"):
        assert text in review
    fleet.role("node", node_refuse=["losses"]).ok()
    assert "10.244.0.0/16" in fleet.nodes["node-1"].exec("ipset", "save")


@pytest.mark.slow
def test_the_plan_of_a_fresh_node_holds_when_it_has_the_commands(fleet: DrivenFleet) -> None:
    assert "lacks the package ipset" in fleet.playbook("plan").ok().flat
    (fleet.folder / "fresh").unlink()
    fleet.playbook("apply", nodenet_plan=str(next(fleet.folder.rglob("plan.json")))).ok()
    assert "10.244.0.0/16" in fleet.nodes["node-1"].exec("ipset", "save")


@pytest.mark.slow
def test_package_lists_are_updated_once_and_not_in_check_mode(nft_node: Node, tmp_path: Path) -> None:
    """The real apt has its own directories, and a dpkg that only records its arguments."""
    if subprocess.run(["/usr/bin/python3", "-c", "import apt"], check=False).returncode:
        pytest.skip("python3-apt is not installed")
    for name in ("repository", "etc/apt.conf.d", "state/lists/partial", "cache/archives/partial", "log", "deb/DEBIAN"):
        (tmp_path / "apt" / name).mkdir(parents=True)
    apt = tmp_path / "apt"
    control = "Package: nodenet-test\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: none\n"
    (apt / "deb/DEBIAN/control").write_text(control)
    subprocess.run(["dpkg-deb", "--build", apt / "deb", apt / "repository/test.deb"], check=True)
    package = (apt / "repository/test.deb").read_bytes()
    (apt / "repository/Packages").write_text(f"{control}Filename: ./test.deb\nSize: {len(package)}\n"
                                             f"SHA256: {hashlib.sha256(package).hexdigest()}\n")
    (apt / "etc/sources.list").write_text(f"deb [trusted=yes] file:{apt}/repository ./\n")
    (apt / "state/status").touch()
    settings = {"Dir::Etc": apt / "etc", "Dir::State": apt / "state", "Dir::State::status": apt / "state/status",
                "Dir::Cache": apt / "cache", "Dir::Log": apt / "log", "APT::Sandbox::User": "root",
                "APT::Update::Pre-Invoke::": f"echo >> {apt}/updates",
                "DPkg::Post-Invoke::": f"echo $NEEDRESTART_SUSPEND $NEEDRESTART_MODE > {apt}/hook",
                "Dir::Bin::dpkg": write_program(apt / "dpkg", f'#!/bin/sh\necho "$@" >> {apt}/calls\n')}
    (apt / "config").write_text("".join(f'{name} "{value}";\n' for name, value in settings.items()))
    python = write_program(apt / "python", f'#!/bin/sh\nAPT_CONFIG={apt}/config exec /usr/bin/python3 "$@"\n')
    fleet = DrivenFleet(tmp_path, {"node-1": nft_node}, ansible_python_interpreter=python,
                        prerequisites_br_netfilter=False, prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"),
                        prerequisites_packages=["nodenet-test"])

    assert "A real run updates the package lists" in fleet.role("prerequisites", "--check").ok().flat
    assert not (apt / "updates").exists()
    assert "installed nodenet-test" in fleet.role("prerequisites").ok().flat
    assert "test.deb" in (apt / "calls").read_text()
    assert (apt / "hook").read_text() == "1 l\n"
    assert (apt / "updates").read_text() == "\n"
    fleet.role("prerequisites", prerequisites_packages=["misspelt"]).failed(
        "misspelt cannot be installed, also with apt-get update: No package matching")
    assert (apt / "updates").read_text() == "\n\n"
