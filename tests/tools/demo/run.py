# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""``make demo``: reviews a change of two simulated nodes, refuses its loss, writes the rest, and rolls it back.
Then a write breaks a real connection, and undoes itself.

It runs the README's play, and stops if that or a connection has another result than the demo describes.
check.sh starts it in new mount, network and PID namespaces, so only its files in a temporary directory remain.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
FILES = HERE.parents[2] / "playbooks/files"
#: Ansible prints only the tasks that change a node or fail.
ANSIBLE = {"ANSIBLE_DISPLAY_OK_HOSTS": "false", "ANSIBLE_DISPLAY_SKIPPED_HOSTS": "false", "ANSIBLE_NOCOWS": "true",
           "ANSIBLE_CALLBACK_RESULT_FORMAT": "yaml", "ANSIBLE_FORCE_COLOR": str(sys.stdout.isatty())}
SERVERS = ("outside", "web-1", "web-2")
FLOATING_IP = "[{external: 192.0.2.25, internal: 10.244.2.11, announce: true, outgoing: true, ports: [8080]}]"
#: The file, and the old and new text of each edit.
WINDOW = [("cluster.yml", "[10.244.1.11]", "[10.244.2.11]"),
          ("inventory.yml", "masquerade: false", "masquerade: true"),
          ("inventory.yml", "mappings: []", "mappings: " + FLOATING_IP),
          ("inventory.yml", "block_cidrs: []", "block_cidrs: [10.96.0.0/12, 203.0.113.0/24]")]
CORRECTION = [("inventory.yml", "10.96.0.0/12, 203.0.113.0/24]", "10.96.0.0/12]")]
#: No review can know that nothing listens in the pod job.
DEAD_ENDPOINT = [("cluster.yml", "[10.244.2.11]", "[10.245.1.11]")]
#: The client's error if a packet circles until its TTL ends, if it is dropped, or if nobody has its address.
LOOPS, IS_DROPPED, IS_UNUSED = "No route to host", "timed out", "no reply"


class Connection(NamedTuple):
    """A request, and a part of what the client prints before and after the change."""

    title: str
    client: str
    destination: str
    before: str
    after: str
    #: An undo takes the edits back, but not what the cluster has done.
    is_of_cluster: bool = False


CONNECTIONS = [Connection("the Service shop/web", "outside", "10.96.0.80:80", "web-1", "web-2", is_of_cluster=True),
               Connection("a pod of the second pool", "job", "203.0.113.10:8080", IS_DROPPED, "192.0.2.11"),
               Connection("the floating IP of web-2", "outside", "192.0.2.25:8080", IS_UNUSED, "web-2"),
               Connection("another port of it", "outside", "192.0.2.25:8081", IS_UNUSED, IS_DROPPED),
               Connection("web-2 to the outside", "web-2", "203.0.113.10:8080", "192.0.2.12", "192.0.2.25"),
               Connection("an unused service address", "outside", "10.96.0.99:80", LOOPS, IS_DROPPED)]


def main() -> None:
    os.chdir(tempfile.mkdtemp(prefix="nodenet-demo-"))
    for name in ("inventory.yml", "cluster.yml", "site.yml"):
        shutil.copy(HERE / name, name)
    step("1. Create two nodes with pods, a router and a host outside, and write the first rules")
    create_network()
    playbook("site.yml", is_quiet=True)
    connect(is_changed=False, has_new_pod=False)
    step("2. Make an edit for each of the four modules. One breaks an expectation, so the review fails")
    edit(WINDOW)
    output = playbook("site.yml", "--check", "-e", "nodenet_dir=refused", fails=True)
    if not all(text in output for text in ("LOSS", "in use: ", "BREAK")):
        sys.exit("The review has failed, but not for a loss in use and the expectation.")
    step("3. Take that range out, review again, and write what the review has shown")
    edit(CORRECTION)
    playbook("site.yml", "--check", is_quiet=True)
    playbook("site.yml", "-e", "nodenet_plan=reports/review.json", only_result=True)
    connect(is_changed=True)
    step("4. Roll back. The edits are undone, and shop/web keeps its present pod")
    playbook("metal.nodenet.rollback", only_result=True)
    connect(is_changed=False)
    step("5. Give shop/web a pod that does not listen. The review passes, but the write tries the connections")
    edit(DEAD_ENDPOINT)
    output = playbook("site.yml", fails=True, only_result=True)
    if "1 broken by this run" not in output:
        sys.exit("The write has failed, but not for a broken connection.")
    connect(is_changed=False)

    page = Path("refused/review.html").resolve()
    if "blocked range 203.0.113.0/24" not in page.read_text(encoding="utf-8"):
        sys.exit(f"{page} does not show the refused range.")
    step("The demo has succeeded. Its nodes are removed. Open the page of the refused review in a browser:")
    print(page)


def step(title: str) -> None:
    print(f"\n=== {title}", flush=True)


def create_network() -> None:
    if os.getpid() != 1:
        sys.exit("Start this with make demo. It needs namespaces of its own, because it mounts over /run.")
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)
    subprocess.run([HERE / "network.sh"], check=True)
    for name in SERVERS:
        subprocess.Popen(["ip", "netns", "exec", name, sys.executable, FILES / "pod_server.py", name, "8080", "5353"])
    end = time.monotonic() + 60
    while not all(subprocess.check_output(["ip", "netns", "exec", name, "ss", "-Hltn"]) for name in SERVERS):
        if time.monotonic() > end:
            sys.exit("The servers of the pods do not listen after 60 seconds.")
        time.sleep(0.1)


def edit(edits: list[tuple[str, str, str]]) -> None:
    for name, old, new in edits:
        text = Path(name).read_text()
        Path(name).write_text(text.replace(old, new))
        print(f"{name:<14}", next(line.strip() for line in text.splitlines() if old in line).replace(old, new))


def playbook(name: str, *options: str, is_quiet: bool = False, fails: bool = False, only_result: bool = False) -> str:
    """Run a playbook, and return its output. Exit if its result is not the expected one."""
    command = ["ansible-playbook", "-i", "inventory.yml", name, *options]
    print("$", *command, *([">/dev/null"] if is_quiet else []),
          *(["| sed -n '/^result /,$p'"] if only_result else []), flush=True)
    done = subprocess.run(command, env={**os.environ, **ANSIBLE}, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=900, check=False)
    is_expected = bool(done.returncode) == fails
    if not (is_quiet and is_expected):
        start = done.stdout.find("\nresult ") + 1 if only_result and is_expected else 0
        print(done.stdout[start:].rstrip(), flush=True)
    if not is_expected:
        sys.exit(f"The playbook {name} has ended with the unexpected code {done.returncode}.")
    return done.stdout


def connect(is_changed: bool, has_new_pod: bool = True) -> None:
    """Open each connection, and print who answers. Exit if that is not the expected host."""
    print("\nReal connections:")
    for connection in CONNECTIONS:
        is_after = has_new_pod if connection.is_of_cluster else is_changed
        expected = connection.after if is_after else connection.before
        done = subprocess.run(["ip", "netns", "exec", connection.client, sys.executable, FILES / "service_client.py",
                               f"http://{connection.destination}", "--times=1",
                               f"--timeout={1 if expected in (IS_DROPPED, IS_UNUSED) else 20}"],
                              capture_output=True, text=True, timeout=60, check=False)
        answer = done.stdout.strip().replace(" (1)", "")
        if expected == LOOPS:
            answer = answer.replace(f"[Errno 113] {LOOPS}", "the packet runs in a loop")
        print(f"  {connection.title:<26} {answer}", flush=True)
        if expected not in done.stdout:
            sys.exit(f"Expected: {expected}")


if __name__ == "__main__":
    main()
