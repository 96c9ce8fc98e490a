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
    Follow - It no longer watches Pods for entries that name them. Unless floating IPs come from Calico's annotations,
    remove ``nodenet_follow_floating_ips``, and run the playbook ``follow`` again. A node that has another
    ``podLogsDir`` and no cache of the CNI needs a run with an export for each new pod.
  - >-
    Modules (can change rules) - A floating IP gets no rule for a pod of the export if its node has other pods, but
    none at its address. Export the Pods again.
minor_changes:
  - >-
    Modules - A pod's name in ``from`` of an egress entry can end with ``*``. So can that of an expectation.
  - >-
    Roles (review) - The summary names each pod that no node of the run has, and one with a similar name.
  - >-
    Diagnosis - The finding ``pods-not-followed`` reports a service that is stopped, hangs or fails.
bugfixes:
  - >-
    Modules - A floating IP no longer passes to the next pod at its address, through healing, a reboot or a rollback.
    A node that has lost the pod stops answering for the address.
  - >-
    Modules - The UID of a static pod is recognised.
