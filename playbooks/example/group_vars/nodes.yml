---
ansible_user: admin
# Detect lost connections within 15 seconds.
ansible_ssh_common_args: -o ServerAliveInterval=5 -o ServerAliveCountMax=3

# ---- each node ----

# Name of the node in the cluster. A host that has the Node's FQDN or address finds it, too.
node_name: "{{ inventory_hostname }}"

# The version and the options of kube-proxy are detected. Set one only to change it:
# kube_nat_layout: "1.37"

# In a cluster with Calico, also manage masquerading, service loops and host IPs, but no floating IPs. verify.yml finds
# out by itself whether the cluster has Calico.
# node_calico_nat: true
# calico_nat_floating_ip: false

# ---- the change window ----

# A write needs a reviewed plan and a probe. It refuses lost connections that the plan did not show.
nodenet_strict: true
# The plan pins options, modes, pools and frontends. A write reads the endpoints again before each batch.
nodenet_current_endpoints: true
nodenet_probes:
  - name: the API server answers through its service
    tcp: {host: 10.96.0.1, port: 443}
  # A check of a node port from outside. Replace the port by that of one of your services.
  # - name: a node port accepts connections from the controller
  #   from: controller
  #   url: "http://{{ ansible_host }}:30080/"
