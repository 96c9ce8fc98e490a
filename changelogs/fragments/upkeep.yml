---
bugfixes:
  - Molecule - the scenario for users works if the installed collection has only the directories ``meta``, ``plugins``,
    ``roles`` and ``playbooks``. It needed files in ``molecule/shared``.
  - General - if the installed collection has no ``MANIFEST.json``, reports name its version as ``unknown``.
minor_changes:
  - Diagnosis - nodes get the code of an audit as it is. Comments, types and blanks are no longer removed from it.
