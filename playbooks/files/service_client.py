"""Sends requests to a service and compares the replies of the pods with the expected ones.

    service_client.py URL [--times N] (--pods POD,POD --sources ADDRESS,ADDRESS | --refused | --unreachable)

URL is http://ADDRESS:PORT or udp://ADDRESS:PORT. Each request uses a new connection, so that load balancing selects a
pod again. Prints one line, and exits with code 1 and a reason if a reply is not as expected. Standard library only.
"""

from __future__ import annotations

import argparse
import http.client
import json
import random
import socket
import sys
from collections import Counter
from urllib.parse import urlsplit

#: Source ports of requests that expect no reply. Connection tracking remembers for minutes where such a request went.
#: A later request with the same port would go there too, so these ports are below those that the kernel selects.
LOST_PORTS = range(10000, 30000)


def request_http(host: str, port: int, timeout: float, source_port: int) -> bytes:
    connection = http.client.HTTPConnection(host, port, timeout=timeout, source_address=("", source_port))
    try:
        connection.request("GET", "/")
        return connection.getresponse().read()
    finally:
        connection.close()


def request_udp(host: str, port: int, timeout: float, source_port: int) -> bytes:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.socket(family, socket.SOCK_DGRAM) as client:
        client.settimeout(timeout)
        client.bind(("", source_port))
        client.connect((host, port))
        client.send(b"request\n")
        return client.recv(2048)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n\n")[0])
    parser.add_argument("url")
    parser.add_argument("--times", type=int, default=30, help="number of requests")
    parser.add_argument("--timeout", type=float, default=10, help="seconds to wait for a reply")
    parser.add_argument("--pods", help="exactly these pods reply")
    parser.add_argument("--sources", help="the pods see exactly these client addresses")
    parser.add_argument("--refused", action="store_true", help="all connections are refused")
    parser.add_argument("--unreachable", action="store_true", help="no pod replies, for any reason")
    return parser.parse_args()


def main() -> None:
    arguments = parse_arguments()
    url = urlsplit(arguments.url)
    request = {"http": request_http, "udp": request_udp}[url.scheme]
    pods: Counter[str] = Counter()
    sources: Counter[str] = Counter()
    errors: Counter[str] = Counter()
    for _request in range(arguments.times):
        source_port = random.choice(LOST_PORTS) if arguments.unreachable else 0
        try:
            reply = json.loads(request(str(url.hostname), int(url.port or 80), arguments.timeout, source_port))
        except OSError as error:
            errors["refused" if isinstance(error, ConnectionRefusedError) else str(error)] += 1
        else:
            pods[reply["pod"]] += 1
            sources[reply["source"]] += 1

    print(f"{url.netloc} -> {summary(pods, sources, errors)}")
    if arguments.unreachable:
        expected, ok = "no reply", not pods
    elif arguments.refused:
        expected, ok = "connection refused", not pods and set(errors) == {"refused"}
    else:
        expected = f"replies from {arguments.pods}, client address {arguments.sources}"
        ok = not errors and set(pods) == names(arguments.pods) and set(sources) == names(arguments.sources)
    if not ok:
        sys.exit(f"expected: {expected}")


def names(option: str | None) -> set[str]:
    return set((option or "").split(","))


def summary(pods: Counter[str], sources: Counter[str], errors: Counter[str]) -> str:
    def counts(counter: Counter[str]) -> str:
        return ", ".join(f"{name} ({number})" for name, number in sorted(counter.items()))

    parts = []
    if pods:
        parts.append(f"{counts(pods)}, client address {' and '.join(sorted(sources))}")
    if errors:
        parts.append(f"no reply: {counts(errors)}")
    return "; ".join(parts)


if __name__ == "__main__":
    main()
