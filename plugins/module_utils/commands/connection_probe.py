# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The module ``connection_probe``: open real connections from a node or from its pods."""

from __future__ import annotations

import json
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any

from ..messages import short_repr
from ..netfilter.errors import NetfilterError
from ..netfilter.rules.addresses import Address, parse_address
from ..option_table import OptionTable, option
from ..probes import model
from ..probes.trials import run_request
from ..sender.attempts import DNS, UDP, AttemptOutcome, Connection
from ..sender.packets import attempt
from ..sender.pods import find_sources

CONNECTED, FAILED, SILENT = "connected", "failed", "silent"
_OUTCOMES = {AttemptOutcome.ANSWERED: CONNECTED, AttemptOutcome.SERVER_FAILURE: CONNECTED,
             AttemptOutcome.INTERCEPTED: CONNECTED, AttemptOutcome.IGNORED: SILENT}
_DNS_PORT = 53


@dataclass(frozen=True)
class ProbeOptions(OptionTable):
    """The options of the module."""

    destination: str = option("str")
    port: int = option("int")
    protocol: str = option("str", "tcp", choices=["tcp", "udp"])
    source: str | None = option("str")
    timeout: int = option("int", 3)
    request: str | None = option("str")


def protocol_for(protocol: str, port: int) -> str:
    """Return what to send to a port of a Service or pod."""
    return DNS if (protocol, port) == (UDP, _DNS_PORT) else protocol


def probe_connection(options: ProbeOptions) -> dict[str, Any]:
    """Return the module's result. Raises ``NetfilterError`` if the connection cannot be tried."""
    if options.request:
        request = model.ProbeRequest.from_json(json.loads(options.request))
        return {"changed": False, "response": json.dumps(run_request(request))}
    destination = _address("destination", options.destination)
    address = _address("source", options.source) if options.source else None
    if address and address.family != destination.family:
        raise NetfilterError(f"source: {address.text} is not an {destination.family} address like the destination")
    for name, value, highest in (("port", options.port, 65535), ("timeout", options.timeout, 600)):
        if not 0 < value <= highest:
            raise NetfilterError(f"{name}: {value} is not a number from 1 to {highest}")
    with ExitStack() as cleanup:
        source = next(iter(find_sources([address.text if address else ""], cleanup)), None)
        if source is None:
            raise NetfilterError(f"source: no network namespace on this node has the address {options.source}")
        connection = Connection(source.address, destination.text, options.port,
                                protocol_for(options.protocol, options.port))
        try:
            tried = source.run(partial(attempt, connection, options.timeout, source.namespace is not None))
        except OSError as error:
            raise NetfilterError(f"no socket could be opened at {options.source or 'this node'}: {error}") from None
    return {"changed": False, "outcome": _OUTCOMES.get(tried.outcome, FAILED), "detail": tried.detail}


def _address(name: str, text: str) -> Address:
    try:
        return parse_address(text)
    except ValueError:
        raise NetfilterError(f"{name}: {short_repr(text)} is not an address") from None
