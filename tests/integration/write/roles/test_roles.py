# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The roles, applied to a network namespace."""

from __future__ import annotations

import ast
import json
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible.template import Templar
from ansible_collections.metal.nodenet.plugins.module_utils.system.localnet_options import ALONE
from ansible_collections.metal.nodenet.plugins.modules import kube_nat_chains
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.role_arguments import prepare_arguments
from ansible_collections.metal.nodenet.plugins.plugin_utils.common.variables.settings import (
    NODE_VARIABLES,
    Variables,
    role_options,
    role_variables,
)
from support.drivers import prepare_node
from support.drivers.role import DrivenFleet
from support.fakes.shims import Shims
from support.harness.fleet import TOP
from support.harness.node import Node
from support.samples.builders import endpoint_slice, service

FORWARD = "net.ipv4.ip_forward"
LOCALNET = "net.ipv4.conf.all.route_localnet"
DISABLED = dict.fromkeys(["prerequisites_install", "prerequisites_br_netfilter", "prerequisites_ip_forward",
                          "prerequisites_ipv6_forwarding", "prerequisites_bridge_nf_call"], False)


@pytest.fixture
def fleet(nft_node: Node, tmp_path: Path) -> Iterator[DrivenFleet]:
    """One node. The role prerequisites writes its files to a temporary directory, because namespaces share /etc."""
    yield DrivenFleet(tmp_path, {"node-1": nft_node}, prerequisites_sysctl_file=str(tmp_path / "sysctl.conf"),
                      prerequisites_modules_file=str(tmp_path / "modules.conf"))


def sysctl(one: Node, name: str) -> str:
    return one.exec("sysctl", "-n", name).strip()


# ---- prerequisites ----

@pytest.mark.slow
def test_prerequisites_set_and_keep_the_sysctls(fleet: DrivenFleet) -> None:
    one = fleet.nodes["node-1"]
    for name in (FORWARD, LOCALNET):
        one.exec("sysctl", "-q", "-w", f"{name}=0")
    variables = {"prerequisites_install": False, "prerequisites_br_netfilter": False}
    predicted = fleet.role("prerequisites", "--check", **variables).ok()
    assert predicted.changed()
    assert (sysctl(one, FORWARD), (fleet.folder / "sysctl.conf").exists()) == ("0", False)
    applied = fleet.role("prerequisites", **variables).ok()
    assert applied.count("changed") == predicted.count("changed")
    assert (sysctl(one, FORWARD), sysctl(one, LOCALNET)) == ("1", "0")
    kept = (fleet.folder / "sysctl.conf").read_text()
    assert f"{FORWARD}=1" in kept
    assert not fleet.role("prerequisites", **variables).ok().changed()
    # This sysctl exists only if br_netfilter is loaded.
    if one.status("sysctl", "-n", "net.bridge.bridge-nf-call-iptables"):
        assert "net.bridge.bridge-nf-call-iptables does not exist and is not set" in applied.flat
        assert "bridge" not in kept


def prepares(one: Node, folder: Path, **own: Any) -> bool:
    """Run the module of the role prerequisites with these variables, and return whether it has changed the node."""
    values = {**yaml.safe_load((TOP / "roles/prerequisites/defaults/main.yml").read_text()), **DISABLED, **own,
              "node_state_dir": str(folder / "state"), "prerequisites_sysctl_file": str(folder / "sysctl.conf"),
              "prerequisites_modules_file": str(folder / "modules.conf")}
    arguments = prepare_arguments(Variables(values, Templar(None, variables=values)), ALONE)
    result = one.run_module(prepare_node, arguments, False)
    assert not result.get("failed"), result["msg"]
    return bool(result["changed"])


def test_prerequisites_set_route_localnet_only_if_node_ports_need_it(nft_node: Node, tmp_path: Path) -> None:
    nft_node.exec("sysctl", "-q", "-w", f"{LOCALNET}=0")
    nft_node.module(services=[service()], endpoint_slices=[], localhost_nodeports=True)
    assert not prepares(nft_node, tmp_path, prerequisites_nodeport_addresses=["192.0.2.0/24"])
    assert sysctl(nft_node, LOCALNET) == "0"
    assert prepares(nft_node, tmp_path, prerequisites_nodeport_addresses=["192.0.2.0/24"],
                    prerequisites_route_localnet="always")
    assert sysctl(nft_node, LOCALNET) == "1"


def test_prerequisites_can_be_disabled(nft_node: Node, tmp_path: Path) -> None:
    assert not prepares(nft_node, tmp_path, prerequisites_route_localnet="never")
    assert not (tmp_path / "sysctl.conf").exists()


def in_mounts(folder: Path, *commands: str) -> dict[str, str]:
    """Return the variable that runs all modules in their own mount namespace, after these commands."""
    python = folder / "python"
    python.write_text("#!/bin/sh\nexec unshare --mount sh -ec '" + "\n".join(commands)
                      + f"""\nexec {sys.executable} "$@"' sh "$@"\n""")
    python.chmod(0o755)
    return {"ansible_python_interpreter": str(python)}


@pytest.mark.slow
def test_prerequisites_accept_read_only_sysctls_with_the_right_values(fleet: DrivenFleet) -> None:
    one = fleet.nodes["node-1"]
    one.exec("sysctl", "-q", "-w", f"{FORWARD}=1", f"{LOCALNET}=0")
    variables = {**DISABLED, **in_mounts(fleet.folder, "mount --bind /proc/sys /proc/sys",
                                         "mount -o remount,bind,ro /proc/sys"), "prerequisites_ip_forward": True}
    fleet.role("prerequisites", **variables, prerequisites_route_localnet="never").ok()
    assert f"{FORWARD}=1" in (fleet.folder / "sysctl.conf").read_text()
    one.module(services=[service()], endpoint_slices=[], localhost_nodeports=True)
    fleet.role("prerequisites", **variables).failed(
        f"prerequisites: {LOCALNET} is 0 and cannot be set to 1", "use the engine's option --sysctl",
        "or change prerequisites_route_localnet if")
    assert sysctl(one, LOCALNET) == "0"


#: A module that is called like a package manager.
PACKAGES = """from ansible.module_utils.basic import AnsibleModule
module = AnsibleModule({"name": {"type": "list", "elements": "str"}, "state": {}})
module.exit_json(changed=True)
"""
EXTRA_MODULES = f"kernel-modules-extra-{os.uname().release}"


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("name", "version", "has_iptables", "result"), [
    ("Rocky", "10.1", True, f"installed ipset, {EXTRA_MODULES}."),
    ("Rocky", "10.1", False, f"installed {EXTRA_MODULES}."),
    ("Debian", "13", True, "does not know which packages of Debian (family Debian) contain xt_comment.ko"),
    ("Debian", "13", False, "changed=0 unreachable=0 failed=0"),
])
def test_prerequisites_install_only_missing_packages(fleet: DrivenFleet, name: str, version: str, has_iptables: bool,
                                                     result: str) -> None:
    """The node lacks ipset. Its kernel has modules, but not those of iptables."""
    folder = fleet.folder
    (folder / "os-release").write_text(f'NAME="{name}"\nID="{name.lower()}"\nVERSION_ID="{version}"\n')
    (folder / "lib" / "modules" / os.uname().release).mkdir(parents=True)
    (folder / "library").mkdir()
    (folder / "library" / "show_packages.py").write_text(PACKAGES)
    (folder / "bin").mkdir()
    (folder / "bin" / "modprobe").symlink_to("/bin/false")
    mounts = in_mounts(folder, f"mount -t overlay -o lowerdir={folder}/lib:/usr/lib overlay /usr/lib",
                       f"mount --bind {folder}/os-release /etc/os-release", "mount --bind /dev/null /usr/sbin/ipset",
                       "mount -t tmpfs tmpfs /sys/module", f"export PATH={folder}/bin:$PATH")
    done = fleet.role("prerequisites", **{**DISABLED, **mounts, "prerequisites_install": True},
                      prerequisites_iptables=has_iptables, prerequisites_nftables=not has_iptables,
                      prerequisites_route_localnet="never", ansible_package_use="ansible.legacy.show_packages")
    assert result in done.flat, done.text


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize("calico", [{
    "node_calico_nat": True, "calico_nat_dataplane": "nftables", "calico_nat_floating_ip_mappings": [],
    "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}],
    "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"]}, {}], ids=["with Calico", "alone"])
def test_nftables_mode_needs_nft_and_no_iptables(fleet: DrivenFleet, calico: dict[str, Any]) -> None:
    def without(*tools: str) -> dict[str, str]:
        return in_mounts(fleet.folder, *(f"mount --bind /dev/null /usr/sbin/{name}"
                                         for name in ("xtables-nft-multi", "xtables-legacy-multi", "ipset", *tools)))

    one = fleet.nodes["node-1"]
    variables = {"kube_nat_mode": "nftables", "kube_nat_services": [service()], "persistence_units": "never",
                 "node_prerequisites": False, **without(), **calico}
    fleet.playbook("apply", **variables).ok()
    assert "default/web" in one.exec("nft", "list", "ruleset")
    fleet.playbook("apply", **{**variables, "kube_nat_services": [service("api")]},
                   nodenet_probes=[{"name": "no", "command": ["false"], "retries": 0}]).failed("1 node: 1 rolled back")
    assert "default/web" in one.exec("nft", "list", "ruleset")
    assert "1 node: 1 changed" in fleet.playbook("remove", **{**variables, "kube_nat_mode": "auto"}).ok().stdout
    assert one.exec("nft", "list", "ruleset") == ""

    (fleet.folder / "library").mkdir()
    (fleet.folder / "library" / "show_packages.py").write_text(PACKAGES)
    done = fleet.role("prerequisites", **{**DISABLED, "prerequisites_install": True}, **without("nft"), **calico,
                      kube_nat_mode="nftables", ansible_package_use="ansible.legacy.show_packages")
    assert re.search(r"installed (kmod, )?nftables\.", done.ok().flat)


@pytest.mark.slow
def test_prerequisites_keep_a_file_of_the_user_and_warn_about_one_that_overrides_it(fleet: DrivenFleet) -> None:
    own, directory = fleet.folder / "mine.conf", fleet.folder / "sysctl.d"
    directory.mkdir()
    own.write_text("# mine\nvm.swappiness = 3\n")
    own.chmod(0o640)
    (directory / "90-nodenet.conf").symlink_to(own)
    (directory / "99-hardening.conf").write_text("net/ipv4/ip_forward = 0\n")
    done = fleet.role("prerequisites", "--diff", **{**DISABLED, "prerequisites_ip_forward": True},
                      **in_mounts(fleet.folder, f"mount --bind {directory} /etc/sysctl.d"),
                      prerequisites_route_localnet="never", prerequisites_sysctl_file="/etc/sysctl.d/90-nodenet.conf")
    assert f"[WARNING]: node-1: /etc/sysctl.d/99-hardening.conf overrides {FORWARD}=1 of" in done.ok().flat
    assert f"+{FORWARD}=1" in done.stdout
    assert (own.read_text(), own.stat().st_mode & 0o777) == (f"# mine\nvm.swappiness = 3\n{FORWARD}=1\n", 0o640)


@pytest.mark.slow
def test_route_localnet_is_not_set_if_the_rules_cannot_be_read(fleet: DrivenFleet) -> None:
    node = fleet.nodes["node-1"]
    node.exec("sysctl", "-qw", f"{LOCALNET}=0")
    node.module(services=[service()], endpoint_slices=[], localhost_nodeports=True)
    done = fleet.role("prerequisites", **DISABLED,
                      **in_mounts(fleet.folder, "mount --bind /dev/null /usr/sbin/xtables-nft-multi"))
    assert f"{LOCALNET} stays as it is, because the rules cannot be read" in done.ok().flat
    assert sysctl(node, LOCALNET) == "0"


@pytest.mark.slow
def test_the_role_node_names_an_invalid_variable_of_prerequisites(fleet: DrivenFleet) -> None:
    variable, value = "prerequisites_route_localnet", "sometimes"
    fleet.role("node", kube_nat_services=[service()], **{**DISABLED, variable: value}).failed(variable, value)
    assert not (fleet.folder / "sysctl.conf").exists()


@pytest.mark.slow
def test_prerequisites_are_removed(fleet: DrivenFleet) -> None:
    fleet.role("prerequisites", **{**DISABLED, "prerequisites_ip_forward": True}).ok()
    assert (fleet.folder / "sysctl.conf").exists()
    assert fleet.role("prerequisites", tasks_from="remove").ok().changed()
    assert not (fleet.folder / "sysctl.conf").exists()
    assert not fleet.role("prerequisites", tasks_from="remove").ok().changed()


# ---- node ----

#: A fake systemctl with the replies that the role persistence needs. It logs all other commands.
SYSTEMCTL = """case "$1" in
show) echo LoadState=loaded; echo ActiveState=active; echo UnitFileState=enabled ;;
is-enabled) echo enabled ;;
*) echo "$@" >>"$HERE/log" ;;
esac"""


@pytest.mark.slow
def test_node_removes_rules_before_units_even_if_persistence_is_disabled(
        fleet: DrivenFleet, monkeypatch: pytest.MonkeyPatch) -> None:
    shims = Shims(fleet.folder / "shims")
    shims.add("systemctl", SYSTEMCTL)
    monkeypatch.setenv("PATH", shims.environment["PATH"])
    units = fleet.folder / "units"
    units.mkdir()
    # The values are strings, as with -e name=value.
    cluster = {"kube_nat_services": [service()], "kube_nat_endpoint_slices": [endpoint_slice("10.244.1.5")],
               "node_name": "node-1", "node_calico_nat": "false", "node_prerequisites": "false",
               "persistence_units": "always", "persistence_unit_dir": str(units)}
    fleet.role("node", **cluster, node_persistence="true").ok()
    unit_files = sorted(path.name for path in units.iterdir())
    assert unit_files == ["nodenet-filter.service", "nodenet-heal.service", "nodenet-heal.timer",
                          "nodenet-restore.service"]

    # If the rules cannot be removed, healing continues.
    damaged = fleet.state_dir("node-1") / "guard/armed.json"
    damaged.parent.mkdir(exist_ok=True)
    damaged.write_text("{")
    (shims.folder / "log").unlink()
    fleet.role("node", **cluster, node_persistence="false", tasks_from="remove").failed("armed.json")
    assert "stop nodenet-heal.timer" not in shims.log("log")
    damaged.unlink()
    # The rules cannot be written once healing has stopped.
    shims.add("iptables-restore", 'grep -qs ^stop "$HERE/log" && exit 1; exec $REAL "$@"')
    fleet.role("node", **cluster, node_persistence="false", tasks_from="remove").failed("iptables-restore")
    assert sorted(path.name for path in units.iterdir()) == unit_files
    assert "KUBE-SVC-" in fleet.nodes["node-1"].save("ipv4")
    commands = [command for command in shims.log("log") if "nodenet-heal.timer" in command]
    assert commands[0] == "stop nodenet-heal.timer", shims.log("log")

    (shims.folder / "iptables-restore").unlink()
    fleet.role("node", **cluster, node_persistence="false", tasks_from="remove").ok()
    assert list(units.iterdir()) == []
    assert not fleet.state_dir("node-1").exists()
    assert "KUBE-" not in "".join(fleet.nodes["node-1"].saves().values())
    assert not fleet.role("node", **cluster, node_persistence="false", tasks_from="remove").ok().changed()


@pytest.mark.slow
def test_tags_select_the_steps_of_the_role_node(fleet: DrivenFleet) -> None:
    play = str(fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False, "roles": ["metal.nodenet.node"]}]))
    variables = {**DISABLED, "prerequisites_ip_forward": True, "persistence_units": "never",
                 "kube_nat_services": [service()], "nodenet_commit_confirm": False}

    def done() -> list[bool]:
        """A guard would install the agent, too."""
        return [(fleet.folder / "sysctl.conf").exists(), "KUBE-SERVICES" in fleet.nodes["node-1"].save("ipv4"),
                (fleet.state_dir("node-1") / "agent/nodenet.pyz").exists()]

    fleet.run(play, "--skip-tags=nodenet", **variables).ok()
    assert done() == [False, False, False]
    fleet.run(play, "--tags=prerequisites", **variables).ok()
    assert done() == [True, False, False]
    run = fleet.run(play, "--tags=persistence", **variables).ok()
    assert done() == [True, False, True]
    assert "node-1: no systemd units are installed" in run.flat
    fleet.run(play, "--tags=nodenet", **variables).ok()
    assert done() == [True, True, True]


@pytest.mark.slow
def test_prerequisites_and_persistence_each_call_an_unchanged_node_once(fleet: DrivenFleet) -> None:
    shell, log = fleet.folder / "sh", fleet.folder / "commands"
    shell.write_text(f'#!/bin/sh\necho call >>{log}\nexec /bin/sh "$@"\n')
    shell.chmod(0o755)
    play = str(fleet.write("site.yml", [{"hosts": "nodes", "gather_facts": False,
                                         "roles": ["metal.nodenet.prerequisites", "metal.nodenet.persistence"]}]))
    variables = {"prerequisites_br_netfilter": False, "persistence_units": "never", "ansible_pipelining": True}
    assert fleet.run(play, **variables).ok().changed()
    run = fleet.run(play, **variables, ansible_shell_executable=str(shell)).ok()
    assert (run.changed(), len(run.executions), log.exists()) == (False, 2, False)


@pytest.mark.slow
def test_state_absent_installs_neither_prerequisites_nor_units(fleet: DrivenFleet) -> None:
    variables = {"node_state": "absent", "prerequisites_install": False, "prerequisites_br_netfilter": False,
                 "persistence_units": "never"}
    assert not fleet.role("node", **variables).ok().changed()
    assert not (fleet.folder / "sysctl.conf").exists()
    assert not (fleet.state_dir("node-1") / "agent").exists()


# ---- kube_nat and calico_nat ----

#: Options that the action plugins and the role node set, not the user. A role always has all entries of a node.
INTERNAL = {"internal", "kube_proxy_mode", "exclusive"}
MODULES = {"kube_nat": ["kube_nat_chains"],
           "calico_nat": ["calico_masq", "floating_ip", "service_loop_block", "calico_host_ips"]}
#: Options without a variable of the same name: calico_nat_expect_plans has the plans of all modules, and all
#: modules share node_pod_networks.
WITHOUT_VARIABLE = {("calico_nat", "expect_plan"), ("calico_nat", "pod_networks")}
PAIRS = [(role, module) for role, modules in MODULES.items() for module in modules]


@pytest.mark.parametrize("module", [module for _role, module in PAIRS])
def test_a_role_sets_all_options_of_its_modules(module: str) -> None:
    assert role_variables(module).keys() == _documented(module).keys() - INTERNAL


@pytest.mark.slow
@pytest.mark.parametrize(("role", "module"), PAIRS)
def test_variables_have_the_types_defaults_and_choices_of_the_module_options(role: str, module: str) -> None:
    variables, of_node = _role_spec(role), _role_spec("node")
    prefix = f"{role}_{module.removeprefix('calico_')}_"
    for name, option in _documented(module).items():
        variable = variables.get(f"{prefix}{name}", variables.get(f"{role}_{name}"))
        if name in INTERNAL or (role, name) in WITHOUT_VARIABLE:
            continue
        assert variable is not None, name
        if name in NODE_VARIABLES and "default" not in variable:
            # node_remember follows node_persistence, which is off in these roles.
            default = False if name == "remember" else of_node[NODE_VARIABLES[name]].get("default")
            variable = {**variable, "default": None if default in ([], {}, "") else default}
        expected = {"default": option.get("default"), "choices": option.get("choices"),
                    "type": option.get("type", "str")}
        # Ansible would refuse null for a variable with an empty default, and for a list with choices.
        if expected["default"] in ([], {}):
            expected["default"] = None
        if expected["type"] == "list" and (choices := expected["choices"]):
            assert f"Each item is one of {', '.join(f'V({choice})' for choice in choices)}." in variable["description"]
            expected["choices"] = None
        assert {key: variable.get(key) for key in expected} == expected, name


def _role_spec(role: str) -> dict[str, Any]:
    document = yaml.safe_load((TOP / f"roles/{role}/meta/argument_specs.yml").read_text())
    return dict(document["argument_specs"]["main"]["options"])


def _documented(module: str) -> dict[str, Any]:
    """Return the options in the documentation of a module and its doc fragments."""
    options: dict[str, Any] = {}
    page = _constant(TOP / f"plugins/modules/{module}.py", "DOCUMENTATION")
    for fragment in page["extends_documentation_fragment"]:
        namespace, _dot, name = fragment.rpartition(".")
        if namespace == "metal.nodenet":
            options |= _constant(TOP / f"plugins/doc_fragments/{name}.py", "DOCUMENTATION")["options"]
    return options | page["options"]


def _constant(path: Path, name: str) -> dict[str, Any]:
    for part in ast.walk(ast.parse(path.read_text())):
        if isinstance(part, ast.Assign) and isinstance(part.targets[0], ast.Name) and part.targets[0].id == name:
            found: dict[str, Any] = yaml.safe_load(ast.literal_eval(part.value))
            return found
    raise AssertionError(f"{path} has no {name}")


@pytest.mark.slow
def test_kube_nat_and_calico_nat_apply_check_and_remove(fleet: DrivenFleet) -> None:
    one = fleet.nodes["node-1"]
    kube = {"kube_nat_services": [service()], "kube_nat_endpoint_slices": [endpoint_slice("10.244.1.5")],
            "kube_nat_node_name": "node-1"}
    calico = {"calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}],
              "calico_nat_floating_ip_mappings": [{"external": "198.51.100.10", "internal": "10.244.1.5"}],
              "calico_nat_service_loop_block_cidrs": ["10.96.0.0/12"]}
    for role, variables in (("kube_nat", kube), ("calico_nat", calico)):
        assert fleet.role(role, "--check", **variables).ok().changed()
        assert fleet.role(role, **variables).ok().changed()
        assert not fleet.role(role, **variables).ok().changed()
    text = one.save("ipv4")
    for part in ("KUBE-SVC-", "cali-nat-outgoing", "cali-fip-dnat", "cali-cidr-block"):
        assert part in text
    for role in ("kube_nat", "calico_nat"):
        assert fleet.role(role, **{f"{role}_state": "absent"}).ok().changed()
    left = "".join(one.saves().values())
    assert "KUBE-" not in left
    assert "cali-" not in left


@pytest.mark.slow
def test_calico_nat_runs_only_enabled_modules(fleet: DrivenFleet) -> None:
    off = {"calico_nat_floating_ip": False, "calico_nat_host_ips": False, "calico_nat_masq": False}
    fleet.role("calico_nat", **off, calico_nat_service_loop_block_cidrs=["10.96.0.0/12"],
               nodenet_accept="10.96.0.0/12").ok()
    text = fleet.nodes["node-1"].save("ipv4")
    assert "cali-cidr-block" in text
    assert "cali-nat-outgoing" not in text


def test_the_error_for_an_invalid_value_names_the_variable(nft_node: Node, tmp_path: Path) -> None:
    values = {"kube_nat_layout": "1.23", "kube_nat_services": [service()], "node_state_dir": str(tmp_path / "state")}
    options = role_options("kube_nat_chains", {}, Variables(values, Templar(None, variables=values)))
    result = nft_node.run_module(kube_nat_chains, json.loads(json.dumps(options.values)), False)
    assert result["failed"] and re.search(r"kube_nat_layout\b.*1\.23", options.name_variables(result["msg"]))


@pytest.mark.slow
def test_errors_and_warnings_of_the_node_name_the_variable(fleet: DrivenFleet, tmp_path: Path) -> None:
    (tmp_path / "c.json").write_text(json.dumps({"kind": "List", "items": [service(), endpoint_slice("10.0.0.1")]}))
    invalid = {"kube_nat_cluster": "c.json", "kube_nat_detect_local": {"mode": "cluster_cidr", "cidrs": ["x"]}}
    run = fleet.role("kube_nat", **invalid).failed("kube_nat_detect_local.cidrs: 'x' is not a CIDR")
    assert " detect_local" not in run.flat
    run = fleet.role("kube_nat", kube_nat_cluster="c.json").ok()
    assert f"[WARNING]: kube_nat_cluster: {'c.json'} contains no Node. To export all objects" in run.flat
    fleet.role("node", node_cluster=["c.json"], node_lock_timeout=0, **DISABLED).failed("node_lock_timeout: 0 seconds")


@pytest.mark.slow
def test_module_defaults_and_the_defaults_of_another_role_keep_their_rank(fleet: DrivenFleet) -> None:
    """The play has the defaults of kube_nat, such as kube_nat_state: present. They must not hide node_state."""
    one = fleet.nodes["node-1"]
    tasks = [{"ansible.builtin.import_role": {"name": "metal.nodenet.kube_nat"}, "when": "kube_nat_mode != 'auto'"},
             {"ansible.builtin.include_role": {"name": "metal.nodenet.node"}}]
    defaults = {"metal.nodenet.kube_nat_chains": {"masquerade_bit": 20, "masquerade_all": True, "mode": "nftables"}}
    play = str(fleet.write("own.yml", [
        {"hosts": "nodes", "gather_facts": False, "module_defaults": defaults, "tasks": tasks}]))
    only_rules = {"node_prerequisites": False, "persistence_units": "never"}
    fleet.run(play, kube_nat_services=[service()], kube_nat_masquerade_bit=21, **only_rules).ok()
    assert "0x200000" in one.save("ipv4")
    assert fleet.read("state/node-1/applied/kube_nat_chains.json")["params"]["masquerade_all"] is True
    fleet.run(play, node_state="absent", **only_rules).ok()
    assert "KUBE-" not in one.save("ipv4")


def test_the_role_node_applies_the_rules_of_both_roles(fleet: DrivenFleet) -> None:
    variables = {"kube_nat_services": [service()], "kube_nat_endpoint_slices": [endpoint_slice("10.244.1.5")],
                 "node_name": "node-1", "node_calico_nat": True, "node_prerequisites": False, "node_persistence": False,
                 "calico_nat_floating_ip": False, "calico_nat_service_loop_block": False, "calico_nat_host_ips": False,
                 "calico_nat_masq_pools": [{"cidr": "10.244.0.0/16", "masquerade": True}]}
    assert fleet.role("node", **variables).ok().changed()
    rules = fleet.nodes["node-1"].save("ipv4")
    assert "--to-destination 10.244.1.5:" in rules
    assert "-A cali-nat-outgoing" in rules
