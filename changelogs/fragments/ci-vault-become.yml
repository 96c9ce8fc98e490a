---
minor_changes:
  - The playbook ``molecule_init`` also writes ``requirements.yml`` and a CI file if ``nodenet_ci`` is ``github`` or
    ``gitlab``. Molecule then tests each pull request, and a protected job publishes the plan. See ``docs/ci.md``.
  - Exports, saved files and archives on the controller can be encrypted with Ansible Vault.
  - If a module fails without root or the capability ``NET_ADMIN``, its message says so, and names ``become``.
bugfixes:
  - An encrypted file in the directory of a cluster was skipped with a warning, so its objects lost their rules.
    It is now read, and it is an error if the run has no password for it.
