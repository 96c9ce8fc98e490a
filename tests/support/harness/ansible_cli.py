# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Run ``ansible``, ``ansible-playbook`` and ``ansible-inventory`` quickly.

Most plays of the tests take less time than it takes to import Ansible. So a server process imports Ansible once, and
each run is a fork of the server. If ``preloading.py`` allows it, the server has also imported the collection.
With ``NODENET_NO_PATCHES``, each run is a new process.
"""

from __future__ import annotations

import ctypes
import functools
import gc
import importlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import warnings
from collections.abc import Mapping
from pathlib import Path

from support.harness import preloading


def run_ansible(program: str, *arguments: str, folder: Path | None = None,
                environment: Mapping[str, str] | None = None,
                collections: str = "", namespace: str = "") -> subprocess.CompletedProcess[str]:
    """Run ``ansible``, ``ansible-playbook`` or ``ansible-inventory`` in ``folder``.

    ``environment`` has additional variables. For settings that Ansible reads when it is imported, such as
    ``ANSIBLE_FORKS``, use an option instead. ``collections``: where Ansible finds another version of the collection.
    ``namespace``: the network namespace of the controller.
    """
    assert not os.environ.get("TEST_IS_UNMARKED"), "this slow test starts Ansible, so it needs the marker play"
    if not preloading.HAS_PATCHES:
        enter = ["nsenter", f"--net=/run/netns/{namespace}"] if namespace else []
        return subprocess.run([*enter, Path(sys.executable).with_name(program), *arguments], cwd=folder, check=False,
                              env={**_environment(collections), **(environment or {})}, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True)
    with tempfile.TemporaryFile("w+") as stdout, tempfile.TemporaryFile("w+") as stderr:
        is_preloaded = preloading.is_allowed and not collections
        request = {"argv": [program, *arguments], "folder": str(folder or Path.cwd()), "namespace": namespace,
                   "environment": {**os.environ, **preloading.node_environment(is_preloaded), **(environment or {})},
                   "output": [f"/proc/{os.getpid()}/fd/{file.fileno()}" for file in (stdout, stderr)]}
        server = _server(collections, is_preloaded)
        assert server.stdin and server.stdout
        server.stdin.write(json.dumps(request) + "\n")
        server.stdin.flush()
        try:
            code = int(server.stdout.readline())
        except BaseException:
            # The test has reached its time limit. The next test must not get the exit code of this run.
            _server.cache_clear()
            os.killpg(server.pid, signal.SIGTERM)
            server.wait()
            raise
        return subprocess.CompletedProcess([program, *arguments], code, stdout.read(), stderr.read())


def _environment(collections: str) -> dict[str, str]:
    environment = {**os.environ, **preloading.node_environment(is_preloaded=False)}
    if collections:
        environment["ANSIBLE_COLLECTIONS_PATH"] = f"{collections}:{sys.prefix}/collections"
    return environment


@functools.cache
def _server(collections: str, is_preloaded: bool) -> subprocess.Popen[str]:
    """Start the server. It ends with this process, when its standard input is closed."""
    return subprocess.Popen([sys.executable, "-m", __name__, json.dumps(is_preloaded)], cwd=Path(__file__).parents[2],
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True,
                            env=_environment(collections))


def _serve(is_preloaded: bool) -> None:
    """Run each request of standard input in a child process, and answer with its exit code."""
    import ansible.cli.playbook  # noqa: F401
    from ansible.plugins.loader import init_plugin_loader

    # Ansible does this again in each run, but finds the result of the second import.
    init_plugin_loader()
    import ansible_collections.ansible.builtin  # noqa: F401

    warnings.filterwarnings("ignore", "AnsibleCollectionFinder has already been configured")
    _preload()
    if is_preloaded:
        _preload_collection()
    for line in sys.stdin:
        child = os.fork()
        if child == 0:
            _run(**json.loads(line))
        print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)


def _preload() -> None:
    """Do the work that each run, or each of its workers, would repeat."""
    import ansible.executor.task_executor  # noqa: F401
    import netaddr  # noqa: F401
    from ansible.plugins import loader

    # Not the vars plugins: Ansible would take them for set up, and read no host_vars and group_vars.
    for plugins in (loader.connection_loader, loader.shell_loader, loader.become_loader, loader.callback_loader,
                    loader.inventory_loader, loader.strategy_loader):
        list(plugins.all(class_only=True))

    # Runs are short, and the garbage collector would copy the memory of each fork.
    gc.disable()


def _preload_collection() -> None:
    """Import the code of writing and reviewing, and build the archive for nodes."""
    from ansible import constants
    from ansible_collections.metal.nodenet.plugins.plugin_utils.common.node import agent_archive

    for package in ("module_utils", "modules", "plugin_utils.common", "plugin_utils.change", "plugin_utils.preview"):
        preloading.import_package(package, without=("role/summary.py", "role/looking.py", "role/judging.py"))
    assert not [name for name in sys.modules if name.endswith(".role.summary")], "it keeps the state of its run"
    _load_plugins()
    _parse_roles()
    preloading.cache_templates(Path(constants.DEFAULT_LOCAL_TMP, "templates"))
    agent_archive.archive_sha256()
    agent_archive.archive_as_text()
    # Each run also finds the modules that earlier runs have packed.
    Path(constants.DEFAULT_LOCAL_TMP, "ansiballz_cache").mkdir()


def _load_plugins() -> None:
    """Load the plugins that each worker would load for itself."""
    from ansible.plugins import loader

    loader.connection_loader.get("metal.nodenet.netns", class_only=True)
    loader.connection_loader.get("local", class_only=True)
    loader.shell_loader.get("sh")
    for name in ("filter.core", "filter.mathstuff", "test.core", "test.files", "action.normal"):
        importlib.import_module(f"ansible.plugins.{name}")


def _parse_roles() -> None:
    """Parse the YAML files of the roles and playbooks. A run gets each result once, because it may change it."""
    import ansible_collections.metal.nodenet as collection
    from ansible.parsing import dataloader
    from ansible_collections.metal.nodenet.plugins.plugin_utils.common.runtime.templating import HAS_TRUST

    if not HAS_TRUST:
        return
    from ansible.template import is_trusted_as_template

    top, load = Path(collection.__path__[0]), dataloader.DataLoader.load
    parsed = {str(path): dataloader.DataLoader().load_from_file(str(path), unsafe=True, trusted_as_template=True)
              for pattern in ("roles/*/**/*.yml", "playbooks/*.yml", "playbooks/tasks/*.yml")
              for path in top.glob(pattern)}

    def load_parsed(self, data, file_name=None, *arguments, **options):
        if file_name in parsed and is_trusted_as_template(data):
            return parsed.pop(file_name)
        return load(self, data, file_name, *arguments, **options)

    dataloader.DataLoader.load = load_parsed


def _run(argv: list[str], folder: str, environment: dict[str, str], output: list[str], namespace: str) -> None:
    from ansible import constants
    from ansible.cli.adhoc import AdHocCLI
    from ansible.cli.inventory import InventoryCLI
    from ansible.cli.playbook import PlaybookCLI

    for descriptor, path in enumerate(output, 1):
        os.dup2(os.open(path, os.O_WRONLY), descriptor)
    if namespace:
        with open(f"/run/netns/{namespace}", "rb") as file:
            assert ctypes.CDLL(None).setns(file.fileno(), 0) == 0
    os.chdir(folder)
    os.environ.clear()
    os.environ.update(environment)
    # A run has its own temporary directory, as usual.
    of_server = Path(constants.DEFAULT_LOCAL_TMP)
    own = constants.DEFAULT_LOCAL_TMP = tempfile.mkdtemp(dir=of_server.parent)
    # It begins with the files of _preload_collection.
    for path in of_server.glob("ansiballz_cache/*"):
        # Two tests can have their own modules with the same name.
        if not path.name.startswith(("ansible.modules.", "ansible_collections.metal.nodenet.")):
            path.unlink()
    for path in of_server.iterdir():
        Path(own, path.name).symlink_to(path)
    # The default is 0.001 seconds, which takes a noticeable part of the processor time.
    constants.DEFAULT_INTERNAL_POLL_INTERVAL = 0.01
    programs = {"ansible": AdHocCLI, "ansible-inventory": InventoryCLI, "ansible-playbook": PlaybookCLI}
    code = 70
    try:
        programs[argv[0]].cli_executor(argv)
    except SystemExit as stop:
        code = int(stop.code or 0)
        if reviews := sys.modules.get("ansible_collections.metal.nodenet.plugins.plugin_utils.change.role.summary"):
            reviews.finish_command()
        if hosts := sys.modules.get("ansible_collections.metal.nodenet.plugins.plugin_utils.common.node.membership"):
            hosts.fail_without_nodes()
    finally:
        shutil.rmtree(own)
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(code)


if __name__ == "__main__":
    _serve(json.loads(sys.argv[1]))
