---
argument_specs:
  main:
    short_description: Manage all service and pod NAT rules of a node with one set of variables
    description:
      - Runs the steps of the roles C(prerequisites), C(kube_nat), C(calico_nat) and C(persistence). It judges the
        changes of all hosts, and writes them in batches, under a guard.
      - Options that several roles share have the prefix C(node_). All other options keep the prefix of their role.
      - Lists of entries, such as C(calico_nat_floating_ip_mappings), also get the entries of all variables with the
        same name, two underscores and a suffix, such as C(calico_nat_floating_ip_mappings__web).
    author:
      - The metal.nodenet authors
    options:
      node_prerequisites:
        description:
          - Run the role C(prerequisites). Its variables C(prerequisites_*) apply.
        type: bool
        default: true
      node_kube_nat: &node_kube_nat
        description:
          - Write the rules of Services with the role C(kube_nat). Its variables C(kube_nat_*) apply.
          - Without a value, they are written if there is a cluster or C(kube_nat_services). But a running kube-proxy
            keeps them, unless the follower is installed or O(node_takeover) is set.
          - If kube-proxy runs and keeps them, as with V(false), the node forgets the Services that an earlier run has
            stored.
        type: bool
      node_calico_nat: &node_calico_nat
        description:
          - Write Calico's rules with the role C(calico_nat). Its variables C(calico_nat_*) apply.
          - Without a value, each of its modules runs if its own list is set, such as C(calico_nat_masq_pools). With
            V(true), the others take their entries from the cluster.
        type: bool
      node_persistence: &node_persistence
        description:
          - Run the role C(persistence). Its variables C(persistence_*) apply.
          - With V(false), the role deletes the configurations that earlier runs have saved for its modules, unless
            O(node_remember) is set, and removes the units if nothing is left to restore.
        type: bool
        default: true
      node_remember: &node_remember
        description:
          - Save the applied configuration on the node, so that the node agent can restore the rules. The default is the
            value of O(node_persistence).
        type: bool
      node_cluster: &node_cluster
        description:
          - Paths of files on the controller with the cluster's Kubernetes objects, see the option C(cluster) of the
            modules.
          - Another source, such as C(nodenet_cluster_api) or the inventory plugin, wins unless this is an extra
            variable. The playbooks search a relative path in the working directory, and first in its directory
            C(files).
        type: list
        elements: path
      node_name: &node_name
        description:
          - Name of this node in the cluster. By default, the host name in lower case. If no Node has that name, the
            host's name or address in the inventory, or an address of its interfaces, selects the Node. A host that is
            no Node gets nothing, so write out the name of a node that has not joined yet.
        type: str
        default: ""
      node_labels: &node_labels
        description:
          - Labels of this node. By default, the labels of the Node object.
        type: dict
      node_zone: &node_zone
        description:
          - Zone of this node. It replaces O(node_labels).
        type: str
        default: ""
      node_addresses: &node_addresses
        description:
          - IP addresses of the node's interfaces. By default, they are read from the node.
        type: list
        elements: str
      node_state: &node_state
        description:
          - V(present) creates and updates the rules.
          - V(absent) removes the chains, rules and sets of the roles that O(node_kube_nat) and O(node_calico_nat)
            switch on. The roles C(prerequisites) and C(persistence) do not run.
        type: str
        choices: [present, absent]
        default: present
      node_state_dir: &node_state_dir
        description:
          - Directory on the node for data that the collection keeps between runs.
        type: path
        default: /var/lib/nodenet
      node_families: &node_families
        description:
          - The address families to manage. By default, all families that the node supports.
          - Each item is one of V(ipv4), V(ipv6).
        type: list
        elements: str
      node_backend: &node_backend
        description:
          - The iptables backend to use. V(auto) detects it.
        type: str
        choices: [auto, nft, legacy]
        default: auto
      node_lock_timeout: &node_lock_timeout
        description:
          - Seconds to wait for the xtables lock while another program holds it.
        type: int
        default: 10
      node_takeover: &node_takeover
        description:
          - Write rules even if another program that manages the same rules is running on the node, such as kube-proxy
            or Felix.
        type: bool
        default: false
      node_verify: &node_verify
        description:
          - Read the rules again after writing them. If they differ from the desired state, restore the previous state
            and fail.
        type: bool
        default: true
      node_diff_limit: &node_diff_limit
        description:
          - Maximum number of lines in the diff of one table.
        type: int
        default: 5000
      node_refuse: &node_refuse
        description:
          - By default, a run refuses the losses of edits and of a partial or old export, and writes those that the
            cluster has caused. A list of effects on new connections replaces that. C([losses]) refuses each loss
            in the summary of all modules and hosts, and C([]) refuses none. The
            documentation of M(metal.nodenet.kube_nat_chains) lists all effects. C(nodenet_refuse), C(kube_nat_refuse)
            and C(calico_nat_refuse) add to this list.
        type: list
        elements: str
      node_accept: &node_accept
        description:
          - Subjects whose losses are not refused, as the summary prints them, such as C(shop/old-web) or
            C(198.51.100.10). In a pattern, C(*) matches any string. Their lines stay in the summary, marked as
            accepted.
        type: list
        elements: str
      node_egress: &node_egress
        description:
          - The source addresses of the connections that pods open, as the option C(entries) of
            M(metal.nodenet.egress_nat) has them. The first entry that matches decides. Variables such as
            C(node_egress__billing) add entries after these, in the order of their names. To remove all, set an empty
            list. The tags are C(egress) and C(calico_nat), but C(node_calico_nat) does not apply.
        type: list
        elements: dict
      node_ingress: &node_ingress
        description:
          - The clients that may connect to ports of the node or of a floating IP, as the option C(entries) of
            M(metal.nodenet.ingress_filter) has them. The first entry that matches decides. Variables such as
            C(node_ingress__mail) add entries after these, in the order of their names. To remove all, set an empty
            list. The tags are C(ingress) and C(calico_nat), but C(node_calico_nat) does not apply.
        type: list
        elements: dict
      node_pod_networks: &node_pod_networks
        description:
          - For O(node_egress), O(node_ingress) and floating IPs with C(outgoing), the networks of pods that neither
            the cluster's objects nor the rules on the nodes show.
        type: list
        elements: str
      node_expect: &node_expect
        description:
          - Connections that must work, or must not. Each entry has the keys C(from) and C(to), and can have C(works),
            C(masqueraded), C(seen_as), C(reaches), C(via), C(frontend), C(family) and C(name). A run that breaks one is
            refused. Variables such as C(node_expect__edge) add entries. See docs/losses.md.
        type: list
        elements: dict
      node_probe_expectations: &node_probe_expectations
        description:
          - Connect to the cluster's DNS, its API server and the destinations of O(node_expect) before and after each
            write, and roll back if one stops working. It is on unless you set it to false. With true, a write stops
            if it cannot try your entries. See docs/losses.md.
        type: bool
      node_guard: &node_guard
        description:
          - The run id of a guard that M(metal.nodenet.commit_guard) armed on the node. The modules write only while it
            is armed. It replaces the role's own guard, see docs/runbook.md#writes-without-a-guard.
        type: str
        default: ""
      node_expect_plans: &node_expect_plans
        description:
          - The expected C(plan_sha256) of each module, by module name. A module with another plan fails before it
            writes.
        type: dict
      # See OTHERS in tests/tools/plugin_docs.py.
      other variables:
        description:
          - This entry is not a variable. It lets the role take these as role parameters, too.
          - The variables of the four roles, C(nodenet_*), and lists with a suffix.
        type: raw
        aliases: >-
          {{ query('ansible.builtin.varnames', '^(kube_nat|calico_nat|prerequisites|persistence|nodenet|node_expect_)_',
          errors='ignore') }}
  review:
    short_description: Judge the changes of all hosts, and write nothing
    description:
      - Prints the summary of a plan, and fails all hosts if a loss is refused.
      - Use it in a first play without C(serial). A later play with C(serial) then knows the changes of all hosts.
    author:
      - The metal.nodenet authors
    options:
      node_kube_nat: *node_kube_nat
      node_calico_nat: *node_calico_nat
      node_persistence: *node_persistence
      node_remember: *node_remember
      node_cluster: *node_cluster
      node_name: *node_name
      node_labels: *node_labels
      node_zone: *node_zone
      node_addresses: *node_addresses
      node_state: *node_state
      node_state_dir: *node_state_dir
      node_families: *node_families
      node_backend: *node_backend
      node_lock_timeout: *node_lock_timeout
      node_takeover: *node_takeover
      node_verify: *node_verify
      node_diff_limit: *node_diff_limit
      node_refuse: *node_refuse
      node_accept: *node_accept
      node_egress: *node_egress
      node_ingress: *node_ingress
      node_pod_networks: *node_pod_networks
      node_expect: *node_expect
      node_probe_expectations: *node_probe_expectations
      node_guard: *node_guard
      node_expect_plans: *node_expect_plans
  remove:
    short_description: Remove everything that the collection has created on the node
    description:
      - Stops healing, then removes the rules, the node agent with its saved data, the systemd units, and the sysctl and
        module files. If the rules cannot be removed, healing starts again and nothing else is removed.
      - Installed packages and the current values of sysctls do not change.
      - Removes all that the node has stored, also if its variables are deleted or its switch is C(false).
    author:
      - The metal.nodenet authors
    options:
      node_kube_nat: *node_kube_nat
      node_calico_nat: *node_calico_nat
      node_state_dir: *node_state_dir
      node_families: *node_families
      node_backend: *node_backend
      node_lock_timeout: *node_lock_timeout
      node_takeover: *node_takeover
      node_verify: *node_verify
      node_diff_limit: *node_diff_limit
      node_refuse: *node_refuse
      node_accept: *node_accept
      node_guard: *node_guard
      node_expect_plans: *node_expect_plans
