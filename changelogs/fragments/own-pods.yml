---
major_changes:
  - >-
    All - Floating IPs, egress entries and expectations that name pods need no export. Each node finds its own pods, and
    the service ``nodenet-pods`` moves the rules with them, without a credential.
breaking_changes:
  - >-
    Modules - A task whose entries name pods installs the node agent in ``state_dir``, and starts ``nodenet-pods``, also
    without ``remember``. For a rule that stays at one address, give ``internal`` or a network.
  - >-
    Follower - It no longer watches Pods for entries that name them. Unless floating IPs come from Calico's annotations,
    remove ``nodenet_follow_floating_ips``, and run the playbook ``follow`` again. A node that has another
    ``podLogsDir`` and no cache of the CNI needs a run with an export for each new pod.
  - >-
    floating_ip (can change rules) - A pod of the export gets no rule if its node has other pods, but none at its
    address. Export the Pods again.
minor_changes:
  - >-
    egress_nat - A pod's name in ``from`` can end with ``*``. So can that of an expectation.
  - >-
    Roles (review) - The summary names each pod that no node of the run has, and one with a similar name.
  - >-
    Audit - The finding ``pods-not-followed`` reports a service that is stopped, hangs or fails.
bugfixes:
  - >-
    floating_ip - A floating IP no longer passes to the next pod at its address, through healing, a reboot or a rollback.
    A node that has lost the pod stops answering for the address.
  - >-
    egress_nat - The UID of a static pod is recognised.
