---
# The newest tested version is 2.22.
# docs/develop/design-notes.md lists the private names that a newer one could remove.
requires_ansible: ">=2.18.0"
action_groups:
  nodenet:
    - calico_host_ips
    - calico_masq
    - egress_nat
    - floating_ip
    - ingress_filter
    - kube_nat_chains
    - service_loop_block
plugin_routing:
  filter:
    differing_hosts:
      tombstone:
        removal_version: 0.14.0
        warning_text: Use the result differing_hosts of the module metal.nodenet.plan_report.
    read_plan:
      tombstone:
        removal_version: 0.14.0
        warning_text: To pin a run to a plan, set the variable nodenet_plan.
  # These modules use the action plugin of another module.
  modules:
    calico_host_ips:
      action_plugin: metal.nodenet.kube_nat_chains
    calico_masq:
      action_plugin: metal.nodenet.kube_nat_chains
    egress_nat:
      action_plugin: metal.nodenet.kube_nat_chains
    floating_ip:
      action_plugin: metal.nodenet.kube_nat_chains
    ingress_filter:
      action_plugin: metal.nodenet.kube_nat_chains
    service_loop_block:
      action_plugin: metal.nodenet.kube_nat_chains
    connection_probe:
      action_plugin: metal.nodenet.packet_trace
    ipvs_cleanup:
      action_plugin: metal.nodenet.packet_trace
    node_agent:
      action_plugin: metal.nodenet.commit_guard
