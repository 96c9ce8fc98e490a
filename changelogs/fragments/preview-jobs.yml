---
minor_changes:
  - >-
    Molecule (molecule_init) - the job that previews manifests compares the head of a pull request with its merge
    base. With ``nodenet_proposed_command``, it renders both sides, for example with ``helm template`` or ``kustomize
    build``. It also gets ``nodenet_proposed_namespace``. On GitLab, it no longer runs on the default branch. A job of
    an earlier version keeps working without a base. To get the new one, move its file away, and run ``molecule_init``
    again.
bugfixes:
  - >-
    Molecule (molecule_init) - the job that previews manifests failed with an inventory that reads the API. If
    ``nodenet_access=none`` and ``nodenet_cluster_file`` are extra variables, the inventory plugin
    ``metal.nodenet.cluster`` now takes the nodes from that file. This also repairs jobs that an earlier version has
    written.
  - >-
    Change windows (plan) - a preview with ``nodenet_access: none`` no longer warns that it uses the connection of the
    inventory.
