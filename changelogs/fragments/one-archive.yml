---
minor_changes:
  - >-
    General - all modules run from one archive of the code, which a node keeps with its bytecode in ``/run/nodenet-code``.
    Ansible no longer packs each module in each run. Audits still leave nothing on a node.
