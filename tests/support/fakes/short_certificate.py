# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A credential plugin whose client certificates expire soon. Arguments: the folder of the CA, and the seconds."""

from __future__ import annotations

import json
import sys
from datetime import datetime, timedelta, timezone
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec


def main(folder, seconds, tells_end="yes"):
    ca = x509.load_pem_x509_certificate(Path(folder, "ca.crt").read_bytes())
    ca_key = serialization.load_pem_private_key(Path(folder, "ca.key").read_bytes(), None)
    key, pem = ec.generate_private_key(ec.SECP256R1()), serialization.Encoding.PEM
    end = datetime.now(timezone.utc).replace(microsecond=0) + timedelta(seconds=int(seconds))
    certificate = x509.CertificateBuilder(
        ca.subject, x509.Name.from_rfc4514_string("CN=auditor,O=system:masters"), key.public_key(),
        x509.random_serial_number(), end - timedelta(hours=1), end).sign(ca_key, hashes.SHA256())
    secret = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    status = {"clientCertificateData": certificate.public_bytes(pem).decode(), "clientKeyData": secret.decode(),
              "expirationTimestamp": end.isoformat() if tells_end == "yes" else None}
    with open(Path(folder, "issued"), "a", encoding="ascii") as issued:
        print(end.timestamp(), file=issued)
    print(json.dumps({"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}))


def kubeconfig_user(*arguments):
    return {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never",
                     "command": sys.executable, "args": ["-P", __file__, *map(str, arguments)]}}


if __name__ == "__main__":
    main(*sys.argv[1:])
