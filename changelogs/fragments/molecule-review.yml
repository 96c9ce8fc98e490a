---
minor_changes:
  - >-
    Molecule - ``review.md`` begins with the verdict and the result of verify. It names other tasks that change,
    removed expectations, refusals that are switched off, and another version of the collection.
breaking_changes:
  - >-
    Molecule - If the variables refuse losses, a change without a review fails. So does one whose playbook no longer
    reaches a host. Accept them with ``Accept-Loss: no-review`` or with the host's name. To get the roles of the base
    installed, delete the CI file and run ``molecule_init`` again.
bugfixes:
  - >-
    Molecule - A pull request that dropped a Galaxy role passed with a lost Service.
  - >-
    Molecule - A branch that was behind ``NODENET_BASE`` got a false loss. It is now compared with the merge base.
  - >-
    Molecule - A role in one of Ansible's default directories, or a missing one, gave a syntax error in a template.
  - >-
    Molecule - On GitLab, a branch pipeline compared a merge request with the default branch instead of its target.
  - >-
    Molecule - A task of your playbook failed after 30 minutes.
