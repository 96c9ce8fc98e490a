# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The commands of the README and of the manual run as written. ``test_follow_migration.py`` runs those of follow.md."""

from __future__ import annotations

import re

import pytest
import yaml
from lab import readme
from lab.controller import HOME
from lab.pages import section_of
from support.harness.playbooks import PlaybookRun

pytestmark = pytest.mark.spoils_lab


def commands_of(lab, name):
    """Run each command of a page in a shell, and yield the run."""
    blocks = (readme.TOP / "docs" / name).read_text(encoding="utf-8").split("```")[1::2]
    for line in (line for block in blocks if block.startswith("\nansible") for line in block.strip().splitlines()):
        yield run_line(lab, line)


def run_line(lab, line):
    """Without a terminal, a prompt for a password reads the input."""
    done = lab.ctl.run("setsid", "--wait", "bash", "-c", f"yes password | {line}")
    return PlaybookRun(done.returncode, done.stdout, done.stderr)


def lines_of(page, words):
    text = (readme.TOP / page).read_text(encoding="utf-8").replace("\\\n", "")
    return [line for line in text.splitlines() if words in line]


def line_of(page, words):
    return lines_of(page, words)[0]


def run_page(lab, name):
    """Return the output of each command of a page. All must succeed."""
    return [run.ok().stdout for run in commands_of(lab, name)]


def test_the_installation_of_the_readme_and_the_export(lab):
    output = lab.exec("ctl", "env", "-C", str(readme.TOP), "ANSIBLE_COLLECTIONS_PATH=/run/readme", *readme.INSTALL)
    assert "installed successfully" in output
    lab.exec("ctl", "bash", "-c", line_of("docs/input.md", "metal.nodenet.export"))
    task = {"metal.nodenet.kube_nat_chains": {"cluster": "cluster.json", "node_name": "{{ inventory_hostname }}"}}
    lab.ctl.write("rules.yml", yaml.safe_dump([{"hosts": "nodes", "become": True, "tasks": [task]}]))
    assert lab.playbook("rules.yml", "--check", "--diff").ok().stdout.count(" changed=0 ") == 3


def test_the_other_ways_to_install(lab):
    text = section_of("guide/first-write.md", "Install")
    lab.exec("ctl", "sh", "-ec", f"git init -q --bare -b main repository; git -C repository fetch -q --update-shallow "
                                 f"--depth=1 {readme.TOP} HEAD:main")
    text = text.replace("URL", f"file://{HOME}/repository")
    lab.ctl.write("requirements.yml", re.search(r"`(collections: [^`]*)`", text)[1])
    commands = re.findall(r"`(ansible-galaxy collection install [^`]*)`", text)
    assert len(commands) == 3
    for number, command in enumerate(commands):
        output = lab.exec("ctl", "env", f"ANSIBLE_COLLECTIONS_PATH=/run/way{number}", "bash", "-c", command)
        assert "installed successfully" in output


def test_debugging_on_a_node(lab):
    output = lab.exec("ctl", "bash", "-c", line_of("docs/develop/extending.md", "ANSIBLE_KEEP_REMOTE_FILES"))
    folder = re.search(r"(/[\w./-]+)/AnsiballZ__run_code.py", output)[1]
    repeat = line_of("docs/develop/extending.md", "python3 AnsiballZ")
    assert '"response"' in lab.exec("node1", "env", "-C", folder, *repeat.split())


def blocks_under(page, heading, language="sh"):
    """Return the lines of the blocks between a heading and the next one."""
    text = (readme.TOP / "docs" / page).read_text(encoding="utf-8").replace("\\\n", "")
    section = text.partition(f"# {heading}\n")[2].partition("\n#")[0]
    return "".join(re.findall(rf"(?s)```{language}\n(.*?)```", section)).splitlines()


def run_section(lab, page, heading):
    """Return the output of each command under a heading. All must succeed."""
    return [run_line(lab, line).ok().stdout for line in blocks_under(page, heading)]


def test_the_page_on_audits(lab):
    _inventory, whole = run_section(lab, "audit.md", "Audit and explain")
    [connected] = run_section(lab, "audit.md", "Real connections")
    first, second, merged = run_section(lab, "audit.md", "An audit in slices")
    lab.ctl.write("accepted.yml", "\n".join(blocks_under("audit.md", "Accept findings", "yaml")))
    accepted = lab.playbook("verify", "--forks", "50", "-e", "@accepted.yml").ok().stdout
    assert all("3 nodes: 3 ok" in one for one in (whole, connected, merged, accepted))
    assert "1 node: 1 ok" in first
    assert "2 nodes: 2 ok" in second


def test_the_pages_on_saved_files(lab):
    export, encrypt, plan = blocks_under("input.md", "Export the cluster")
    lab.exec("ctl", "bash", "-c", export)
    assert "3 nodes: 3 ok" in lab.playbook("verify", nodenet_cluster_file="cluster.json").ok().stdout
    collected, _inventory, saved = run_section(lab, "audit.md", "Collect")
    assert "3 nodes: 3 ok" in collected and "3 nodes: 3 ok" in saved
    run_line(lab, encrypt).ok()
    assert (lab.home / "cluster.json").read_text().startswith("$ANSIBLE_VAULT")
    assert "is unchanged" in run_line(lab, f"{export} --ask-vault-pass").ok().stdout
    assert "3 nodes: " in run_line(lab, plan).ok().stdout


def test_the_pages_on_outages(lab):
    lab.kubectl("create", "namespace", "shop")
    lab.kubectl("-n", "shop", "run", "cart", "--image=none", '--overrides={"spec": {"nodeName": "node3"}}')
    lab.kubectl("-n", "shop", "patch", "pod", "cart", "--subresource=status",
                "-p", '{"status": {"podIP": "10.244.3.20"}}')
    lab.nodes["node3"].add_pod(lab.network["pod3"])
    drop = ("FORWARD", "-d", "10.244.2.0/24", "-j", "DROP")
    lab.exec("node2", "sysctl", "net.ipv4.ip_forward=0")
    [prediction] = blocks_under("audit.md", "Explain a connection")
    run = run_line(lab, prediction)
    lab.exec("node2", "sysctl", "net.ipv4.ip_forward=1")
    lab.exec("node2", "iptables", "-w", "-I", *drop)
    [question] = blocks_under("audit.md", "Follow a real connection")
    audited, explained = lab.playbook("verify"), run_line(lab, question)
    lab.exec("node2", "iptables", "-w", "-D", *drop)
    repaired = run_line(lab, question)
    lab.kubectl("-n", "shop", "delete", "pod", "cart", "--force")
    run.failed("Not always.", "33.3 % of the connections fail", "node2: requests are lost", "(forwarding-off)")
    audited.failed("broken: node2: requests are dropped by the rule")
    explained.failed("the request is lost within node2", "-d 10.244.2.0/24 -j DROP")
    assert "Yes." in repaired.ok().stdout
    assert "3 nodes: 3 ok" in lab.playbook("verify", nodenet_connect=True).ok().stdout


def test_the_playbooks_of_the_page_on_nftables(lab):
    readiness, verified, previewed, cleaned = commands_of(lab, "nftables.md")
    readiness.failed("node_port_address")
    assert "1 node: 1 ok" in verified.ok().stdout
    assert not previewed.ok().changed()
    assert not cleaned.ok().changed()


def test_the_runbook_with_plan_and_apply(lab):
    example = yaml.safe_load((readme.TOP / "playbooks/example/group_vars/nodes.yml").read_text())
    lab.ctl.write("group_vars/nodes.yml", yaml.safe_dump(
        {**example, "kube_nat_masquerade_all": True, "ansible_pipelining": True}))
    for proxy in lab.proxies.values():
        proxy.stop()
    _prepared, planned, applied = run_page(lab, "runbook.md")
    assert "3 nodes: 3 to change" in planned
    assert "3 nodes: 3 changed" in applied
    assert "3 nodes: 3 ok" in lab.playbook("verify").ok().stdout
    assert "3 nodes: 3 rolled back" in lab.playbook("rollback").ok().stdout
    for name in lab.proxies:
        # The connection of the example's probe would count as use for two minutes.
        lab.exec(name, "conntrack", "--flush")
    assert "3 nodes: 3 changed" in lab.playbook("remove").ok().stdout
    assert "KUBE-SVC" not in lab.exec("node1", "iptables-save")
