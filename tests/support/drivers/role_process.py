# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The process behind ``role.py``. It imports Ansible and the collection once, and forks for each run.

A run talks to its test in lines of JSON, over the standard streams that this process has had at its start.
"""

from __future__ import annotations

import atexit
import ctypes
import gc
import importlib
import io
import json
import marshal
import os
import shutil
import signal
import sys
import tempfile
import traceback
import warnings
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any, ClassVar, NoReturn

import ansible.constants as C
from ansible.cli.playbook import PlaybookCLI
from ansible.errors import AnsibleConnectionFailure
from ansible.executor.process.worker import WorkerProcess
from ansible.module_utils import basic
from ansible.parsing.dataloader import DataLoader
from ansible.plugins import loader, strategy
from ansible.utils.path import cleanup_tmp_file
from jinja2 import Environment

_PLUGINS = "ansible_collections.metal.nodenet.plugins"
#: It reads the state of its run when it is imported.
_SUMMARY = f"{_PLUGINS}.plugin_utils.change.role.summary"
_NETNS = "metal.nodenet.netns"
_FROM_TEST, _TO_TEST = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(1), "w")
_LIBC = ctypes.CDLL(None, use_errno=True)
_TEMPLATES: dict[tuple[str, bool], Any] = {}


def _plugin(name: str) -> Any:
    return importlib.import_module(f"{_PLUGINS}.{name}")


def _tell(**event: Any) -> None:
    _TO_TEST.write(json.dumps(event, default=str) + "\n")
    _TO_TEST.flush()


def _ask(**event: Any) -> Any:
    """Return the result that a hook of the test has made up, if any. Cause the fault that it has asked for."""
    _tell(**event)
    answer = json.loads(_FROM_TEST.readline())
    if answer == "killed":
        sys.stdout.flush()
        os.kill(os.getpid(), signal.SIGKILL)
    if answer == "unreachable":
        raise AnsibleConnectionFailure("the test has cut the connection")
    return answer


def _enter(namespace: str) -> None:
    with open(f"/run/netns/{namespace}", "rb") as file:
        if _LIBC.setns(file.fileno(), 0) != 0:
            raise OSError(ctypes.get_errno(), f"setns {namespace}")


class _Command(PlaybookCLI):
    """``ansible-playbook`` with the files of the collection already parsed."""

    #: By real path. A run gets each of them once, because it may change it.
    parsed: ClassVar[dict[str, Any]] = {}

    def _play_prereqs(self) -> tuple[Any, ...]:
        files, *others = super()._play_prereqs()
        load = files.load_from_file

        def load_parsed(path: str, *arguments: Any, **options: Any) -> Any:
            real_path = os.path.realpath(files.path_dwim(path))
            if options.get("trusted_as_template") and real_path in self.parsed:
                return self.parsed.pop(real_path)
            return load(path, *arguments, **options)

        files.load_from_file = load_parsed
        return files, *others


class _InlineWorker(WorkerProcess):
    """Runs a task on one host in the main process."""

    exitcode = 0

    def start(self) -> None:
        # Ansible changes these objects while it runs a task.
        self._task, self._play_context = self._task.copy(exclude_tasks=True), self._play_context.copy()
        host = type(self._host)(self._host.name, gen_uuid=False)
        vars(host).update(vars(self._host))
        self._host, self._task_vars = host, dict(self._task_vars)
        run = sys.modules[WorkerProcess.__module__]
        # Ansible expects that the streams of a task stay empty.
        run.sys = SimpleNamespace(stdout=io.StringIO(), stderr=io.StringIO())
        with run._task.TaskContext(self._task):
            self._run()

    def is_alive(self) -> bool:
        return False


class _Transport:
    """Runs the modules of the collection in forks of the run."""

    def __init__(self) -> None:
        self._python, self._code = (_plugin(f"plugin_utils.common.runtime.{name}") for name in ("python", "code"))
        connection = loader.connection_loader.get(_NETNS, class_only=True)
        send_command = connection.exec_command
        # The time limit of a node wraps this method.
        connection.exec_command = lambda own, command, *more, **options: (
            command() if callable(command) else send_command(own, command, *more, **options))
        self._send_module, self._python.run_from_archive = self._python.run_from_archive, self.run

    def run(self, action: Any, module: str, arguments: Mapping[str, Any],
            variables: Mapping[str, Any] | None) -> dict[str, Any]:
        """Replace ``run_from_archive``."""
        task, variables = action._task, variables or {}
        host = str(task.delegate_to or variables["inventory_hostname"])
        result = _ask(execution={"host": host, "command": module, "arguments": arguments, "is_check": task.check_mode})
        if result:
            return dict(result)
        of_host = variables["ansible_delegated_vars"][host] if task.delegate_to else variables
        is_usual = action._connection.transport == _NETNS and not task.async_val
        if is_usual and of_host.get("ansible_python_interpreter") == sys.executable:
            result = self._run_in_fork(action, module, dict(arguments), variables)
        else:
            result = self._send_module(action, module, arguments, variables)
        return dict(_ask(result=result) or result)

    def _run_in_fork(self, action: Any, module: str, arguments: dict[str, Any],
                     variables: Mapping[str, Any]) -> dict[str, Any]:
        from ansible.module_utils.common.json import Direction, get_module_encoder

        command = self._code._COMMANDS.get(module)
        entry = importlib.import_module(f"nodenet.module_utils.commands.{command}" if command else
                                        f"nodenet.modules.{module}")
        namespace, environment = action._connection._existing_namespace(), {}
        action._used_interpreter = sys.executable
        action._compute_environment_string(environment)
        action._update_module_args(f"metal.nodenet.{module}", arguments, variables)
        encoder = get_module_encoder("legacy", Direction.CONTROLLER_TO_MODULE)
        message = json.dumps({"ANSIBLE_MODULE_ARGS": arguments}, cls=encoder).encode()
        with tempfile.TemporaryFile("w+") as stdout, tempfile.TemporaryFile("w+") as stderr:
            def wait_for_node() -> int:
                if not (child := os.fork()):
                    _be_node(entry, message, namespace, environment, (stdout.fileno(), stderr.fileno()))
                return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

            code = action._connection.exec_command(wait_for_node)
            stdout.seek(0), stderr.seek(0)
            result = action._parse_returned_data({"rc": code, "stdout": stdout.read(), "stderr": stderr.read()},
                                                 "legacy")
        return {key: value for key, value in result.items() if not key.startswith("_ansible_")}


def _be_node(entry: Any, message: bytes, namespace: str, environment: Mapping[str, Any],
             output: tuple[int, int]) -> NoReturn:
    """Run a module as the only program of this process."""
    from ansible.module_utils import _internal

    code = 1
    try:
        atexit._clear()
        _FROM_TEST.close(), _TO_TEST.close()
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGUSR1):
            signal.signal(number, signal.SIG_DFL)
        # The old streams may hold text of the controller, or a lock of one of its threads.
        for number, descriptor in enumerate(output, 1):
            os.dup2(descriptor, number)
        sys.stdout, sys.stderr = (os.fdopen(number, "w", closefd=False) for number in (1, 2))
        _enter(namespace)
        os.environ.update({name: str(value) for name, value in environment.items()})
        _internal.is_controller, basic._ANSIBLE_ARGS, basic._ANSIBLE_PROFILE = False, message, "legacy"
        entry.main()
    except SystemExit as stop:
        code = int(stop.code or 0)
    except BaseException:
        traceback.print_exc()
    finally:
        atexit._run_exitfuncs()
        sys.stdout.flush(), sys.stderr.flush()
        os._exit(code)


def _run(argv: list[str], folder: str, environment: dict[str, str], output: list[str], namespace: str) -> NoReturn:
    code = 70
    try:
        for descriptor, path in enumerate(output, 1):
            os.dup2(os.open(path, os.O_WRONLY | os.O_APPEND), descriptor)
        if namespace:
            _enter(namespace)
        os.chdir(folder)
        os.environ.clear()
        os.environ.update(environment)
        # The server removes its own temporary folder, and that of the run.
        atexit.unregister(cleanup_tmp_file)
        try:
            _Command.cli_executor(argv)
        except SystemExit as stop:
            code = int(stop.code or 0)
        begun = _plugin("plugin_utils.change.journal.records").BatchBegun
        _ask(batches=[record.hosts for record, _host in _plugin("plugin_utils.change.journal.entries").all_entries()
                      if isinstance(record, begun)])
        # The summary and the table of results are among these.
        atexit._run_exitfuncs()
    except BaseException:
        code = 70
        traceback.print_exc()
    finally:
        sys.stdout.flush(), sys.stderr.flush()
        os._exit(code)


def _compile_once(environment: Any, source: Any, *arguments: Any, **options: Any) -> Any:
    """Replace the method that compiles a template of Ansible. Later runs get the code, too."""
    from ansible._internal._templating._jinja_bits import _TemplateCompileContext

    context = _TemplateCompileContext.current(optional=True)
    if arguments or options or environment.overlayed or not context or not isinstance(source, str):
        return Environment.compile(environment, source, *arguments, **options)
    if (key := (ascii(source), context.escape_backslashes)) not in _TEMPLATES:
        _TEMPLATES[key] = Environment.compile(environment, source)
        Path(C.DEFAULT_LOCAL_TMP, f"{len(_TEMPLATES)}.template").write_bytes(marshal.dumps((key, _TEMPLATES[key])))
    return _TEMPLATES[key]


def _load_ansible() -> None:
    importlib.import_module("ansible._internal._templating._jinja_bits").AnsibleEnvironment.compile = _compile_once
    loader.init_plugin_loader()
    warnings.filterwarnings("ignore", "AnsibleCollectionFinder has already been configured")
    # Not the vars plugins: Ansible would take them for set up, and read no host_vars and group_vars.
    for plugins in (loader.connection_loader, loader.shell_loader, loader.become_loader, loader.callback_loader,
                    loader.inventory_loader, loader.strategy_loader, loader.cache_loader):
        list(plugins.all(class_only=True))
    for name in ("plugins.filter.core", "plugins.filter.mathstuff", "plugins.test.core", "plugins.test.files",
                 "plugins.action.normal", "module_utils._internal._json._profiles._module_legacy_c2m",
                 "module_utils._internal._json._profiles._module_legacy_m2c"):
        importlib.import_module(f"ansible.{name}")


def _load_collection() -> None:
    top = Path(importlib.import_module(_PLUGINS).__path__[0])
    sys.modules[_SUMMARY] = None
    for package in ("common", "change", "preview"):
        for path in sorted((top / "plugin_utils" / package).rglob("[!_]*.py")):
            with suppress(ModuleNotFoundError):
                _plugin(".".join(path.relative_to(top).with_suffix("").parts))
    del sys.modules[_SUMMARY]
    for pattern in ("roles/*/*/*.yml", "playbooks/*.yml", "playbooks/tasks/*.yml"):
        for path in top.parent.glob(pattern):
            _Command.parsed[str(path.resolve())] = DataLoader().load_from_file(str(path), unsafe=True,
                                                                               trusted_as_template=True)
    report = Path(_plugin("plugin_utils.change.report.write").__file__).parent
    templates = _plugin("plugin_utils.common.report.page.render")._environment(report)
    for name in templates.list_templates(["j2"]):
        templates.get_template(name)


def _load_archive() -> Any:
    """Import the code for nodes from its archive, and return that."""
    data = _plugin("plugin_utils.common.node.agent_archive").agent_archive()[0]
    archive = _plugin("module_utils.code_archive").CodeArchive(data)
    archive.bytecode.update(_plugin("module_utils.kept_code").read_bytecode(archive.sha256))
    archive.install()
    for name in archive._paths:
        importlib.import_module(name)
    return archive


def _serve() -> None:
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    # Runs are short, and the garbage collector would copy the memory of each fork.
    gc.disable()
    _load_ansible()
    _load_collection()
    archive, kept_code = _load_archive(), _plugin("module_utils.kept_code")
    strategy.WorkerProcess = _InlineWorker
    _Transport()
    gc.freeze()
    own_folder = C.DEFAULT_LOCAL_TMP
    while request := _FROM_TEST.readline():
        # The module _run_code would leave this for guards and agents.
        if not Path(kept_code.FOLDER, kept_code._bytecode_name(archive.sha256)).exists():
            kept_code.keep_bytecode(archive.sha256, archive.bytecode)
        C.DEFAULT_LOCAL_TMP = tempfile.mkdtemp(dir=own_folder)
        if not (child := os.fork()):
            _run(**json.loads(request))
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        _TEMPLATES.update(marshal.loads(path.read_bytes()) for path in Path(C.DEFAULT_LOCAL_TMP).glob("*.template"))
        shutil.rmtree(C.DEFAULT_LOCAL_TMP, ignore_errors=True)
        _tell(code=code)


if __name__ == "__main__":
    _serve()
