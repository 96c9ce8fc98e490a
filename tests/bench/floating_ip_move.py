# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Measure how soon a complete floating IP follows its pod: ``python tests/bench/floating_ip_move.py [MOVES]``, as root.

On the lab's cluster with kubelets and followers, the mail pod is deleted and created on the other node. It has no
readiness probe, so it is ready as soon as its address is known. The times begin when a watch of the API shows that, and
end with the first connection that has the floating IP. Clients try about every 0.1 seconds. Nothing changes the router.
"""

from __future__ import annotations

import sys
import tempfile
from contextlib import ExitStack, redirect_stdout
from io import StringIO
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from lab.kubelets.own_addresses import OwnAddresses


def main(moves: int) -> None:
    with ExitStack() as cleanup:
        cluster = OwnAddresses(Path(cleanup.enter_context(tempfile.TemporaryDirectory())), cleanup)
        with redirect_stdout(StringIO()):
            cluster.play("site.yml").ok()
            cluster.start_followers()
        print(f"{'to':<8}{'in, IPv4':>11}{'in, IPv6':>11}{'out, IPv4':>11}{'out, IPv6':>11}")
        for move in range(moves):
            number = 2 - move % 2
            times = cluster.move_mail_pod(number)
            print(f"node{number:<4}" + "".join(f"{seconds:>11.2f}" for seconds in (*times.incoming, *times.outgoing)),
                  flush=True)


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 5)
