---
minor_changes:
  - calico_masq, floating_ip, service_loop_block - with the new option ``exclusive=false``, a task adds, changes or
    removes only the entries that it names.
  - calico_masq, floating_ip, kube_nat_chains, service_loop_block - ``state=absent`` with inline entries warns and
    names the other entries that it removes. So does a loop whose items replace each other.
