---
bugfixes:
  - Molecule - With your own playbook, hosts also get their own container if their plays, groups
    or other variables differ.
  - Molecule - The scenario fails if ``node_state`` is ``absent`` on a node that has ready endpoints.
  - Molecule - A node that masquerades with the address of another node no longer gets the replies.
  - Molecule - Tasks with the tag ``molecule-notest`` or ``notest``,
    and plays for a group that the inventory lacks, are skipped.
  - Molecule - ``package`` and ``apt`` succeed for installed packages, for which the first run builds a new image.
  - Molecule - Your playbook can no longer use an open shared SSH session,
    and its tasks on localhost cannot connect to any socket.
