# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Decrypts a user's files that are encrypted with Ansible Vault, as the module ``copy`` does."""

from __future__ import annotations

import os
from functools import partial
from typing import Any

from ansible.errors import AnsibleError
from ansible.parsing.vault import AnsibleVaultFormatError, VaultLib, parse_vaulttext_envelope

from ....module_utils.cluster.file import ClusterFileError
from ....module_utils.files import limits
from ....module_utils.files.content import VAULT_MAGIC, InputFile
from ..files import write_private
from ..run_store import once_per_run

#: The passwords of this run. Only Ansible's loader has them, and the code that reads files gets no loader.
_vault = VaultLib()


def use_vault_passwords(loader: Any) -> None:
    """Let this process decrypt files. ``loader``: the ``DataLoader`` of a plugin that reads a user's files."""
    _vault.secrets = loader._vault.secrets


def decrypted(file: InputFile) -> InputFile:
    """Return a file as it is, or its decrypted copy with the same title. Raises ``ClusterFileError``.

    The copy is in Ansible's private temporary directory, which Ansible removes when the run ends.
    """
    if not is_encrypted(file.path):
        return file
    if not _vault.secrets:
        raise ClusterFileError(f"{file.title} is encrypted with Ansible Vault, but this run has no vault password. Add "
                               "--ask-vault-pass or --vault-password-file, or set ANSIBLE_VAULT_PASSWORD_FILE")
    return file._replace(path=once_per_run("decrypted", [file.path], partial(_decrypt, file)))


def decrypted_path(path: str) -> str:
    """Return the path at which the content of a file can be read. Raises ``ClusterFileError``."""
    return decrypted(InputFile(path, path)).path


def encrypted_like(path: str, content: bytes) -> bytes:
    """Return content that is encrypted with the password and the vault ID of a file that this run can decrypt."""
    with open(path, "rb") as file:
        data = file.read()
    secret = _vault.decrypt_and_get_vault_id(data)[2]
    encrypted: bytes = _vault.encrypt(content, secret, parse_vaulttext_envelope(data)[3])
    return encrypted


def is_encrypted(path: str) -> bool:
    """Return whether a file begins like a vault."""
    # A pipe can be read only once.
    if not os.path.isfile(path):
        return False
    try:
        with open(path, "rb") as file:
            return file.read(len(VAULT_MAGIC)) == VAULT_MAGIC
    except OSError:
        # Whoever reads the file reports that.
        return False


def _decrypt(file: InputFile, target: str) -> str:
    if os.path.getsize(file.path) > limits.FILE_BYTES:
        raise ClusterFileError(f"{file.title} has more than {limits.FILE_BYTES} bytes. Compress it with gzip before "
                               "you encrypt it")
    with open(file.path, "rb") as encrypted:
        data = encrypted.read()
    try:
        content = _vault.decrypt(data)
    except (AnsibleVaultFormatError, ValueError):
        raise ClusterFileError(f"{file.title} begins like a file of Ansible Vault, but is damaged or cut off. Encrypt "
                               "it again") from None
    except AnsibleError:
        # The checksum cannot tell a wrong password from changed content.
        raise ClusterFileError(f"{file.title} is encrypted with Ansible Vault, and no vault password of this run "
                               "decrypts it. Check the password with ansible-vault view") from None
    write_private(target, content)
    return target
