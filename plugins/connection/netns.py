# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The connection plugin ``metal.nodenet.netns``."""

from __future__ import annotations

DOCUMENTATION = r"""
name: netns
short_description: Run tasks in a network namespace of the controller
description:
  - Uses a named network namespace of the controller as an Ansible host. All commands of a task run in the namespace,
    with C(ip netns exec).
  - A network namespace has its own interfaces, addresses, routes, iptables rules, IP sets and connection tracking. This
    is enough to test playbooks for this collection without containers or virtual machines.
  - Files, processes and users are those of the controller. A file that a task copies to the host is copied on the
    controller.
author:
  - the metal.nodenet authors (!UNKNOWN)
version_added: 0.1.0
options:
  netns:
    description:
      - Name of the network namespace. C(ip netns list) prints the existing ones.
      - It can contain letters, digits, C(.), C(_) and C(-), and must not start with C(.) or C(-).
    type: str
    default: inventory_hostname
    vars:
      - name: inventory_hostname
      - name: ansible_host
      - name: ansible_netns_name
  ip_executable:
    description:
      - The C(ip) command of iproute2, as a path or a name. Names are searched in E(PATH), C(/usr/sbin) and C(/sbin).
    type: str
    default: ip
    vars:
      - name: ansible_netns_ip_executable
  become_success_timeout:
    description:
      - Seconds to wait until become succeeds. For values below 1, the default is used.
    type: int
    default: 10
    vars:
      - name: ansible_netns_become_success_timeout
  become_strip_preamble:
    description:
      - Remove the output of become before the output of the command. Disable this to find out why become fails.
    type: bool
    default: true
    vars:
      - name: ansible_netns_become_strip_preamble
extends_documentation_fragment:
  - connection_pipelining
notes:
  - Ansible must run as root, because only root can enter a network namespace. With become, a task enters the namespace
    first and then changes the user.
  - The remote user is ignored, as in the connection plugin P(ansible.builtin.local#connection).
  - The plugin does not create namespaces. Use C(ip netns add).
seealso:
  - plugin: ansible.builtin.local
    plugin_type: connection
    description: The same without a network namespace.
"""

EXAMPLES = r"""
# An inventory with two network namespaces.
all:
  vars:
    ansible_connection: metal.nodenet.netns
    # All namespaces can use the Python that runs Ansible.
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  hosts:
    # By default, the name of the namespace is the name of the host.
    node-1:
    node-2:
      ansible_netns_name: second-node
"""

import os
import re
import shlex
import shutil
import subprocess

import ansible.constants as C
from ansible.errors import AnsibleConnectionFailure
from ansible.plugins.connection.local import Connection as LocalConnection

#: iproute2 has a file for each named network namespace in this directory.
NETNS_DIR = "/run/netns"

#: Names that are safe as a file name, as an argument of a command and in a shell.
_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._-]{0,254}")


class Connection(LocalConnection):
    """The connection plugin ``local``, with all commands in a network namespace."""

    transport = "metal.nodenet.netns"
    has_pipelining = True

    def _connect(self) -> Connection:
        if not self._connected:
            self._enter = [*self._ip_netns(), "exec", self._existing_namespace()]
            self._test_namespace()
        super()._connect()
        return self

    def exec_command(self, cmd: str, in_data: bytes | None = None, sudoable: bool = True) -> tuple[int, bytes, bytes]:
        """Run a command line, which can include become, in the namespace."""
        self._connect()
        shell = C.DEFAULT_EXECUTABLE or "/bin/sh"
        # Controllers often set this variable. With it, Python reads a pipelined module with one system call per byte.
        command = ["env", "-u", "PYTHONUNBUFFERED", *self._enter, shell, "-c", cmd]
        result: tuple[int, bytes, bytes] = super().exec_command(
            shlex.join(command), in_data=in_data, sudoable=sudoable
        )
        return result

    def _ip_netns(self) -> list[str]:
        name = self.get_option("ip_executable")
        path = os.pathsep.join([os.environ.get("PATH", os.defpath), "/usr/sbin", "/sbin"])
        found = shutil.which(name, path=path)
        if found is None:
            raise AnsibleConnectionFailure(
                f"ip_executable: there is no executable {name!r} on the controller. Install iproute2, or set the "
                "variable ansible_netns_ip_executable."
            )
        return [found, "netns"]

    def _existing_namespace(self) -> str:
        name: str = self.get_option("netns")
        if not _NAME.fullmatch(name):
            raise AnsibleConnectionFailure(
                f"netns: {name!r} is not a valid name of a network namespace. Use letters, digits, '.', '_' and '-', "
                "and start with a letter, a digit or '_'."
            )
        if not os.path.exists(os.path.join(NETNS_DIR, name)):
            raise AnsibleConnectionFailure(
                f"There is no network namespace {name!r} on the controller ({NETNS_DIR}/{name} does not exist). "
                f"Create it with: ip netns add {name}"
            )
        return name

    def _test_namespace(self) -> None:
        """Enter the namespace once, so that a failure is reported as a connection error and not as a failed command."""
        try:
            tried = subprocess.run([*self._enter, "true"], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                                   check=False)
        except OSError as error:
            raise AnsibleConnectionFailure(f"{self._enter[0]} cannot be executed: {error}") from error
        if tried.returncode != 0:
            hint = "" if os.geteuid() == 0 else " (Ansible must run as root)"
            raise AnsibleConnectionFailure(
                f"Cannot enter the network namespace {self._enter[-1]!r}: "
                f"{tried.stderr.strip() or f'exit code {tried.returncode}'}{hint}"
            )
