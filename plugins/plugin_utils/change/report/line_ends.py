# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Names the clients and the destinations of a line of the summary, each of them once."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence

from ....module_utils.messages import join_first

MAX_TARGETS = 6
_MAX_POOLS = 3
_POOL = "pods of the pool "
#: The exceptions of a name reach up to the next name.
_split_names = re.compile(r", (?=pods|(?:the )?outside|th(?:is|e) node|other hosts)").split
_exceptions = re.compile(r" (except .*)")


def join_names(texts: Iterable[str]) -> str:
    """Return one text for several lists of hosts, such as ``the outside except 192.0.2.1, this node``."""
    texts = (text.replace("all but ", "any address except ") for text in texts)
    names = list(dict.fromkeys(name for text in texts for name in _split_names(text)))
    names = [name for name in names if " except " not in name or name.partition(" except ")[0] not in names]
    names = _with_joined_pools(names)
    if len(names) > 1:
        names = [_exceptions.sub(r" (\1)", name) for name in names]
    return join_first(names, MAX_TARGETS)


def _with_joined_pools(names: list[str]) -> list[str]:
    pools = [name for name in names if name.startswith(_POOL) and " " not in name.removeprefix(_POOL)]
    if len(pools) < 2:
        return names
    listed = ", ".join(name.removeprefix(_POOL) for name in pools)
    joined = f"pods of the pools {listed}" if len(pools) <= _MAX_POOLS else f"pods of {len(pools)} pools"
    return list(dict.fromkeys(joined if name in pools else name for name in names))


def join_frontends(targets: Sequence[str], service_count: int, is_loss: bool) -> str:
    """Return one text for targets such as ``shop/web 10.96.0.80:80``. ``service_count``: that of all Services, or 0."""
    services = list(dict.fromkeys(target.partition(" ")[0] for target in targets))
    if len(targets) > MAX_TARGETS and 1 < service_count <= len(services):
        return "all Services"
    if len(services) > MAX_TARGETS and not is_loss:
        return f"{len(services)} Services (such as {services[0]})"
    by_service = defaultdict(list)
    for target in targets[:MAX_TARGETS]:
        service, _space, frontend = target.partition(" ")
        by_service[service].append(frontend)
    text = ", ".join(f"{service} {', '.join(frontends)}" for service, frontends in by_service.items())
    return f"{text} and {len(targets) - MAX_TARGETS} more" if len(targets) > MAX_TARGETS else text
