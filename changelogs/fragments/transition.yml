---
minor_changes:
  - Molecule - with a git revision in ``NODENET_BASE``, the scenario reviews the change on containers, and saves
    ``review.md`` and ``review.html``. New CI files do that for each pull request, and install the roles of
    ``requirements.yml``. To get them, move yours away and run ``molecule_init`` again.
  - Molecule - a failed check names the host and the rule that stop it. Failures with one cause stand once.
bugfixes:
  - Molecule - converge fails if the playbook flushes the rules after they were written.
  - Molecule - an endpoint on the host network is behind the firewall of its host, or is named as untested.
  - Molecule - an expectation that must not work fails if its packets loop, or if an unused address replies.
  - Molecule - a task can edit ``/etc/hosts``, and a port of the image's sshd does not stop ``create``.
