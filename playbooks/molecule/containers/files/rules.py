#!/usr/bin/env python3
"""Prints, saves and compares all netfilter rules and sets of a node.

    rules.py print
    rules.py save NAME...        save the current rules on this host under these names
    rules.py compare NAME        print what has changed since, and exit with code 1 if anything has
    rules.py foreign NAME        like compare, but ignore the rules and sets of kube-proxy and Calico
    rules.py unused              print chains of services without a jump to them, and exit with code 1 if there are any
    rules.py dataplane NAME      exit with code 1 unless Calico's rules or sets are only in iptables, or in nftables

This includes both address families, both iptables backends, all sets and all native nftables tables. Counters and
values that the kernel selects are left out.

Two commands check whether a run of the collection has reported its changes correctly. They need the rules "initial",
saved before the first run, and "last", saved after the previous run:

    rules.py predicted changed|unchanged    after check mode: no rule may have changed, and a change must be reported if
                                            and only if nothing has been applied yet
    rules.py applied changed|unchanged      after other runs: rules must have changed if and only if a change was
                                            reported. Saves the rules as "last"
"""

from __future__ import annotations

import difflib
import re
import shutil
import subprocess
import sys
from pathlib import Path

#: This directory survives a restart of the node.
SAVED = Path("/var/lib/nodenet-rules")
MAX_DIFF_LINES = 200
#: Counters, and values that the kernel selects when a set is created.
VOLATILE = re.compile(r" (?:hashsize \d+|bucketsize \d+|initval 0x[0-9a-f]+)|\[\d+:\d+\]")
IPTABLES_TABLES = ("filter", "nat", "mangle", "raw", "security")
#: Lines that belong to kube-proxy or Calico.
OWN = re.compile(r"(?::|-A )(?:KUBE-|cali-)| -[jg] (?:KUBE-|cali-)[A-Za-z0-9-]+$|(?:create|add) cali[46]0")
#: Chains of a service, a port or an endpoint have a hash in their name.
SERVICE_CHAIN = re.compile(r"(?m)^(?::|\tchain )(KUBE-[A-Z]+-[A-Z2-7]{16}|[a-z]+-[A-Z2-7]{8}-\S+) ")
SERVICE_JUMP = re.compile(r"\s(?:-j|goto|jump) ([^\s,]+)")
TABLE = re.compile(r"(?ms)^\*.*?^COMMIT\n")
PROXY_TABLE = re.compile(r"(?ms)^table ip6? kube-proxy \{$.*?^\}\n")
CALICO_TABLE = re.compile(r"(?ms)^table ip6? calico \{$.*?^\}\n")
OWN_TABLE = re.compile(r"(?ms)^table ip6? nodenet \{$.*?^\}\n")
#: Clients of a service with session affinity. Packets add them.
AFFINITY = re.compile(r"(\tset affinity-[^}]*?)\t\telements = \{[^}]*\}\n")
EMPTY_TABLE = re.compile(r"\*\w+\n(?::[A-Z]+ ACCEPT \n)*COMMIT\n")
EMPTY_TABLE_WITH_TOOL = re.compile(r"[a-z0-9]+tables-[a-z]+-save\n" + EMPTY_TABLE.pattern)


def output(*argv: str) -> list[str]:
    """Return the output of a command without comments and volatile values, or nothing if it is not installed."""
    if shutil.which(argv[0]) is None:
        return []
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{' '.join(argv)}: exit code {done.returncode}: {done.stderr.strip()}")
    return [VOLATILE.sub("", line) for line in done.stdout.splitlines() if not line.startswith("#")]


def iptables_commands() -> list[list[str]]:
    """Return the commands that print all tables of iptables."""
    commands = [["iptables-nft-save"], ["ip6tables-nft-save"]]
    for tool, names in (("iptables", "ip_tables_names"), ("ip6tables", "ip6_tables_names")):
        # Read only existing legacy tables, because iptables-legacy-save creates the others.
        path = Path("/proc/net") / names
        if path.exists():
            commands += [[f"{tool}-legacy-save", "-t", table] for table in sorted(path.read_text().split())]
    return commands


def native_tables() -> list[str]:
    """Return the nftables tables that do not belong to iptables."""
    if shutil.which("nft") is None:
        return []
    tables = [line.split()[1:3] for line in output("nft", "list", "tables")]
    native = sorted(table for table in tables if not (table[0] in ("ip", "ip6") and table[1] in IPTABLES_TABLES))
    return [AFFINITY.sub(r"\1", "\n".join(output("nft", "--stateless", "list", "table", *table)) + "\n")
            for table in native]


def current_rules() -> str:
    parts = []
    for command in iptables_commands():
        text = EMPTY_TABLE.sub("", "\n".join(output(*command)) + "\n")
        # The order of tables has no meaning.
        parts += [f"{command[0]}\n{table}" for table in sorted(TABLE.findall(text))]
    return "".join([*parts, *native_tables(), *(line + "\n" for line in sorted(output("ipset", "save")))])


def foreign(rules: str) -> str:
    """Return the rules without those of kube-proxy and Calico, and without the tables nodenet."""
    rules = OWN_TABLE.sub("", CALICO_TABLE.sub("", PROXY_TABLE.sub("", rules)))
    lines = "".join(line for line in rules.splitlines(keepends=True) if not OWN.search(line))
    return EMPTY_TABLE_WITH_TOOL.sub("", lines)


def check_dataplane(expected: str, rules: str) -> None:
    """Exit unless this dataplane, and no other, has chains or sets of Calico."""
    texts = {"iptables": CALICO_TABLE.sub("", rules), "nftables": "".join(CALICO_TABLE.findall(rules))}
    in_use = [name for name, text in texts.items() if re.search(r"cali-|cali[46]0", text)]
    if in_use != [expected]:
        sys.exit(f"Calico's rules should be in {expected}, but are in: {', '.join(in_use) or 'no dataplane'}")


def difference(before: str, after: str) -> str:
    lines = difflib.unified_diff(before.splitlines(), after.splitlines(), "before", "now", "", "", 1, "")
    return "\n".join(list(lines)[:MAX_DIFF_LINES])


def compare(before: str, after: str) -> None:
    changes = difference(before, after)
    print(changes)
    sys.exit(bool(changes))


def check_report(mode: str, reported_change: bool) -> None:
    """Check whether a run has reported its changes correctly. ``mode`` is predicted or applied."""
    initial, last, now = load("initial"), load("last"), current_rules()
    if mode == "predicted" and now != last:
        sys.exit("check mode changed rules:\n" + difference(last, now))
    if mode == "predicted" and reported_change != (initial == last):
        sys.exit(f"check mode predicted {'a' if reported_change else 'no'} change. These changes are already applied:\n"
                 + difference(initial, last))
    if mode == "applied" and reported_change != (now != last):
        sys.exit(f"the run reported {'a' if reported_change else 'no'} change, but these rules changed:\n"
                 + difference(last, now))
    if foreign(initial) != foreign(now):
        sys.exit("rules of other programs changed:\n" + difference(foreign(initial), foreign(now)))
    save("last", now)


def unused_chains(rules: str) -> list[str]:
    """Return the chains of services that no rule in their table jumps to. Exits if there are no such chains at all."""
    tables = TABLE.findall(rules) + PROXY_TABLE.findall(rules)
    if not any(SERVICE_CHAIN.search(table) for table in tables):
        sys.exit("there are no chains of services")
    return [name for table in tables
            for name in sorted(set(SERVICE_CHAIN.findall(table)) - set(SERVICE_JUMP.findall(table)))]


def load(name: str) -> str:
    return (SAVED / name).read_text()


def save(name: str, rules: str) -> None:
    SAVED.mkdir(parents=True, exist_ok=True)
    (SAVED / name).write_text(rules)


def main() -> None:
    command, arguments = sys.argv[1] if len(sys.argv) > 1 else "", sys.argv[2:]
    count = len(arguments)
    if command == "print":
        print(current_rules(), end="")
    elif command == "save" and arguments:
        for name in arguments:
            save(name, current_rules())
    elif (command, count) == ("compare", 1):
        compare(load(arguments[0]), current_rules())
    elif (command, count) == ("foreign", 1):
        compare(foreign(load(arguments[0])), foreign(current_rules()))
    elif (command, count) == ("unused", 0):
        names = unused_chains(current_rules())
        print("\n".join(names))
        sys.exit(bool(names))
    elif (command, count) == ("dataplane", 1):
        check_dataplane(arguments[0], current_rules())
    elif command in ("predicted", "applied") and arguments in (["changed"], ["unchanged"]):
        check_report(command, arguments == ["changed"])
    else:
        sys.exit((__doc__ or "").strip())


if __name__ == "__main__":
    main()
