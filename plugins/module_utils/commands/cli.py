# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The command line of the node agent, which runs without Ansible.

    python3 nodenet.pyz --state-dir DIR restore | heal | follow | roll-back --run ID [--wait] | status | check
    python3 nodenet.pyz --state-dir DIR restore-filter | open-filter
    python3 nodenet.pyz trace DESTINATION [PORT] [--source ADDRESS] [--protocol NAME] [--saves PATH]
    python3 nodenet.pyz compare BEFORE AFTER [--address ADDRESS]

It writes messages to standard error, one line each. Exit codes: 0 after success; 1 if something failed, which the last
lines explain; 2 if the command line is wrong.
"""

from __future__ import annotations

import argparse
import atexit
import contextlib
import json
import os
import sys
from collections.abc import Sequence

from ..messages import printable
from ..netfilter.errors import NetfilterError
from ..state_dir import DEFAULT_PATH, StateDir


def main(argv: Sequence[str] | None = None) -> int:
    """Carry out one command and return the exit code."""
    options = _parser().parse_args(argv)
    try:
        return 0 if _run(options) else 1
    except (NetfilterError, ValueError) as error:
        log(f"FAILED: {error}")
        return 1


def log(text: str) -> None:
    """Write a message as one line of the journal. A log on a full disk must not stop the agent."""
    with contextlib.suppress(OSError):
        sys.stderr.write("nodenet: " + printable(" ".join(text.splitlines())) + "\n")
        sys.stderr.flush()


def _print(lines: Sequence[str]) -> None:
    sys.stdout.write("".join(f"{printable(line)}\n" for line in lines))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="nodenet", description="Restore and roll back this node's iptables rules.")
    parser.add_argument("--state-dir", default=DEFAULT_PATH, help="default: %(default)s")
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("restore", help="after a reboot: roll back an unconfirmed run, and restore all rules")
    commands.add_parser("restore-filter", help="at boot, before the network: load the confirmed ingress filter")
    commands.add_parser("open-filter", help="let all clients in, until the next write of the ingress entries")
    commands.add_parser("heal", help="restore all rules if some are missing; fast if none is")
    follow = commands.add_parser("follow", help="watch the cluster and the node's pods, and keep the rules up to date")
    follow.add_argument("--pods", action="store_true", help="only the pods; ends when no entry names one")
    roll_back = commands.add_parser("roll-back", help="roll back a run that is not confirmed")
    roll_back.add_argument("--run", required=True, help="the run id")
    roll_back.add_argument("--deadline", type=float, metavar="TIME",
                           help="wait until then, unless the run is confirmed; in seconds since 1970")
    roll_back.add_argument("--if-broken", action="store_true",
                           help="only if the run has broken a connection that has worked before it")
    trace = commands.add_parser("trace", help="print the rules that a packet meets, and where it arrives")
    trace.add_argument("destination", help="address or network")
    trace.add_argument("destination_port", type=int, nargs="?", help="default: any port")
    trace.add_argument("--source", help="address, network, or the word node; default: any other host or pod")
    trace.add_argument("--source-port", type=int, help="default: any port")
    trace.add_argument("--protocol", default="tcp", help="default: %(default)s")
    trace.add_argument("--in-interface", help="default: that of the route to the source, otherwise any")
    trace.add_argument("--out-interface", help="default: that of the route, otherwise any")
    trace.add_argument("--address", action="append", dest="node_addresses", metavar="ADDRESS",
                       help="address of the node whose rules were saved; can be repeated")
    trace.add_argument("--saves", help="path of saved rules without suffix, such as /tmp/node-1 for "
                                       "/tmp/node-1.iptables-save")
    compare = commands.add_parser("compare", help="print which connections two sets of saved rules treat differently")
    compare.add_argument("before", help="path without suffix, such as /tmp/node-1 for /tmp/node-1.iptables-save")
    compare.add_argument("after", help="the same for the other rules")
    compare.add_argument("--address", action="append", default=[], help="address of the node, for its node ports")
    commands.add_parser("status", help="print the guard and the stored configurations as JSON")
    commands.add_parser("check", help="read the rules as a rollback does, and print what was found")
    return parser


def _trace(options: argparse.Namespace) -> None:
    from .packet_trace import trace_packet
    result = trace_packet(vars(options))
    causes = dict.fromkeys(line for end in result["ends"] if end["cause"]
                           for line in (f"Cause: {end['cause']['text']}", f"Fix: {end['cause']['fix']}"))
    _print([*result["summary"], *causes, *result["notes"], "", *result["tree"]])


def _compare(options: argparse.Namespace) -> None:
    from ..trace.compare.traffic import unfinished_of
    from .compare_saves import compare_saves

    traffic = compare_saves(options.before, options.after, options.address)
    lines = [change["text"] for change in traffic["changes"]]
    if not traffic["complete"]:
        lines.append(unfinished_of(traffic))
    _print(lines or ["no difference for connections"])
    for warning in traffic["warnings"]:
        log(warning)
    if traffic["count"] > len(traffic["changes"]):
        log("there are more differences")


def _run(options: argparse.Namespace) -> bool:
    # The healer runs often, so each command imports only what it needs.
    state_dir = StateDir(options.state_dir)
    if options.command == "status":
        from ..agent.commit_confirm.history import status

        sys.stdout.write(json.dumps(status(state_dir), indent=2, sort_keys=True) + "\n")
        return True
    if options.command == "check":
        from ..agent.commit_confirm.agent_check import answer

        _print([answer(state_dir, log)])
        return True
    if options.command == "trace":
        _trace(options)
        return True
    if options.command == "compare":
        _compare(options)
        return True
    if options.command == "roll-back" and options.if_broken:
        from ..agent.commit_confirm.self_check import roll_back_if_broken

        return roll_back_if_broken(state_dir, options.run, log)
    if options.command == "roll-back":
        from ..agent.commit_confirm.unattended import roll_back_unattended

        return roll_back_unattended(state_dir, options.run, log, options.deadline)
    if options.command == "follow":
        from ..agent.follow.follow import follow, follow_pods

        (follow_pods if options.pods else follow)(state_dir, log)
        # The threads that watch the cluster may be inside OpenSSL, and crash if it is cleaned up at the exit.
        atexit.register(os._exit, 0)
        return True
    return _restore_rules(options.command, state_dir)


def _restore_rules(command: str, state_dir: StateDir) -> bool:
    if command in ("restore-filter", "open-filter"):
        from ..agent.healing.filter_commands import open_filter, restore_filter

        return (open_filter if command == "open-filter" else restore_filter)(state_dir, log)
    from ..agent.healing.heal import heal, restore
    from ..agent.pod_service import follow_pods_if_needed, start_if_missing

    if command == "heal":
        return all([heal(state_dir, log), start_if_missing(state_dir, log)])
    from ..system.boot_forwarding import restore_forwarding

    # The rollback of an unconfirmed run can restore the file with the sysctls, so it comes first.
    is_restored = all([restore(state_dir, log), restore_forwarding(log)])
    follow_pods_if_needed(state_dir.path, log)
    return is_restored
