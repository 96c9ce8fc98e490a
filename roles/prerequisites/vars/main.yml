---
# For defaults/node.yml: the mode of kube-proxy and the dataplanes of the Calico modules, as far as the role node
# manages their rules.
prerequisites_dataplanes: >-
  {{ ([kube_nat_mode | default('auto')] if node_kube_nat | bool or not node_calico_nat | bool else []) +
     (prerequisites_calico_dataplanes if node_calico_nat | bool else []) }}
prerequisites_calico_dataplanes:
  - "{{ calico_nat_dataplane | default('auto') }}"
  - "{{ calico_nat_masq_dataplane | default(calico_nat_dataplane | default('auto'), true) }}"
  - "{{ calico_nat_floating_ip_dataplane | default(calico_nat_dataplane | default('auto'), true) }}"
