---
minor_changes:
  - Molecule - The files of ``molecule_init`` pass the production profile of ansible-lint. New scenarios have their
    settings in ``config/settings.yml``. A ``settings.yml`` beside ``molecule.yml`` still works.
  - Molecule - A red ``review.md`` begins with the edit that causes it and with the ways out. Longer traces are folded.
  - Roles (review) - The Markdown of a refused plan names the refused edits before the command that accepts them.
bugfixes:
  - General - A variable that resembles one of the collection gets no warning and stops nothing if the playbook, one of
    its roles or one of its templates uses it. Molecule accepts it, too.
  - Molecule - A floating IP that two entries or Pods of a host give to different pods fails in either order, also on a
    host without a container. The failure names both, and says what to do.
