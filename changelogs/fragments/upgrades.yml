---
bugfixes:
  - >-
    State directories and plans of all earlier releases open again, also while a guard is armed. A module upgrades the
    node agent before it stores a newer format. If an agent of 947f4d8 was installed on a node that e3e5924 configured,
    run the role persistence now: that agent restores nothing after a reboot.
  - >-
    ``calico_nat_masq_dataplane``, ``calico_nat_floating_ip_dataplane``, ``details`` of plan_report,
    ``roll-back --wait`` and cluster paths with a comma work again.
  - >-
    kube_nat_chains - an option that a task no longer sets is not taken from the rules of an earlier run. If you have
    passed an option only once and want to keep it, add it to the inventory.
  - floating_ip - a node that got floating IPs by default keeps them. Set ``enabled`` to end the warning.
  - playbook verify - passes after an apply without ``node_calico_nat`` in a cluster with Calico.
  - follow role - the service no longer fails to start while the healer checks whether it runs.
  - cluster_snapshot - a read with ``host`` no longer uses credentials from the kubeconfig of the inventory.
  - >-
    ``traffic`` and ``refuse`` see the effects of a plan on a node whose iptables tables do not exist yet.
