#!/usr/bin/python
# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The only module of the collection that Ansible packs. It runs the others from the archive of the code."""

from __future__ import annotations

DOCUMENTATION = r"""
module: _run_code
short_description: "Internal: run another module of the collection on a node"
version_added: 0.6.0
author:
  - the metal.nodenet authors (!UNKNOWN)
description:
  - The action plugins of the other modules use it, so that Ansible packs one small module instead of many large ones.
    You cannot use it in a task.
  - It keeps the code of the collection in C(/run/nodenet-code) on the node, except in audits and other diagnoses.
extends_documentation_fragment:
  - ansible.builtin.action_common_attributes
attributes:
  check_mode:
    support: full
  diff_mode:
    support: full
  platform:
    platforms: posix
  async:
    description: Supports being used with the C(async) keyword.
    support: full
"""

EXAMPLES = r"""
# This task uses _run_code.
- name: Show the guard of a node
  metal.nodenet.commit_guard:
    state: gathered
"""

RETURN = r"""
"""

import base64
import gc
import json
import sys
import zlib
from importlib import import_module
from typing import Any

from ansible.module_utils import basic
from ansible.module_utils.basic import AnsibleModule

if sys.hexversion < 0x03090000:
    raise SystemExit(f"metal.nodenet needs Python 3.9 or newer, but {sys.executable} is {sys.version.split()[0]}")

from ..module_utils import kept_code
from ..module_utils.code_archive import NEEDS_ARCHIVE, PACKAGE, REQUEST, CodeArchive


def main() -> None:
    """Run the module that the request names."""
    # AnsibleModule would log the archive, and the module that is run would reject the request as an unknown option.
    message = json.loads(basic._ANSIBLE_ARGS or '{"ANSIBLE_MODULE_ARGS": {}}')
    arguments = message["ANSIBLE_MODULE_ARGS"]
    request = arguments.pop(REQUEST, None)
    archive = _archive(request) if request else None
    if archive:
        arguments["_ansible_module_name"] = request["name"]
    else:
        message["ANSIBLE_MODULE_ARGS"] = {name: value for name, value in arguments.items() if name.startswith("_")}
    basic._ANSIBLE_ARGS = json.dumps(message).encode()
    if archive:
        _run(archive, request)
    module = AnsibleModule(argument_spec={}, supports_check_mode=True)
    if request:
        module.exit_json(**{NEEDS_ARCHIVE: True})
    module.fail_json(msg="only the action plugins of metal.nodenet can use this module")


def _archive(request: dict[str, Any]) -> CodeArchive | None:
    """Return the archive from the request, or else the one that the node has kept."""
    if "archive" not in request:
        return kept_code.read_archive(request["sha256"])
    archive = CodeArchive(zlib.decompress(base64.b64decode(request.pop("archive"))))
    if request["kept"] == kept_code.KEEP:
        kept_code.keep_archive(archive)
    return archive


def _run(archive: CodeArchive, request: dict[str, Any]) -> None:
    archive.bytecode.update(kept_code.read_bytecode(request["sha256"]))
    compiled_before = len(archive.bytecode)
    # Mitogen runs many modules in one process.
    for name in [name for name in sys.modules if name.partition(".")[0] == PACKAGE]:
        del sys.modules[name]
    archive.install()
    try:
        # The imports create many small objects that stay, so garbage collection only costs time.
        gc.disable()
        entry = import_module(f"{PACKAGE}.{request['entry']}")
        gc.freeze()
        gc.enable()
        entry.main()
    finally:
        # Python would search all objects for cycles when it exits.
        gc.freeze()
        sys.meta_path.remove(archive)
        if request["kept"] == kept_code.DELETE:
            kept_code.delete_all()
        elif request["kept"] == kept_code.KEEP and len(archive.bytecode) > compiled_before:
            kept_code.keep_bytecode(request["sha256"], archive.bytecode)


if __name__ == "__main__":
    main()
