# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The audit and ``explain`` on a node where the real nodenet-follow has replaced kube-proxy."""

from __future__ import annotations

import json
import signal
import threading

import pytest
from ansible_collections.metal.nodenet.plugins.module_utils.agent.follow import health as follower_health
from ansible_collections.metal.nodenet.plugins.module_utils.commands.node_audit import (
    AuditRequest,
    decompress,
    pack,
    state_in,
    unpack,
)
from ansible_collections.metal.nodenet.plugins.module_utils.files.content import InputFile
from ansible_collections.metal.nodenet.plugins.modules import node_audit
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.audit.collected import Collected, read_collected
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.answer import answer_of
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.path.nodes import state_request
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.names import parse_names
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.explain.question.question import look_up
from support.drivers.audits import audit_live, audit_request
from support.drivers.explain import follow
from support.fakes.cluster_api import TOKEN
from support.harness.follower import ask, followed_cluster, follower, write_options
from support.samples.builders import endpoint_slice, kubernetes_node, service

CLUSTER = [kubernetes_node("node-1"), service(), endpoint_slice("10.244.1.5")]
MOVED = [*CLUSTER[:2], endpoint_slice("10.244.1.6")]


@pytest.fixture
def api(agent):
    with followed_cluster(agent, CLUSTER) as server:
        yield server


@pytest.fixture
def no_grace(monkeypatch):
    monkeypatch.setattr(follower_health, "_GRACE_TIME", 0)


def options(agent):
    return {"node_name": "node-1", "state_dir": str(agent.folder)}


def by_code(result):
    assert not result.get("failed"), result
    return {finding["code"]: finding for finding in result["findings"]}


def warning(agent):
    """Return the evidence of agent-gone; empty if the audit has no such finding."""
    finding = by_code(audit_live(agent.node, CLUSTER, **options(agent))).get("agent-gone")
    assert not finding or (finding["severity"] == "warning" and "nodenet-follow" in finding["fix"])
    return finding["evidence"] if finding else ""


@pytest.mark.slow
def test_an_audit_without_input_compares_with_the_objects_of_the_follower(agent, api):
    def audit():
        request = AuditRequest({}, {}, stored=["kube_nat_chains"], state_dir=str(agent.folder))
        result = unpack(agent.node.run_module(node_audit, {"request": pack(request)})["response"])["modules"]
        return by_code(result["kube_nat_chains"])

    with follower(agent) as program:
        program.wait_for_update()
        api.replace(MOVED)
        program.wait(lambda: "10.244.1.6" in agent.node.save("ipv4"))
        assert "stored-compared" in audit() and "drift" not in {finding["severity"] for finding in audit().values()}
        agent.node.iptables("-t", "nat", "-F", "KUBE-MARK-MASQ")
        assert "drift" in {finding["severity"] for finding in audit().values()}


def test_a_revoked_token_is_a_warning_until_the_follower_has_a_valid_one(agent, api, no_grace):
    token = agent.folder.parent / "pki/token"
    with follower(agent) as program:
        program.wait_for_update()
        assert not warning(agent)
        token.write_text("revoked")
        api.disconnect()
        program.wait_for_log("The rules stay as they are", 3)
        # The end of a watch in its first second is a failure of its own, and only the next attempt is refused.
        program.wait(lambda: "401" in warning(agent))
        assert "nodenet-follow has outdated objects (Service: " in warning(agent)
        result = audit_live(agent.node, MOVED, **options(agent))
        stale = by_code(result)["stale"]
        assert stale["evidence"] == "stale (nodenet-follow has outdated objects)" and "nodenet-follow" in stale["fix"]
        assert "kube-proxy" not in json.dumps([result["findings"], result["differences"]])
        token.write_text(TOKEN)
        program.wait_for_log("up to date again", 3)
        assert not warning(agent)


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["unreachable", "held back", "failing"])
def test_the_warning_has_the_cause_of_the_follower(agent, api, no_grace, fault):
    if fault == "unreachable":
        write_options(agent, agent.folder.parent / "pki", port=6444)
    elif fault == "held back":
        api.delete("Service", "default", "web")
    else:
        agent.state.create("guard")
        agent.state.write_json({"since": 0}, "guard", "rolling-back.json")
        api.put(MOVED[-1])
    text = {"unreachable": "refused", "held back": "the list lacks 1 of 1", "failing": "NOT updated"}[fault]
    with follower(agent) as program:
        program.wait_for_log(text)
        program.wait(lambda: text in warning(agent), 10)


@pytest.mark.seeded(cases=1)
@pytest.mark.slow
@pytest.mark.parametrize(("number", "text"), [(signal.SIGTERM, "does not run"), (signal.SIGKILL, "was killed")])
def test_a_follower_that_has_ended_is_a_warning_unless_it_is_restarting(agent, api, monkeypatch, number, text):
    with follower(agent) as program:
        program.wait_for_update()
        program.process.send_signal(number)
        program.process.wait()
    done = threading.Event()

    def restart():
        done.wait(1.5)
        with follower(agent):
            done.wait()

    with monkeypatch.context() as patch:
        patch.setattr(follower_health, "_GRACE_TIME", 0)
        assert text in warning(agent)
    monkeypatch.setattr(follower_health, "_GRACE_TIME", 30)
    thread = threading.Thread(target=restart)
    thread.start()
    try:
        assert not warning(agent)
    finally:
        done.set()
        thread.join()


@pytest.mark.slow
def test_a_follower_before_the_first_apply_has_nothing_to_follow(agent, api):
    (agent.folder / "applied/kube_nat_chains.json").unlink()
    with follower(agent) as program:
        program.wait_for_log("nothing to follow")
        assert "has nothing to follow" in warning(agent)
        assert not api.requests


def test_an_archive_and_explain_know_the_follower(agent, api, no_grace, tmp_path):
    with follower(agent) as program:
        program.wait_for_update()
    request = audit_request(MOVED, **options(agent))._replace(keep_state=True)
    state = decompress(unpack(agent.node.run_module(node_audit, {"request": pack(request)})["response"])["state"])

    def archived():
        (path := tmp_path / "node.json.gz").write_bytes(Collected([state], [0]).to_bytes())
        [audited] = read_collected(InputFile(str(path), "node")).audit(request)
        return by_code(audited.to_json())

    assert "was killed" in archived()["agent-gone"]["evidence"] and "was killed" in archived()["stale"]["evidence"]
    del state["facts"]["follower"]
    assert "agent-gone" not in archived()

    question = look_up(parse_names("node-1", "default/web"), MOVED, "", "")
    response = agent.node.run_module(node_audit, {"request": pack(state_request(question, str(agent.folder)))})
    details = str(answer_of(follow(question, lambda _node: state_in(response["response"])), {}).details)
    assert "nodenet-follow was killed" in details and "kube-proxy" not in details


@pytest.mark.slow
def test_a_follower_that_keeps_crashing_while_it_loads_is_a_warning(agent, api, no_grace):
    write_options(agent, agent.folder.parent / "pki", healthz_bind_address="0.0.0.0:10256")
    # With this lock, the server answers nothing.
    with api.changed:
        for starts in (1, 2, 3):
            with follower(agent) as program:
                program.wait(lambda: ask(agent.node, 10256, "/livez")[0])
                assert ("has started 3 times" in warning(agent)) == (starts == 3)
                program.process.kill()
                program.process.wait()
