---
# The results of the modules in apply.yml, under the names that the roles use. Probe tasks and later plays read them.
fleet_results: >-
  {{ (fleet_written if fleet_decision.changes | default([]) else fleet_decision).modules | default({}) }}
fleet_not_run: {changed: false, skipped: true}
kube_nat_result: "{{ fleet_results.kube_nat_chains | default(fleet_not_run) }}"
calico_nat_masq_result: "{{ fleet_results.calico_masq | default(fleet_not_run) }}"
calico_nat_floating_ip_result: "{{ fleet_results.floating_ip | default(fleet_not_run) }}"
calico_nat_service_loop_block_result: "{{ fleet_results.service_loop_block | default(fleet_not_run) }}"
calico_nat_host_ips_result: "{{ fleet_results.calico_host_ips | default(fleet_not_run) }}"
