# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The real Felix in the network namespace of a test node."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from live.binaries import FELIX, binary
from support.fakes.programs import process
from support.harness.node import Node

_SECONDS = 60
_HAS_SYNCED = r"""exec 3<>/dev/tcp/127.0.0.1/9091 && printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3 &&
    grep -q '^felix_int_dataplane_apply_time_seconds_count [1-9]' <&3"""


@contextmanager
def felix(one: Node, version: str, folder: Path, node_name: str) -> Iterator[None]:
    """Run Felix with the iptables dataplane on a node that runs an API server with the certificates in ``folder/pki``.

    The block begins when Felix has written its rules.
    """
    environment = {
        "FELIX_DATASTORETYPE": "kubernetes", "KUBECONFIG": str(folder / "pki/kubeconfig"),
        "CALICO_API_GROUP": "crd.projectcalico.org/v1",
        "FELIX_FELIXHOSTNAME": node_name, "FELIX_IPTABLESBACKEND": one.backend, "FELIX_NFTABLESMODE": "Disabled",
        "FELIX_BPFENABLED": "false", "FELIX_XDPENABLED": "false", "FELIX_PROMETHEUSMETRICSENABLED": "true",
        "FELIX_LOGFILEPATH": "none", "FELIX_LOGSEVERITYSCREEN": "INFO", "FELIX_USAGEREPORTINGENABLED": "false",
        # Programs that were built without cgo cannot do this.
        "FELIX_DebugSkipCTLBCleanup": "true"}
    log = folder / "felix.log"
    with (
        open(log, "a", encoding="utf-8") as output,
        process(one, [str(binary(FELIX, version))], stdout=output, stderr=output,
                env={**os.environ, **environment}) as program,
    ):
        end = time.monotonic() + _SECONDS
        while one.status("bash", "-c", _HAS_SYNCED):
            assert program.poll() is None and time.monotonic() < end, log.read_text()[-5000:]
            time.sleep(0.1)
        yield
