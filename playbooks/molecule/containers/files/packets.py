#!/usr/bin/env python3
"""Tests traffic: a server that replies with its name and the client address that it sees, and a client.

    packets.py serve NAME
    packets.py stand-in [PORT...]
    packets.py stand-in-at "PROTOCOL ADDRESS PORT"...
    packets.py check < CHECKS.json
    packets.py results < CHECKS.json

The server replies over TCP and UDP, IPv4 and IPv6, on port 8080. A stand-in for endpoints also listens on the given
ports, and its name is "ADDRESS PORT" of the request's destination. "stand-in-at" listens only where it is told, in the
background, and prints each place that another program has. CHECKS is a list of dictionaries:

    name                description of the check
    from                HOST, or HOST/POD if the client runs in the network namespace POD
    to                  "tcp ADDRESS PORT" or "udp ADDRESS PORT"
    times               number of requests (1)
    source              source address of the client (selected by the kernel)
    source_port         source port of the client (any). With UDP, the flow of an earlier check continues
    timeout             seconds to wait for a reply (2; 1 if none is expected)
    handshake           true: a TCP connection counts as a reply of the expected servers, whoever accepts it

and the expected result:

    replies_from        names of servers. Each must reply at least once, and no other server
      one_server        true: only one of these servers replies to all requests
      some_servers      true: not all of these servers must reply
      balanced          true: the servers reply equally often, except for random variation
      client_addresses  the client addresses that the servers see, all of them and no others
      client_ports      [LOWEST, HIGHEST]: the range of the client ports that the servers see
      masqueraded       whether the servers see another address than "source"
    no_reply_from       names of servers, none of which replies. Without names, nothing may reply. The packet must not
                        loop, and any other error is right
    refused             true: all connections are refused, by a closed port or a REJECT rule
    rejected            true: like refused, or a firewall replies that the destination is prohibited
    dropped             true: no reply and no ICMP error
    blocked             true: refused or dropped
    no_reply            true: no reply, and not refused
    ttl_expired         true: a router replies that the time to live of the packet has expired, so the packet loops

All checks run at the same time. "check" prints a line for each, and exits with code 1 if one fails. "results" prints a
JSON list with [SUCCEEDED, WHAT_HAPPENED] for each. All commands need root, Python 3.9 and only its standard library.
"""

from __future__ import annotations

import ctypes
import errno
import itertools
import json
import os
import random
import socket
import socketserver
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

PORT = 8080
#: Source ports of requests that expect no reply. Connection tracking remembers for minutes where such a request went.
#: A later request with the same port would go there too, so these ports are below those that the kernel selects.
LOST_PORTS = range(10000, 30000)
lost_requests = itertools.count(random.randrange(len(LOST_PORTS)))
CLONE_NEWNET = 0x40000000
#: Maximum deviation from an equal distribution, in standard deviations. A server exceeds it once in two million runs.
MAX_DEVIATION = 5
EXPIRED = "time to live expired"
PROHIBITED = "prohibited"
#: Socket options of Linux that Python does not define: with IP_RECVERR, a socket receives ICMP errors.
IP_RECVERR, IPV6_RECVERR = (socket.IPPROTO_IP, 11), (socket.IPPROTO_IPV6, 25)
IPV6_RECVPKTINFO, IPV6_PKTINFO = 49, 50
#: ICMP errors by origin (2 is ICMP, 3 is ICMPv6), type and code.
ICMP_ERRORS = {(2, 11, 0): EXPIRED, (3, 3, 0): EXPIRED,
               (2, 3, 10): PROHIBITED, (2, 3, 13): PROHIBITED, (3, 1, 1): PROHIBITED}

Check = dict[str, Any]


# ---- server ----


class UdpServer(socketserver.UDPServer):
    """A UDP server for IPv4 and IPv6 that replies from the address that received the request."""

    address_family = socket.AF_INET6
    allow_reuse_address = True

    def server_bind(self) -> None:
        self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        self.socket.setsockopt(socket.IPPROTO_IPV6, IPV6_RECVPKTINFO, 1)
        super().server_bind()

    def get_request(self) -> tuple[Any, Any]:
        data, messages, _flags, client = self.socket.recvmsg(2048, 256)
        # struct in6_pktinfo: the destination address and the interface. 0 lets the kernel select the interface.
        source = [(level, kind, message[:16] + bytes(4)) for level, kind, message in messages if kind == IPV6_PKTINFO]
        return (data, source), client


class TcpServer(socketserver.TCPServer):
    """A TCP server for IPv4 and IPv6. It reads nothing, so no client can hold it up."""

    address_family = socket.AF_INET6
    allow_reuse_address = True
    request_queue_size = 128

    def server_bind(self) -> None:
        self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        super().server_bind()


def open_server(name: str | None, protocol: str, address: str, port: int) -> socketserver.BaseServer:
    """Bind a server. Without a name, the server calls itself after the destination of each request."""

    def plain(address: str) -> str:
        return address[len("::ffff:"):] if "." in address else address

    def reply(client: tuple[Any, ...], address: str, port: int) -> bytes:
        server = name or f"{plain(address)} {port}"
        return json.dumps({"server": server, "address": plain(client[0]), "port": client[1]}).encode()

    class Tcp(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.sendall(reply(self.client_address, *self.request.getsockname()[:2]))

    class Udp(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            _data, source = self.request
            address = socket.inet_ntop(socket.AF_INET6, source[0][2][:16])
            self.server.socket.sendmsg([reply(self.client_address, address, self.server.server_address[1])],
                                       source, 0, self.client_address)

    place = (address if ":" in address else f"::ffff:{address}", port)
    return UdpServer(place, Udp) if protocol == "udp" else TcpServer(place, Tcp)


def run_servers(servers: list[socketserver.BaseServer]) -> None:
    for server in servers:
        threading.Thread(target=server.serve_forever, args=(None,), daemon=True).start()
    threading.Event().wait()


def serve(name: str | None, ports: list[int]) -> None:
    # network.py waits for the TCP port 8080, so it opens last.
    run_servers([open_server(name, protocol, "::", port) for port in [*set(ports) - {PORT}, PORT]
                 for protocol in ("udp", "tcp")])


def serve_at(places: list[str]) -> None:
    servers = []
    for place in places:
        protocol, address, port = place.split()
        try:
            servers.append(open_server(None, protocol, address, int(port)))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            print(place, flush=True)
    if os.fork() == 0:
        os.setsid()
        for number in range(3):
            os.dup2(os.open(os.devnull, os.O_RDWR), number)
        run_servers(servers)


# ---- client ----


class Result(NamedTuple):
    """The results of all requests of a check."""

    servers: Counter[str]
    addresses: set[str]
    ports: set[int]
    errors: Counter[str]

    def __str__(self) -> str:
        def counts(counter: Counter[str]) -> str:
            return ", ".join(f"{name} {count}" for name, count in sorted(counter.items()))

        parts = []
        if self.servers:
            parts += [counts(self.servers), f"client address {' '.join(sorted(self.addresses))}"]
        if self.errors:
            parts.append(counts(self.errors))
        return "; ".join(parts)


def send_request(check: Check) -> dict[str, Any] | str:
    """Return the reply of the server, or an error."""
    protocol, address, port = check["to"].split()
    kind = socket.SOCK_DGRAM if protocol == "udp" else socket.SOCK_STREAM
    v6 = ":" in address
    with socket.socket(socket.AF_INET6 if v6 else socket.AF_INET, kind) as client:
        client.settimeout(check.get("timeout", 1 if check.get("no_reply") or check.get("dropped") else 2))
        client.setsockopt(*(IPV6_RECVERR if v6 else IP_RECVERR), 1)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            bind(client, check)
            client.connect((address, int(port)))
            if check.get("handshake"):
                return {"server": "connected", "address": "unknown", "port": 0}
            if kind == socket.SOCK_DGRAM:
                client.send(b"request")
            reply: dict[str, Any] = json.loads(client.recv(2048))
            return reply
        except ValueError:
            return {"server": "another program", "address": "unknown", "port": 0}
        except ConnectionRefusedError:
            return "refused"
        except OSError as error:
            return icmp_error(client) or str(error)


def bind(client: socket.socket, check: Check) -> None:
    source = check.get("source", "")
    if "source_port" in check or "replies_from" in check:
        return client.bind((source, check.get("source_port", 0)))
    while True:
        try:
            return client.bind((source, LOST_PORTS[next(lost_requests) % len(LOST_PORTS)]))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise


def icmp_error(client: socket.socket) -> str:
    """Return the ICMP error that the socket received, if it is one of ICMP_ERRORS."""
    try:
        _data, messages, _flags, _address = client.recvmsg(1, 512, socket.MSG_ERRQUEUE | socket.MSG_DONTWAIT)
    except OSError:
        return ""
    # struct sock_extended_err: errno (4 bytes), origin, type, code
    return next((ICMP_ERRORS[data[4], data[5], data[6]] for _level, _kind, data in messages
                 if (data[4], data[5], data[6]) in ICMP_ERRORS), "")


def send_requests(check: Check) -> Result:
    result = Result(Counter(), set(), set(), Counter())
    for _request in range(check.get("times", 1)):
        reply = send_request(check)
        if isinstance(reply, str):
            result.errors[reply] += 1
        else:
            result.servers[reply["server"]] += 1
            result.addresses.add(reply["address"])
            result.ports.add(reply["port"])
        # The check has failed. Do not wait for hundreds of timeouts.
        if "replies_from" in check and result.errors:
            break
    return result


def is_expected(check: Check, result: Result) -> bool:
    if "replies_from" in check:
        return not result.errors and (check.get("handshake", False)
                                      or (are_expected_replies(check, result) and has_expected_source(check, result)))
    if "no_reply_from" in check:
        return EXPIRED not in result.errors and not has_forbidden_reply(check, result)
    if result.servers:
        return False
    errors = set(result.errors)
    if check.get("ttl_expired"):
        return errors == {EXPIRED}
    if check.get("dropped"):
        return errors == {"timed out"}
    if check.get("refused"):
        return errors == {"refused"}
    if check.get("blocked"):
        return errors in ({"refused"}, {"timed out"})
    if check.get("rejected"):
        return errors in ({"refused"}, {PROHIBITED})
    return bool(check["no_reply"]) and "refused" not in errors


def has_forbidden_reply(check: Check, result: Result) -> bool:
    if check.get("handshake") or not check["no_reply_from"]:
        return bool(result.servers)
    return not result.servers.keys().isdisjoint(check["no_reply_from"])


def are_expected_replies(check: Check, result: Result) -> bool:
    servers, expected = set(result.servers), set(check["replies_from"])
    if check.get("one_server"):
        if len(servers) != 1 or not servers <= expected:
            return False
    elif check.get("some_servers"):
        if not servers or not servers <= expected:
            return False
    elif servers != expected:
        return False
    if "client_addresses" in check and result.addresses != set(check["client_addresses"]):
        return False
    if "client_ports" in check:
        lowest, highest = check["client_ports"]
        if not all(lowest <= port <= highest for port in result.ports):
            return False
    return not check.get("balanced") or is_balanced(result.servers)


def has_expected_source(check: Check, result: Result) -> bool:
    if "masqueraded" not in check:
        return True
    return all((address != check["source"]) == check["masqueraded"] for address in result.addresses)


def is_balanced(servers: Counter[str]) -> bool:
    total, share = sum(servers.values()), 1 / len(servers)
    allowed = MAX_DEVIATION * (total * share * (1 - share)) ** 0.5
    return all(abs(count - total * share) <= allowed for count in servers.values())


def enter_namespace(name: str) -> None:
    """Move this thread to a named network namespace."""
    libc = ctypes.CDLL(None, use_errno=True)
    with open(f"/run/netns/{name}", "rb") as namespace:
        if libc.setns(namespace.fileno(), CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), f"cannot enter the network namespace {name}")


def send_all(checks: list[Check]) -> list[Result]:
    if not checks:
        sys.exit("the list of checks is empty")
    # Each check needs a thread of its own, because a thread stays in the namespace that it has entered.
    barrier = threading.Barrier(len(checks))

    def run(check: Check) -> Result:
        barrier.wait()
        pod = check["from"].partition("/")[2]
        if pod:
            enter_namespace(pod)
        return send_requests(check)

    with ThreadPoolExecutor(len(checks)) as pool:
        return list(pool.map(run, checks))


def run_checks(checks: list[Check]) -> bool:
    """Run all checks, print their results, and return True if all succeeded."""
    failed = False
    for check, result in zip(checks, send_all(checks)):
        ok = is_expected(check, result)
        failed |= not ok
        print(f"{'ok' if ok else 'FAILED'}: {check['name']}: {check['from']} to {check['to']}: {result}")
        if not ok:
            expected = {key: check[key] for key in check if key not in ("name", "from", "to")}
            print(f"    expected: {json.dumps(expected)}")
    return not failed


def main() -> None:
    if sys.argv[1:2] == ["serve"] and len(sys.argv) == 3:
        serve(sys.argv[2], [])
    elif sys.argv[1:2] == ["stand-in"]:
        serve(None, [int(port) for port in sys.argv[2:]])
    elif sys.argv[1:2] == ["stand-in-at"]:
        serve_at(sys.argv[2:])
    elif sys.argv[1:] == ["results"]:
        checks = json.load(sys.stdin)
        results = zip(checks, send_all(checks))
        print(json.dumps([[is_expected(check, result), str(result)] for check, result in results]))
    elif sys.argv[1:] == ["check"]:
        sys.exit(not run_checks(json.load(sys.stdin)))
    else:
        sys.exit((__doc__ or "").strip())


if __name__ == "__main__":
    main()
