---
minor_changes:
  - >-
    Roles (review) - an entry of ``node_expect`` can have ``from: NAMESPACE/*`` for all running pods of a namespace, and
    ``seen_as`` for the source address that the server must see, or ``keep``. Reviews, audits and Molecule check both. A
    write is rolled back if it gives the real connection another source.
