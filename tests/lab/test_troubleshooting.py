# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Causes each symptom of docs/troubleshooting.md, does what its section says, and checks the outcome.

Commands in the text of a section are taken from there. These rows have no command, and are not caused here: hangs, a
full disk, a review that cannot evaluate everything, a private copy that cannot be made, and a batch that is too slow.
"""

from __future__ import annotations

import json
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime

import pytest
from lab.example import SITE
from lab.network import OUTSIDE, node_address
from lab.objects import SERVER_PORT
from lab.pages import follow_blocks, section_of
from lab.readme_site import AGENT, EXPORT, FOLLOW, KUBECTL_EXPORT, REVIEW, UNDO, WRITE
from support.harness.manual_page import blocks_of
from support.harness.waiting import wait_until
from support.packets.traffic import Reply

VERIFY, PLAN = (UNDO.replace("rollback", name) for name in ("verify", "plan"))
#: The inventory's expectation is from pods, which this server then sees with the addresses of their nodes.
PARTNER = {"node_expect__partner": [{"from": "pods", "to": f"{OUTSIDE}:{SERVER_PORT}", "masqueraded": True}]}
#: A harmless change of all nodes. :func:`has_change` finds it.
CHANGE = {"kube_nat_masquerade_bit": 15}


def blocks(heading):
    return blocks_of(section_of("troubleshooting.md", heading))


def quoted(heading, start):
    """Return the code in the text of a section that begins with these characters."""
    return next(code for code in re.findall(r"`([^`\n]+)`", section_of("troubleshooting.md", heading))
                if code.startswith(start))


def assert_message(run, start):
    """Check that a run has failed with a message of the table."""
    run.failed(*(part.strip() for part in quoted("Messages", start).split("…")))


def has_change(site, name):
    return "0x8000/0x8000" in site.rules(name)


def result(site):
    return site.type("cat .nodenet/result.md").ok().flat.replace("\\", "")


def guard(site, name):
    return json.loads(site.on_console(name, f"{AGENT} status"))["guard"]


def on_node2(script):
    """Return the variables for a probe that runs a script on node2, after its write."""
    return {"nodenet_probes": [{"name": "test", "retries": 0,
                                "command": ["sh", "-c", f'[ "$(hostname)" != node2 ] || {{ {script}; }}']}]}


def test_a_floating_ip_does_not_answer(site):
    ask, capture, listing = (quoted("A floating IP does not answer", start) for start in ("arping", "tcpdump", "ip "))
    site.set(calico_nat_floating_ip_mappings=[{"external": "192.0.2.25", "endpoint": "mail/smtp-0", "announce": True}])
    site.cleanup.callback(site.type, "ansible-playbook -i inventory.yml metal.nodenet.remove")
    site.start_smtp(1, is_shown=True)
    assert site.network["client"].status(*ask.split()) != 0
    site.set_up()
    assert "192.0.2.25" in site.on_console("node1", listing)
    mac = site.on_console("node1", "cat /sys/class/net/eth0/address").strip()
    assert mac in site.network["client"].exec(*ask.split()).lower()
    with ThreadPoolExecutor() as pool:
        captured = pool.submit(site.network["node1"].exec, "timeout", "60", *shlex.split(capture))
        wait_until(lambda: site.probe("client", "192.0.2.25", 25) or captured.done(), "tcpdump has its packets")
    assert all(text in captured.result() for text in ("> 192.0.2.25.25", "> 10.244.1.30.25", "Flags [R"))


def start_and_cancel(site, **variables):
    """Cancel a write as a CI system does, while node1 is confirmed and node2 is under its guard."""
    site.set(**CHANGE, **variables, **on_node2("test -e /run/written || { touch /run/written; sleep 100; }"))
    site.type(REVIEW).ok()
    job = site.ctl.start("job", "env", "-C", SITE, *WRITE.split())
    wait_until(lambda: not site.nodes["node2"].run("test", "-e", "/run/written").returncode, "node2 is written", 300)
    site.exec("ctl", "kill", "--", f"-{job}")
    wait_until(lambda: not site.ctl.is_running(job), "the job has ended")
    assert has_change(site, "node1") and has_change(site, "node2")


def lose_node2(site, seconds):
    """Write a change after which Ansible cannot reach node2."""
    site.set(**CHANGE, **on_node2("iptables -t raw -I PREROUTING -p tcp --dport 22 -j DROP"),
             nodenet_commit_confirm_timeout=seconds,
             ansible_ssh_common_args="-o ServerAliveInterval=2 -o ServerAliveCountMax=3")
    site.type(REVIEW).ok()
    site.type(WRITE).failed()


@pytest.fixture
def written(site):
    site.set_up()
    return site


def test_a_service_is_unreachable(written):
    site, (audit, explain) = written, blocks("A Service is unreachable")
    site.on_console("node2", "iptables -I FORWARD -d 10.244.2.0/24 -j DROP")
    follow_blocks(site, [audit])[0].failed("broken: node2", "-d 10.244.2.0/24 -j DROP")
    site.on_console("node2", "iptables -D FORWARD 1")

    drop = "INPUT -p tcp --dport 8080 -j DROP"
    site.change("server2", f"iptables -I {drop}", f"iptables -D {drop}")
    assert "2 nodes: 2 ok" in site.type(audit.text).ok().stdout
    follow_blocks(site, [explain])[0].failed("No.", "Lost:", "--dport 8080 -j DROP")


def test_a_run_is_refused_for_a_loss_and_for_a_break(site):
    site.add_calico()
    site.set(**PARTNER)
    site.set_up()
    rules = site.rules("node1")
    site.type(f"kubectl delete service old; {EXPORT}").ok()
    refused = site.type(REVIEW).failed(quoted("The run is refused", "LOSS"))
    site.type(WRITE).failed("Losses are refused")
    assert site.rules("node1") == rules
    site.accept(refused)
    assert "10.96.0.89" not in site.rules("node1")

    site.set(**PARTNER, calico_nat_masq_pools__rack=[{"cidr": "192.0.2.48/28", "masquerade": True}])
    site.accept(site.type(REVIEW).failed(quoted("The run is refused", "BREAK")))
    assert site.probe("pod1", OUTSIDE, SERVER_PORT) is None


def test_a_refused_run_with_serial_lists_the_nodes_that_have_changed(written):
    written.set(**CHANGE)
    written.set("host_vars/node2/test.yml", node_state="absent", node_refuse=["losses"])
    written.type("echo '  serial: 1' >>site.yml").ok()
    written.type(REVIEW.removesuffix("--check")).failed("changed node1", "refused node2")
    assert has_change(written, "node1")
    written.assert_services_work()


def test_the_write_was_rolled_back(site):
    site.add_calico()
    site.set(**PARTNER)
    site.set_up()
    for number in (1, 2):
        site.add(f"node{number}", f"address 192.0.2.2{number}/24 dev eth0")
    site.change("client", "iptables -I INPUT -s 192.0.2.22 -j DROP", "iptables -F INPUT")
    site.set(**PARTNER, calico_nat_masq_nat_outgoing_address="192.0.2.2{{ inventory_hostname[-1] }}")
    site.type(REVIEW).ok()
    site.type(WRITE).failed()

    text = site.type("cat " + quoted("The write was rolled back", ".nodenet/")).ok().stdout
    assert re.search(r"rolled back .*node2 .*It works again", text) and re.search(r"changed .*node1", text)
    assert [site.reply(f"pod{number}", OUTSIDE).client for number in (1, 2)] == ["192.0.2.21", node_address(2)]
    next_steps = text.partition("## Next steps")[2].partition("\n## ")[0]
    site.type(re.findall(r"ansible-playbook .*", next_steps)[-1]).ok()
    assert site.reply("pod1", OUTSIDE).client == node_address(1)

    site.exec("client", "iptables", "-F", "INPUT")
    reviewed, _written = site.review_and_write()
    assert "was rolled back" in reviewed.flat
    assert site.reply("pod2", OUTSIDE) == Reply("outside", "192.0.2.22")


def test_a_lost_node_keeps_its_new_rules_until_its_guard_has_expired(written):
    lose_node2(written, 60)
    assert "unconfirmed" in result(written) and has_change(written, "node2")
    wait_until(lambda: not guard(written, "node2"), "the guard has expired")
    [journal] = blocks("A guard has expired")
    assert "not confirmed until" in written.on_console("node2", journal.text)
    assert has_change(written, "node1") and not has_change(written, "node2")
    written.assert_services_work()


def test_the_console_rolls_a_lost_node_back_at_once(written):
    lose_node2(written, 90)
    command = quoted("A guard has expired", "roll-back").replace("RUN", guard(written, "node2")["run_id"])
    written.on_console("node2", f"{quoted('', 'python3').replace('COMMAND', command)}")
    assert not has_change(written, "node2") and not guard(written, "node2")


def test_a_cancelled_job_is_undone(written):
    site, (status, undo) = written, blocks("The job was cancelled")
    start_and_cancel(site)
    armed = guard(site, "node2")
    since, deadline = (datetime.strptime(armed[key], "%Y-%m-%d %H:%M:%S UTC").replace(tzinfo=UTC)
                       for key in ("armed_since", "deadline"))
    assert (deadline - since).seconds == 120
    assert all(words in result(site) for words in ("Incomplete", "interrupted", f"_run={armed['run_id']}"))
    assert armed["run_id"] in (site.ctl.folder / "ctl-job.log").read_text()
    assert armed["run_id"] in follow_blocks(site, [status])[0].stdout
    site.type(WRITE).failed(armed["run_id"], armed["deadline"], "metal.nodenet.rollback", "state=confirmed")
    site.type(f"RUN={armed['run_id']}; {undo.text}").ok()
    assert not has_change(site, "node1") and not has_change(site, "node2")
    site.assert_services_work()


def test_a_cancelled_job_is_finished(written):
    start_and_cancel(written, nodenet_commit_confirm_timeout=45)
    wait_until(lambda: not guard(written, "node2"), "the guard has expired")
    assert has_change(written, "node1") and not has_change(written, "node2")
    assert "1 changed, 1 unchanged" in written.review_and_write()[1].stdout
    assert has_change(written, "node2")


def test_the_plan_no_longer_fits(written):
    site, option = written, quoted("The plan no longer fits", "-e")
    site.set(**CHANGE)
    site.type(REVIEW).ok()
    site.set_endpoints("web1", "10.244.2.10")
    assert_message(site.type(f"{EXPORT}; {WRITE}"), "… has changed since")
    assert not has_change(site, "node1")
    site.type(f"{REVIEW} {option}").ok()
    site.set_endpoints("web1", "10.244.1.10", "10.244.2.10")
    site.type(f"{EXPORT}; {WRITE} {option}").ok()
    assert has_change(site, "node1") and has_change(site, "node2")


def test_a_node_has_no_rules_after_a_reboot(site):
    site.set("host_vars/node2/test.yml", node_persistence=False)
    site.set_up()
    for number in (1, 2):
        site.boot(number)
    journal = quoted("A node has no rules", "journalctl")
    assert "kube_nat_chains" in site.on_console("node1", journal)
    assert not site.nodes["node2"].run("bash", "-c", journal).stdout
    assert site.rules("node1") and not site.rules("node2")
    site.type(EXPORT).ok()
    site.review_and_write()
    site.assert_services_work()


def test_a_node_has_no_rules_after_a_flush_or_lacks_one(written):
    site, rules = written, written.rules("node1")
    for number in (1, 2):
        site.flush(number)
    site.on_console("node1", f"{AGENT} {quoted('A node has no rules', 'heal')}")
    site.assert_services_work(1)
    wait_until(lambda: site.probe("pod2", "10.96.0.82", 80), "the timer has restored the rules", 60)

    [rule] = re.findall(r"-A (KUBE-SERVICES -d 10\.96\.0\.82/.*)", rules)
    site.on_console("node1", f"iptables -t nat -D {rule}; {AGENT} heal")
    site.type(VERIFY).failed("differs", "default/web2")
    site.review_and_write()
    site.assert_services_work()


def test_a_node_has_no_rules_after_kube_proxy_has_stopped_and_none_of_calico(site):
    site.proxies["node1"].start()
    site.type(FOLLOW).ok()
    site.proxies["node1"].stop()
    site.boot(1)
    assert not site.rules("node1")
    handover = section_of("follow.md", "From kube-proxy to follow")
    site.type(re.findall(r"(?s)```\n(.*?)```", handover)[1]).ok()
    site.assert_follows(1, server=2)

    assert site.probe("pod1", OUTSIDE, SERVER_PORT) is None
    site.add_calico()
    site.type(EXPORT).ok()
    site.review_and_write()
    assert site.reply("pod1", OUTSIDE) == Reply("outside", node_address(1))


def wait_for_error(site, words):
    """Wait until the command of the section shows an error of the follower."""
    wait_until(lambda: words in site.on_console("node1", f"{AGENT} status"), f"the status has {words}")
    assert words in follow_blocks(site, blocks("The follower is outdated"))[0].stdout


def test_the_follower_cannot_reach_the_server_or_does_not_run(written):
    site = written
    site.set(follow_servers=["https://192.0.2.1:6444"])
    site.type(FOLLOW).ok()
    wait_for_error(site, "Connection refused")
    site.assert_services_work()
    site.set(follow_servers=["https://192.0.2.1:6443"])
    site.type(FOLLOW).ok()
    site.assert_follows(1, 2, server=2)

    site.on_console("node1", "systemctl kill --signal=STOP nodenet-follow; systemctl stop --no-block nodenet-follow")
    wait_until(lambda: site.nodes["node1"].run("pgrep", "-f", "pyz.* follow").returncode, "the follower has ended")
    site.assert_follows(2, server=1)
    assert "No entries" not in site.on_console("node1", quoted("The follower is outdated", "journalctl"))
    site.on_console("node1", quoted("The follower is outdated", "systemctl"))
    site.assert_follows(1, server=1)


def test_the_credentials_of_the_follower_are_refused(written):
    site = written
    site.type(FOLLOW).ok()
    [replace_token] = re.findall(r"(?s)```\n(echo .*?)```", section_of("follow.md", "The service nodenet-follow"))
    site.cleanup.callback(site.kubectl, "-n", "kube-system", "delete", "serviceaccount", "nodenet-follow")
    site.kubectl("-n", "kube-system", "delete", "secret", "nodenet-follow")
    wait_for_error(site, "401")
    site.type(replace_token).ok()
    site.assert_follows(1, 2, server=2)


def test_a_node_is_unreachable_in_the_review(written):
    site = written
    site.set(**CHANGE)
    site.set("host_vars/node2/test.yml", ansible_port=23)
    site.type(REVIEW).failed("node2")
    site.type(WRITE).failed()
    assert not has_change(site, "node1")
    site.review_and_write(f"{quoted('Events', '--limit')} node1")
    assert has_change(site, "node1")


def test_a_node_reboots_while_its_guard_is_armed(written):
    start_and_cancel(written)
    written.boot(2)
    assert not has_change(written, "node2") and not guard(written, "node2")
    written.assert_services_work(2)


@pytest.mark.parametrize(("damaged", "removed"), [("applied/*.json", "applied/*.json"), ("guard/*.json", "guard")])
def test_a_file_of_the_node_is_damaged(written, damaged, removed):
    site, folder = written, quoted("Events", "/var/lib")
    site.on_console("node1", f"truncate --no-create --size=9 {folder}/{damaged}")
    site.set(**CHANGE)
    site.type(REVIEW.removesuffix("--check")).failed("troubleshooting.md#events")
    assert not has_change(site, "node1")
    site.on_console("node1", f"rm -r {folder}/{removed}")
    site.review_and_write()
    assert has_change(site, "node1")


def test_the_messages_about_the_export(site):
    assert_message(site.type(f"{KUBECTL_EXPORT.replace(',endpointslices', '')}; {REVIEW}"), "… contains no")
    site.type(f"{EXPORT}; cp cluster.json first.json").ok()
    site.set_endpoints("web1", "10.244.2.10")
    site.type(EXPORT).ok()
    site.set_up()
    assert quoted("Messages", "… objects are older").strip("… ") in site.type(
        f"cp first.json cluster.json; {REVIEW}").failed("older-objects").flat
    site.type(f"{WRITE} -e nodenet_accept=older-objects").ok()
    assert site.reply("pod2", "10.96.0.81", 80).server == "server1"


def test_the_message_about_a_missing_service(site):
    site.set_up()
    site.kubectl("delete", "service", "web1")
    site.type(EXPORT).ok()
    refused = site.type(REVIEW)
    assert_message(refused, "The input lacks …")
    site.accept(refused)


def test_the_messages_about_root_and_other_programs(site):
    site.set(ansible_become=False)
    assert_message(site.type(REVIEW), "this task needs root")
    site.set(**CHANGE, node_kube_nat=True)
    site.proxies["node1"].start()
    assert_message(site.type(REVIEW.removesuffix("--check")), "… takeover")
    site.set(node_kube_nat=False)
    site.add_calico()
    site.review_and_write("--limit node1")
    site.assert_services_work(1)
    assert site.reply("pod1", OUTSIDE) == Reply("outside", node_address(1))


def test_both_backends_have_rules(written):
    site = written
    site.on_console("node2", "iptables-legacy-save -t nat | iptables-nft-restore")
    assert_message(site.type(REVIEW), "both iptables")
    follow_blocks(site, blocks_of(section_of("guide/recipes.md", "Remove all rules")))
    site.boot(2)
    site.review_and_write()
    site.assert_services_work()
