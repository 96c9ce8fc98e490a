# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A process counts as kube-proxy or Felix only if it could write rules."""

import shutil
import subprocess
from pathlib import Path

import pytest
from support.fakes.programs import process
from support.samples.builders import endpoint_slice, service

NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
#: The kernel starts a setuid program with such ids.
SETUID = ["setpriv", "--ruid=65534"]
CODE = "import time; print(flush=True); time.sleep(600)"


@pytest.mark.slow
@pytest.mark.parametrize(("through", "is_its_file", "counts"), [
    ([], False, True),
    ([*NOBODY, "--inh-caps=+net_admin", "--ambient-caps=+net_admin"], False, True),
    (SETUID, True, True),
    (NOBODY, True, False),
    (["setpriv", "--bounding-set=-net_admin", "--inh-caps=-net_admin"], True, False),
    (["unshare", "--user", "--map-root-user"], True, False),
    (SETUID, False, False)],
    ids=["root", "user with NET_ADMIN", "its own setuid file", "user", "pod", "user namespace", "link to sudo"])
def test_only_a_privileged_process_stops_a_write(nft_node, tmp_path, through, is_its_file, counts):
    python, program = Path("/usr/bin/python3").resolve(), tmp_path / "kube-proxy"
    shutil.copy(python, program) if is_its_file else program.symlink_to(python)
    tmp_path.chmod(0o755)
    with process(nft_node, [*through, f"./{program.name}", "-c", CODE], cwd=tmp_path,
                 stdout=subprocess.PIPE) as started:
        with started.stdout as output:
            assert output.readline()
        result = nft_node.module(services=[service()], endpoint_slices=[endpoint_slice("10.244.1.5")])
    assert ("kube-proxy is running on this node" in result.get("msg", "")) == counts, result
    assert ("KUBE-SERVICES" in nft_node.save("ipv4")) != counts
