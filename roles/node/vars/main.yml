---
node_module_switches:
  kube_nat_chains: "{{ node_kube_nat | bool }}"
  calico_masq: "{{ node_calico_nat | bool and calico_nat_masq | default(true) | bool }}"
  floating_ip: "{{ node_calico_nat | bool and calico_nat_floating_ip | default(true) | bool }}"
  service_loop_block: "{{ node_calico_nat | bool and calico_nat_service_loop_block | default(true) | bool }}"
  calico_host_ips: "{{ node_calico_nat | bool and calico_nat_host_ips | default(true) | bool }}"
node_running_modules: "{{ node_module_switches | dict2items | selectattr('value') | map(attribute='key') | list }}"
# The modules whose configuration an earlier run has stored; see modules.yml.
node_stored_modules: "{{ node_running_modules | select('in', node_stored_before.stored | default([])) | list }}"
# The modules for which the user does not ask to store a configuration.
node_service_rules_stored: "{{ node_remember if kube_nat_remember | default(none) is none else kube_nat_remember }}"
node_pod_rules_stored: "{{ node_remember if calico_nat_remember | default(none) is none else calico_nat_remember }}"
node_unstored_modules: >-
  {{ ([] if node_service_rules_stored | bool else node_running_modules | select('eq', 'kube_nat_chains') | list)
     + ([] if node_pod_rules_stored | bool else node_running_modules | reject('eq', 'kube_nat_chains') | list) }}
