---
breaking_changes:
  - >-
    All (can change rules) - Without ``node_calico_nat``, each of Calico's modules runs if its own list is set, such as
    ``calico_nat_masq_pools``. Such lists were ignored with a warning. To keep that, set ``node_calico_nat: false``.
  - >-
    Roles - Without ``node_kube_nat``, a running kube-proxy keeps its Services, unless the follower is installed. The
    node forgets those that it has stored, and a review no longer compares them. For the old behaviour, set
    ``node_kube_nat: true``. The two switches have no default any more, so give one to templates that read them.
  - >-
    Roles - A run without a cluster no longer fails. It leaves the Services as they are, and warns if the node has
    stored some. To make it fail, set ``node_kube_nat: true``.
minor_changes:
  - >-
    Roles - A module runs if it has input. An inventory with only entries needs no cluster and no switch, also for
    ``verify`` and Molecule.
bugfixes:
  - >-
    Roles (review) - A review beside kube-proxy in another mode no longer says that losses are refused.
