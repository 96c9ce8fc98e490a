# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``nodenet_access: pod`` with real kubelets. After the first test, the nodes have no sshd, Python or iptables."""

from __future__ import annotations

import json
import re
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml
from ansible_collections.metal.nodenet.plugins.module_utils.stored.formats import LAST_APPLIED
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.manifests import LABEL
from ansible_collections.metal.nodenet.plugins.plugin_utils.diagnose.pod_access.variables import DEFAULT_IMAGE
from lab import readme
from support.fakes.balancer import balancer
from support.fakes.short_certificate import kubeconfig_user
from support.harness.waiting import wait_until

PYTHON = Path("/usr/bin/python3").resolve()
PYTHON_PATHS = (f"/usr/lib/{PYTHON.name}", "/etc/protocols", "/etc/services")
#: The removal stays in the node's overlay.
STRIP = """
[ "$(stat --file-system --format=%T /usr/sbin)" = overlayfs ]
for pid in $(pgrep -x sshd); do kill "$pid"; done
rm -f /usr/bin/python* /usr/local/bin/python* /usr/sbin/iptables* /usr/sbin/ip6tables* /usr/sbin/xtables-* \\
    /usr/sbin/nft /usr/sbin/ipset /usr/sbin/conntrack
"""
#: Its second play shows what the audit has left.
OWN_PLAYBOOK = """
- ansible.builtin.import_playbook: metal.nodenet.verify
  vars: {nodenet_access: pod}
- hosts: first
  gather_facts: false
  tasks:
    - ansible.builtin.debug: {msg: "later: {{ ansible_connection }} {{ ansible_python_interpreter }} {{ left }} pods"}
      vars: {left: "{{ lookup('pipe', 'kubectl get pods -A -o name -l LABEL').split() | length }}"}
""".replace("LABEL", LABEL)
#: An HTTP proxy with the login user:word, which connects everybody to the API server.
PROXY = """
import select, socket, socketserver
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        assert b"dXNlcjp3b3Jk" in b"".join(iter(lambda: self.rfile.readline().strip(), b""))
        with socket.create_connection(("192.0.2.11", 6443)) as server:
            self.wfile.write(b"HTTP/1.1 200 OK\\r\\n\\r\\n")
            others = {server: self.request, self.request: server}
            while data := (source := select.select(list(others), [], [])[0][0]).recv(65536):
                others[source].sendall(data)
socketserver.ThreadingTCPServer(("127.0.0.1", 3128), Handler).serve_forever()
"""


def create(cluster, *items, namespace="default"):
    cluster.kubectl("apply", f"--namespace={namespace}", "--filename=-", text=yaml.safe_dump_all(items))


def own_objects(cluster, kinds="pods,jobs"):
    return json.loads(cluster.kubectl("get", kinds, "--all-namespaces", f"--selector={LABEL}", "-ojson"))["items"]


def through_pods(cluster, name, *options, **variables):
    run = cluster.playbook(name, *options, nodenet_access="pod", **variables)
    assert not own_objects(cluster), run.text
    return run


def report(cluster):
    return json.loads((cluster.home / ".nodenet/verify.json").read_text())


def pod_on(cluster, node, selector, namespace="default"):
    return cluster.kubectl("get", "pods", f"--namespace={namespace}", f"--selector={selector}",
                           f"--field-selector=spec.nodeName={node}", "--output=jsonpath={.items[0].metadata.name}")


def add_namespace(cluster, name, **labels):
    create(cluster, {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}})
    wait_until(lambda: cluster.ctl.run("kubectl", "get", "-n", name, "serviceaccount/default").returncode == 0,
               "pods can be created")


def start_long_audit(cluster, name, *options):
    """Start an audit that waits at its first node, and return its process id when the pods of both nodes run."""
    before = {pod["metadata"]["name"] for pod in own_objects(cluster, "pods")}
    # Ansible evaluates this variable only for the audit of a node.
    waits = {"nodenet_access": "pod", "node_kube_nat": "{{ lookup('pipe', 'sleep 300') }}"}
    # A killed process leaves its temporary files, and /tmp is that of the real machine.
    pid = cluster.ctl.start(name, "env", "--default-signal=INT", "TMPDIR=/run", *readme.AUDIT, "-e", json.dumps(waits),
                            *options)
    wait_until(lambda: [pod["status"]["phase"] for pod in own_objects(cluster, "pods")
                        if pod["metadata"]["name"] not in before] == ["Running"] * 2, "the pods run")
    return pid


@contextmanager
def without_rules_of_web(cluster, node):
    proxy = ("exec", "--stdin", "--namespace=kube-system", pod_on(cluster, node, "k8s-app=kube-proxy", "kube-system"),
             "--")
    rules = cluster.kubectl(*proxy, "iptables-save", "-t", "nat")
    chain = re.search(r"default/web:http cluster IP.* -j (KUBE-SVC-\w+)", rules)[1]
    cluster.kubectl(*proxy, "iptables", "-t", "nat", "-F", chain)
    yield
    cluster.kubectl(*proxy, "iptables-restore", text=rules)


@pytest.fixture(scope="module")
def with_image(cluster):
    """The nodes have an image with the default name and, like the real one, Python but no tools for netfilter."""
    image = cluster.build_image("python:3", {"/usr/bin/python3": PYTHON, **{path: path for path in PYTHON_PATHS}})
    for node in cluster.nodes:
        cluster.exec(node, "ctr", "--namespace=k8s.io", "images", "tag", "--force", image, DEFAULT_IMAGE)
    return cluster


@pytest.fixture(scope="module")
def bare(with_image):
    for node in with_image.nodes.values():
        node.exec("sh", "-ec", STRIP)
        assert node.run("sh", "-c", "command -v python3 || command -v iptables-save || command -v nft").returncode
        wait_until(lambda node=node: node.run("pgrep", "-x", "sshd").returncode, "sshd has ended")
    return with_image


def test_a_pod_sees_what_ssh_sees(with_image):
    cluster, stored = with_image, "/srv/applied/kube_nat_chains.json"
    # Only an audit that reads the node's state directory, behind an absolute link, fails because of this file.
    cluster.exec("node2", "sh", "-ec", "mount -t tmpfs -o mode=700 tmpfs /srv; ln -s /srv /var/lib/nodenet")
    cluster.nodes["node2"].write(stored, json.dumps({LAST_APPLIED.key: 999}))
    try:
        over_ssh = cluster.playbook("verify").failed("2 nodes: ", "1 ok", "newer"), report(cluster)
        in_pods = through_pods(cluster, "verify").failed("2 nodes: ", "1 ok", "newer"), report(cluster)
    finally:
        cluster.exec("node2", "sh", "-ec", "rm /var/lib/nodenet; umount /srv")
    assert json.dumps(in_pods[1]["findings"]).replace("/proc/1/root/srv", "/var/lib/nodenet") == json.dumps(
        over_ssh[1]["findings"])
    assert in_pods[1]["summaries"] == over_ssh[1]["summaries"]


def test_one_command_finds_a_damaged_node_and_leaves_no_pod(bare):
    with without_rules_of_web(bare, "node2"):
        run = through_pods(bare, "verify").failed("2 nodes: ", "1 ok", "default/web")
    assert {host for finding in report(bare)["findings"] for host in finding["nodes"]} == {"node2"}, run.text


def test_a_healthy_cluster_is_ok_with_real_connections_and_a_cordoned_node(bare):
    bare.kubectl("cordon", "node2")
    bare.kubectl("taint", "--overwrite", "node", "node2", "example.com/repair=:NoSchedule")
    run = through_pods(bare, "verify", "--check", nodenet_connect=True).ok()
    assert "\n2 nodes: 2 ok\n" in run.stdout and "WARNING" not in run.text, run.text
    # The scheduler may have put both pods of web on one node, which then has no other node to connect to.
    assert re.search(r"check real connections.*\n(skipping.*\n)?ok: ", run.stdout), run.text
    assert {(finding["severity"], finding["code"]) for finding in report(bare)["findings"]} <= {
        ("note", "not-connected")}, run.text


def test_explain_has_pods_only_on_the_nodes_that_it_reads(bare):
    def nodes_with_pods():
        events = json.loads(bare.kubectl("get", "events", "--namespace=explain", "-ojson"))["items"]
        return {event["source"].get("host") for event in events if event["involvedObject"]["kind"] == "Pod"}

    add_namespace(bare, "explain")
    client = f"default/{pod_on(bare, 'node2', 'app=client')}"
    through_pods(bare, "explain", source=client, destination="192.0.2.12:10250", nodenet_pod_namespace="explain").ok()
    assert wait_until(nodes_with_pods, "the kubelet has reported the pod") == {"node2"}
    run = through_pods(bare, "explain", source=client, destination="default/web", nodenet_connect=True).ok()
    assert "Answer: Yes." in run.flat and "WARNING" not in run.text, run.text


def test_explain_reads_the_resolv_conf_of_a_real_container(bare):
    # This cluster has no DNS.
    run = through_pods(bare, "explain", source=f"default/{pod_on(bare, 'node2', 'app=client')}", destination="web:80")
    run.failed("Answer: No.", "resolv.conf (10.96.0.10) answers the query for web.default.svc.cluster.local")
    assert "is assumed" not in run.flat, run.text


def test_collect_and_readiness_write_nothing_on_the_nodes(bare):
    through_pods(bare, "collect").ok()
    archive = f"{bare.home}/.nodenet/collected.tar.gz"
    # A pod in this namespace would be refused.
    run = through_pods(bare, "verify", nodenet_saves=archive, nodenet_cluster_file=archive,
                       nodenet_pod_namespace="missing").ok()
    assert "\n2 nodes: 2 ok\n" in run.stdout, run.text
    run = through_pods(bare, "nftables_readiness")
    assert "2 nodes: " in run.stdout and "Could not be checked: node" not in run.flat, run.text
    for node in bare.nodes.values():
        assert node.run("sh", "-c", "ls -d /var/lib/nodenet /run/nodenet /root/.ansible").stdout == ""


def test_the_rights_in_the_manual_suffice_for_any_inventory(bare):
    manual = (readme.TOP / "docs/security.md").read_text()
    reader, pods = (yaml.safe_load(text) for text in re.findall(r"(?s)```yaml\n(apiVersion: rbac.*?)```", manual))
    namespace = pods["metadata"]["namespace"]
    create(bare, reader, pods, namespace=namespace)
    # The token itself has no other right than to act as the auditor, and only the proxy knows the server's name.
    bare.kubectl("create", "serviceaccount", "login")
    bare.kubectl("create", "clusterrole", "login", "--verb=impersonate", "--resource=users", "--resource-name=auditor")
    bare.kubectl("create", "clusterrolebinding", "login", "--clusterrole=login", "--serviceaccount=default:login")
    bare.ctl.start("proxy", "python", "-c", PROXY)
    bare.kubectl("create", "clusterrolebinding", "auditor", f"--clusterrole={reader['metadata']['name']}",
                 "--user=auditor")
    config = json.loads(bare.kubectl("config", "view", "--raw", "-ojson"))
    config["users"][0]["user"] = {"token": bare.kubectl("create", "token", "login").strip(), "as": "auditor"}
    config["clusters"][0]["cluster"].update({"server": "https://kubernetes:6443",
                                             "proxy-url": "http://user:word@127.0.0.1:3128"})
    (bare.home / "auditor.conf").write_text(json.dumps(config))
    (bare.home / "own.yml").write_text(OWN_PLAYBOOK)
    (bare.home / "static.yml").write_text(yaml.safe_dump({"all": {
        "hosts": {"first": {"ansible_host": "192.0.2.11"}, "Node2.example.com": {}, "left-out": {}},
        "vars": {"nodenet_cluster_api": {"kubeconfig": "auditor.conf"}, "ansible_connection": "local",
                 "ansible_user": "nobody", "ansible_become": True, "ansible_become_user": "nobody",
                 "ansible_python_interpreter": "/opt/none", "ansible_remote_tmp": "/proc/none"}}}))
    command = ("ansible-playbook", "-i", "static.yml", "own.yml", "--limit=!left-out")

    refused = bare.ctl.run(*command)
    assert (f"lacks these rights in the namespace {namespace}: create pods, deletecollection pods, get pods/exec, "
            "create pods/exec") in refused.stdout and refused.returncode, refused.stdout
    bare.kubectl("create", "rolebinding", "auditor", f"--namespace={namespace}", f"--role={pods['metadata']['name']}",
                 "--user=auditor")
    done = bare.ctl.run(*command)
    assert "\n2 nodes: 2 ok\n" in done.stdout and "later: local /opt/none 0 pods" in done.stdout, done.stdout
    assert "WARNING" not in done.stderr and not own_objects(bare), done.stderr


def test_a_balancer_a_proxy_and_short_certificates_stop_no_command(bare, tmp_path):
    for name in ("ca.crt", "ca.key"):
        (bare.home / name).write_text(bare.exec("node1", "cat", f"/etc/kubernetes/pki/{name}"))
    config = json.loads(bare.kubectl("config", "view", "--raw", "-ojson"))
    config["users"][0]["user"] = kubeconfig_user(bare.home, 8)
    config["clusters"][0]["cluster"].update({"server": "https://127.0.0.1:16443", "tls-server-name": "kubernetes"})
    (bare.home / "short.conf").write_text(json.dumps(config))
    (tmp_path / "slow").write_text('#!/bin/sh\n[ "$1" = -c ] || sleep 14\nexec /usr/bin/python3.real "$@"\n')
    (tmp_path / "slow").chmod(0o755)
    image = bare.build_image("slow:1", {"/usr/bin/python3": tmp_path / "slow", "/usr/bin/python3.real": PYTHON,
                                        **{path: path for path in PYTHON_PATHS}})
    variables = ("env", "KUBECONFIG=short.conf", "HTTPS_PROXY=http://127.0.0.1:9")
    network = bare.ctl.network
    with balancer(network.listen("127.0.0.1", 16443), lambda: network.connect("192.0.2.11", 6443)) as between:
        between.idle_limit = 10
        bare.ctl.exec(*variables, "kubectl", "exec", pod_on(bare, "node2", "app=client"), "--", "sleep", "14")
        done = bare.ctl.run(*variables, *readme.AUDIT, "-e", f"nodenet_access=pod nodenet_pod_image={image}")
    assert "\n2 nodes: 2 ok\n" in done.stdout and "WARNING" not in done.stderr, done.stdout + done.stderr
    assert not own_objects(bare)


def test_a_lost_packet_is_followed_through_pods(bare):
    iptables = ("exec", "--namespace=kube-system", pod_on(bare, "node2", "k8s-app=kube-proxy", "kube-system"), "--",
                "iptables", "-t", "raw")
    rule = ("PREROUTING", "-p", "tcp", "--dport", "80", "-j", "DROP")
    bare.kubectl(*iptables, "-I", *rule)
    try:
        through_pods(bare, "explain", source=f"default/{pod_on(bare, 'node2', 'app=client')}", nodenet_connect=True,
                     destination="default/web").failed("Answer: No.", "request node2 in ", "is lost within node2")
    finally:
        bare.kubectl(*iptables, "-D", *rule)


def test_refusals_have_their_cause_and_fix(bare):
    add_namespace(bare, "baseline", **{"pod-security.kubernetes.io/enforce": "baseline"})
    through_pods(bare, "verify", nodenet_pod_namespace="baseline").failed(
        "Pod Security", "kubectl label --overwrite namespace baseline pod-security.kubernetes.io/enforce=privileged")
    add_namespace(bare, "full")
    create(bare, {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "none"},
                  "spec": {"hard": {"pods": 0}}}, namespace="full")
    bare.kubectl("wait", "--namespace=full", "quota/none", "--for=jsonpath={.status.used.pods}=0")
    run = through_pods(bare, "verify", nodenet_pod_namespace="full").failed("a quota, ", "exceeded quota: none")
    assert "Pod Security" not in run.flat


def test_a_node_without_a_pod_fails_alone(bare):
    (bare.home / "host_vars").mkdir(exist_ok=True)
    (bare.home / "host_vars/node2.yml").write_text("nodenet_pod_image: localhost/missing:1\n")
    create(bare, *({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}}
                   for name, labels in {"silent": {}, "windows": {"kubernetes.io/os": "windows"}}.items()))
    try:
        through_pods(bare, "verify").failed(
            "4 nodes: ", "3 failed", "cannot pull the image localhost/missing:1. Set nodenet_pod_image",
            "the node is NotReady", "the node runs windows")
    finally:
        (bare.home / "host_vars/node2.yml").unlink()
        bare.kubectl("delete", "nodes", "silent", "windows")


def test_a_node_whose_pod_hangs_fails_alone(bare, tmp_path):
    python = tmp_path / "python3"
    python.write_text("#!/bin/sh\nexec sleep 900\n")
    python.chmod(0o755)
    (bare.home / "host_vars").mkdir(exist_ok=True)
    (bare.home / "host_vars/node2.yml").write_text(yaml.safe_dump(
        {"nodenet_pod_image": bare.build_image("hangs:1", {"/usr/bin/python3": python}), "nodenet_node_timeout": 3}))
    try:
        through_pods(bare, "verify").failed("2 nodes: ", "1 failed", "no answer within 3 seconds")
    finally:
        (bare.home / "host_vars/node2.yml").unlink()


def test_a_run_deletes_only_its_own_pods_also_after_a_failure_and_ctrl_c(bare):
    pid = start_long_audit(bare, "interrupted")
    others = {item["metadata"]["uid"] for item in own_objects(bare)}
    bare.playbook("verify", nodenet_access="pod", nodenet_connect="perhaps").failed("neither true nor false")
    assert {item["metadata"]["uid"] for item in own_objects(bare)} == others
    bare.exec("ctl", "kill", "-INT", pid)
    wait_until(lambda: not bare.ctl.is_running(pid), "Ansible has ended")
    assert not own_objects(bare)

    bare.exec("ctl", "kill", "-KILL", start_long_audit(bare, "killed"))
    wait_until(lambda: not own_objects(bare), "the pods of a killed Ansible are deleted", 30)


def test_the_deadline_removes_what_a_lost_controller_leaves(bare):
    pid = start_long_audit(bare, "lost", "-e", "nodenet_pod_deadline=40")
    keeper = bare.exec("ctl", "pgrep", "--newest", "--full", "background.server").strip()
    bare.exec("ctl", "kill", "-KILL", keeper, pid)
    assert len(own_objects(bare)) == 3
    wait_until(lambda: not own_objects(bare), "the cluster has deleted the pods and their Job")
    for node in bare.nodes.values():
        wait_until(lambda node=node: node.run("pgrep", "-x", "python3").returncode, "the process of the pod has ended")
