"""The workflow of docs/ci.md. ansible-runner runs each job as for AWX, and passes on only its artifacts."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml
from support.fakes.cluster_api import PATHS, TOKEN, api_server
from support.harness.fleet import Fleet
from support.harness.node import node
from support.samples.builders import endpoint, endpoint_slice, kubernetes_node, service

pytestmark = pytest.mark.timeout(900)
PAGE = (Path(__file__).resolve().parents[4] / "docs/ci.md").read_text()
BLOCKS = dict(re.findall(r"```yaml\n# (\S+)\n(.*?)```", PAGE, re.DOTALL))
WRONG_ADVICE = r"\.html|(result|review|plan)\.(md|json)|ansible-playbook| -e |not a variable"
FAILING = {"name": "health", "command": ["false"], "retries": 0}
#: The default of EVENT_STDOUT_MAX_BYTES_DISPLAY, which counts characters.
EVENT_LIMIT = 1024
#: The nodes of the workflow that start after another one, by its name and its result.
NEXT_NODE = {(parent, result): name
             for name, result, parent in re.findall(r"(?m)^\| (\w+) \| on (success|failure) of the (\w+) \|", PAGE)}


def listed(event):
    """Return the text of an event in the output of a job. AWX cuts all but those of the playbook itself."""
    is_whole = event["event"].startswith("playbook_on") or len(event["stdout"]) <= EVENT_LIMIT
    return event["stdout"] if is_whole else event["stdout"][:EVENT_LIMIT - 1] + "…"


class Workflow:
    def __init__(self, stack, folder, way, source):
        self._way, self._jobs, self.artifacts = way, 0, {}
        self._api = stack.enter_context(api_server({}))
        self._api.paths.update({**PATHS, "/api/v1/namespaces/kube-system/configmaps": ("v1", "ConfigMap")})
        self._environment = {"K8S_AUTH_HOST": self._api.host, "K8S_AUTH_API_KEY": TOKEN}
        sources = {"export": {"node_cluster": "cluster.json"},
                   "api": {"nodenet_cluster_api": {}, "nodenet_current_endpoints": True}}
        self.fleet = Fleet(folder, {name: stack.enter_context(node()) for name in ("node1", "node2")},
                           node_name="{{ inventory_hostname }}", node_prerequisites=False, persistence_units="never",
                           node_refuse=["losses"], node_probe_expectations=True, **sources[source])

    def set_services(self, *names):
        objects = [*map(kubernetes_node, self.fleet.nodes), *(item for at, name in enumerate(names, 1) for item in (
            service(name, clusterIP=f"10.96.0.{at}"),
            endpoint_slice(endpoint("10.244.1.5"), name=name, service_name=name)))]
        self._api.replace(objects)
        self.fleet.write("cluster.json", {"kind": "List", "items": objects})

    def run(self, job, succeeds=True, **variables):
        """Run a job in a new directory, and return its output."""
        self._jobs += 1
        folder = self.fleet.folder / f"job{self._jobs}"
        files = {f"project/{name}": text for name, text in BLOCKS.items() if name.endswith(".yml")}
        files |= {"project/site.yml": "[{hosts: nodes, gather_facts: false, roles: [metal.nodenet.node]}]",
                  "project/cluster.json": (self.fleet.folder / "cluster.json").read_text(),
                  "inventory/hosts.yml": (self.fleet.folder / "inventory.yml").read_text(),
                  "env/envvars": json.dumps(self._environment),
                  "env/cmdline": "--check --diff" if (job, self._way) == ("review", "role") else "",
                  "env/extravars": json.dumps({**yaml.safe_load(BLOCKS.get(job, "{}")), **variables, **self.artifacts,
                                               "awx_job_id": self._jobs, "awx_workflow_job_id": 1})}
        for name, text in files.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        playbook = {"review": "plan.yml", "write": "apply.yml"} if self._way == "apply" else {}
        playbook = f"{job}.yml" if job in ("rollback", "failed") else playbook.get(job, "site.yml")
        subprocess.run(f"ansible-runner transmit . -p {playbook} | ansible-runner worker --delete | ansible-runner "
                       "process .", shell=True, cwd=folder, check=False, stdout=subprocess.DEVNULL)
        events = sorted((json.loads(path.read_text()) for path in folder.glob("artifacts/**/job_events/*.json")),
                        key=lambda event: event["counter"])
        shutil.rmtree(folder)
        output = " ".join(re.sub(r"\x1b\[[0-9;]*m", "", " ".join(map(listed, events))).split())
        # Only the results of tasks are cut. AWX has their whole text in the details of the host.
        assert not [event["stdout"] for event in events
                    if listed(event) != event["stdout"] and not event["event"].startswith("runner_")]
        [stats] = [event["event_data"] for event in events if event["event"] == "playbook_on_stats"]
        assert (not stats["failures"] and not stats["dark"]) == succeeds, output
        assert not re.search(WRONG_ADVICE, output), output
        self.artifacts |= stats["artifact_data"]
        return output


@pytest.mark.play
@pytest.mark.parametrize(("way", "source"), [
    pytest.param("role", "export", marks=pytest.mark.ci), ("apply", "export"), ("apply", "api")])
def test_review_write_and_rollback_as_jobs(tmp_path, way, source):
    with ExitStack() as stack:
        workflow = Workflow(stack, tmp_path, way, source)
        fleet = workflow.fleet
        workflow.set_services("web", "cart")
        assert 'nodenet_plan: "{{ nodenet_review_plan }}"' in workflow.run("review", nodenet_accept="")
        print("characters of the value:", len(workflow.artifacts["nodenet_review_plan"]))
        workflow.set_services("web", "cart", "other")
        assert "since the plan" in workflow.run("write", succeeds=False)
        assert workflow.artifacts["nodenet_write_run"] == "none" and "KUBE" not in str(fleet.saves())
        assert "nothing to roll back" in workflow.run("rollback")
        workflow.set_services("web", "cart")
        assert "nodenet_rollback_run: " in workflow.run("write", nodenet_accept="")
        assert workflow.artifacts["nodenet_write_hosts"] == {"changed": ["node1", "node2"]}
        before = fleet.saves()

        workflow.set_services("web")
        assert 'nodenet_accept: "default/cart"' in workflow.run("review", succeeds=False, nodenet_accept="")
        probes = "{{ [failing] if inventory_hostname == 'node2' else [] }}"
        workflow.run("write", succeeds=False, nodenet_accept="default/cart\n", nodenet_probes=probes, failing=FAILING)
        assert workflow.artifacts["nodenet_write_hosts"] == {"changed": ["node1"], "rolled_back": ["node2"]}
        assert "default/cart" not in fleet.nodes["node1"].save("ipv4")
        workflow.run("rollback")
        assert fleet.saves() == before
        assert "The write has failed" in workflow.run(NEXT_NODE["rollback", "success"], succeeds=False)


def test_a_failed_write_ends_in_a_node_that_fails_the_workflow():
    """A failed job fails its workflow only if no node starts after its failure."""
    last = NEXT_NODE[NEXT_NODE["write", "failure"], "success"]
    [play] = yaml.safe_load(BLOCKS[f"{last}.yml"])
    assert "ansible.builtin.fail" in play["tasks"][0] and play["hosts"] == "all"
    assert not {("review", "failure"), ("rollback", "failure"), (last, "failure")} & NEXT_NODE.keys()


@pytest.mark.play
@pytest.mark.parametrize("way", ["role", "apply"])
def test_a_long_review_and_a_long_result_are_listed_to_their_end(tmp_path, way):
    names = [f"{'long-' * 9}name-{number}" for number in range(24)]
    with ExitStack() as stack:
        workflow = Workflow(stack, tmp_path, way, "export")
        workflow.set_services("web", *names)
        workflow.run("write", nodenet_plan="")
        workflow.set_services("web")
        review = workflow.run("review", succeeds=False)
        accepted = re.findall(r'nodenet_accept: "([^"…]*)"', review)[-1]
        assert len(accepted) > EVENT_LIMIT and set(accepted.split(", ")) == {f"default/{name}" for name in names}
        assert "2 nodes: 2 to change" in review
        refusal = workflow.run("write", succeeds=False)
        of_refusal = re.findall(r'nodenet_accept: "([^"…]*)"', refusal)[-1]
        assert {name.partition("@")[0] for name in of_refusal.split(", ")} == set(accepted.split(", "))
        output = workflow.run("write", succeeds=False, nodenet_accept=accepted,
                              nodenet_probes="{{ [failing] if inventory_hostname == 'node2' else [] }}",
                              failing={**FAILING, "name": " ".join(names)})
        result = output.rpartition("PLAY RECAP")[2]
        assert all(name in result for name in names) and "2 nodes: 1 changed, 1 rolled back" in result
        assert "To take node1 back, too: start a job" in result


@pytest.mark.play
@pytest.mark.parametrize("way", ["role", "apply"])
def test_an_incomplete_review_replaces_the_plan_of_an_earlier_job(tmp_path, way):
    with ExitStack() as stack:
        workflow = Workflow(stack, tmp_path, way, "export")
        workflow.set_services("web")
        workflow.run("review")
        workflow.run("review", succeeds=False, kube_nat_masquerade_bit="{{ 99 if node_name == 'node2' else 14 }}")
        assert "has not read all its hosts" in workflow.run("write", succeeds=False)
        assert "KUBE" not in str(workflow.fleet.saves())
