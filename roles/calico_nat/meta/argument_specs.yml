---
argument_specs:
  main:
    short_description: Manage the NAT rules and IP sets that Calico's Felix would
      create on a node
    description:
      - Runs the modules M(metal.nodenet.calico_masq), M(metal.nodenet.floating_ip),
        M(metal.nodenet.service_loop_block) and M(metal.nodenet.calico_host_ips).
        Each can be disabled.
      - Options that all modules share have the prefix C(calico_nat_). Options of
        one module have the name of its switch as prefix, for example C(calico_nat_masq_).
    author:
      - The metal.nodenet authors
    options:
      calico_nat_masq:
        description:
          - Run the module M(metal.nodenet.calico_masq). If disabled, its existing
            rules stay on the node.
        type: bool
        default: true
      calico_nat_floating_ip:
        description:
          - Run the module M(metal.nodenet.floating_ip). If disabled, its existing
            rules stay on the node.
        type: bool
        default: true
      calico_nat_service_loop_block:
        description:
          - Run the module M(metal.nodenet.service_loop_block). If disabled, its
            existing rules stay on the node.
        type: bool
        default: true
      calico_nat_host_ips:
        description:
          - Run the module M(metal.nodenet.calico_host_ips). If disabled, its existing
            rules stay on the node.
        type: bool
        default: true
      calico_nat_masq_allow_empty:
        description:
          - Accept input without any pool. By default, the module fails in this
            case, because the cause is usually a failed read, and pods could lose
            their masquerading. An empty O(calico_nat_masq_pools) needs this only
            on a node that has pools.
          - Also accept a O(calico_nat_cluster) without Nodes or without FelixConfiguration
            on a node whose rules depend on them.
          - Also write input in which a misspelling would remove or redirect a rule.
            By default, the module fails.
        type: bool
        default: false
      calico_nat_masq_exclusions:
        description:
          - Destinations that are not masqueraded. V(pools_and_hosts) adds the O(calico_nat_masq_hosts)
            to the pools, and needs Calico 3.31 or later.
          - Detected by default, from C(natOutgoingExclusions).
        type: str
        choices:
          - pools
          - pools_and_hosts
      calico_nat_masq_hosts:
        description:
          - The hosts of the cluster for O(calico_nat_masq_exclusions=pools_and_hosts),
            as addresses, CIDRs or Node objects.
          - By default, the Node objects in O(calico_nat_cluster).
          - The address of a Node is in its annotation C(projectcalico.org/IPv4Address)
            or C(projectcalico.org/IPv6Address). Without it, Calico 3.33 takes the
            C(InternalIP) or C(ExternalIP), while 3.31 and 3.32 leave the Node out.
        type: list
        elements: raw
      calico_nat_masq_interface_filter:
        description:
          - Masquerade only packets that leave through this interface. A C(+) at
            the end matches all interfaces whose name starts with the text before
            it. With an empty string, all interfaces.
          - With O(calico_nat_dataplane=nftables), the rule has C(*) in place of
            this C(+). Felix 3.32.1 would fail here.
          - Detected by default, from C(iptablesNATOutgoingInterfaceFilter).
        type: str
      calico_nat_masq_max_ipset_size:
        description:
          - Maximum number of members of each set (C(maxelem)).
          - It has no effect with O(calico_nat_dataplane=nftables), where sets have
            no size.
          - Detected by default, from C(maxIpsetSize).
        type: int
      calico_nat_masq_nat_outgoing_address:
        description:
          - IPv4 source address for masqueraded packets. With an empty string, they
            get the address of the outgoing interface.
          - Detected by default, from C(natOutgoingAddress).
        type: str
      calico_nat_masq_nat_port_range:
        description:
          - Range of source ports for TCP and UDP, for example V(32768:65535). With
            an empty string, any port.
          - Detected by default, from C(natPortRange).
        type: str
      calico_nat_masq_pools:
        description:
          - All IP pools of the cluster. Each item is an IPPool object, a List of
            IPPool objects, or a dictionary with the keys C(cidr) and C(masquerade).
            Traffic to addresses of a missing pool would be masqueraded.
          - They replace the IPPool objects in O(calico_nat_cluster), which are
            used by default.
        type: list
        elements: dict
      calico_nat_floating_ip_conntrack_cleanup:
        description:
          - Delete the flows in C(stale_flows) after the update.
        type: bool
        default: true
      calico_nat_floating_ip_enabled:
        description:
          - Whether floating IPs are enabled in Felix's configuration. If not, only
            endpoints of OpenStack get rules, as in Felix.
          - Detected by default, from C(floatingIPs), if the floating IPs come from
            O(calico_nat_cluster). Otherwise V(true).
          - If the module keeps floating IPs that a node already has although C(floatingIPs)
            is not enabled, it warns. Set this option to confirm or remove them.
        type: bool
      calico_nat_floating_ip_mappings:
        description:
          - Floating IPs, each with the name or the address of its pod. Either O(calico_nat_floating_ip_mappings)
            or O(calico_nat_floating_ip_objects) replaces those in O(calico_nat_cluster).
        type: list
        elements: dict
        options:
          announce:
            description:
              - The pod's node answers ARP or neighbour discovery for the address,
                and tells its neighbours after each move. It does not get the address
                itself, so its own programs cannot use it.
              - The module refuses an address for which another machine already
                answers.
            type: bool
          endpoint:
            description:
              - The pod as C(NAMESPACE/NAME). Only its node gets the rule, and none
                does if the pod is gone. A node that does not show the names of
                its pods needs the Pods or the endpoints in O(calico_nat_cluster).
              - The task installs the node agent in O(calico_nat_state_dir), and
                starts the service C(nodenet-pods), which moves the rule with the
                pod until the next reboot.
              - Beside O(calico_nat_floating_ip_mappings[].internal), this can be
                any text.
            type: str
          external:
            description:
              - The external address. It must not be a multicast, network or broadcast
                address.
            type: str
            required: true
          internal:
            description:
              - A fixed address of the pod, of the same family. The module warns
                if O(calico_nat_cluster) contradicts it.
            type: str
          outgoing:
            description:
              - Servers outside the cluster see this address as the source of the
                pod's connections. This needs a known network of pods.
            type: bool
          ports:
            description:
              - Only these ports are reachable, such as V(25), V(53/udp) or V(8000-8010).
                The default protocol is TCP. All other new connections are dropped,
                also ping. Open connections stay.
              - The key must not be empty. To open all ports, leave it out.
              - Such a mapping has no rule in Felix's chains, so that no flush can
                leave it open.
            type: list
            elements: raw
      calico_nat_floating_ip_metadata_address:
        description:
          - Address of the OpenStack metadata server, as C(ADDRESS) or C(ADDRESS:PORT).
            The default port is 8775. IPv4 packets to 169.254.169.254 port 80 are
            forwarded to it. With an empty string, there is no such rule.
          - Detected by default, from C(metadataAddr) and C(metadataPort). As in
            Felix, they have an effect only if Calico's configuration indicates
            OpenStack.
        type: str
      calico_nat_floating_ip_objects:
        description:
          - WorkloadEndpoint objects, or Pod objects with the annotation C(cni.projectcalico.org/floatingIPs).
            Objects of other nodes are ignored.
        type: list
        elements: dict
      calico_nat_service_loop_block_action:
        description:
          - What to do with the packets. V(disabled) leaves the chain empty.
          - Detected by default, from C(serviceLoopPrevention).
        type: str
        choices:
          - drop
          - reject
          - disabled
      calico_nat_service_loop_block_bgp_configuration:
        description:
          - BGPConfiguration object, or a list or List of such objects. The module
            blocks the service addresses of the object with the name C(default).
          - A range with host bits, such as C(192.0.2.130/26), is an error here
            and in O(calico_nat_service_loop_block_cidrs). If the object in O(calico_nat_cluster)
            has one, the module ignores that whole object, like Felix. It then blocks
            nothing, and warns.
        type: raw
      calico_nat_service_loop_block_cidrs:
        description:
          - CIDRs and addresses of services to block, for both families. Either
            O(calico_nat_service_loop_block_cidrs) or O(calico_nat_service_loop_block_bgp_configuration)
            replaces those in O(calico_nat_cluster).
        type: list
        elements: str
      calico_nat_service_loop_block_pools:
        description:
          - CIDRs or IPPool objects that must not be blocked, in addition to the
            IPPool objects in O(calico_nat_cluster). By default, a task refuses
            a new range that overlaps one of them, see O(calico_nat_refuse).
        type: list
        elements: raw
      calico_nat_host_ips_addresses:
        description:
          - Local addresses of the node and their interfaces. By default, the module
            reads them from the kernel.
          - Required for O(calico_nat_state=rendered).
        type: list
        elements: dict
        options:
          address:
            description:
              - An address of the node.
            type: str
            required: true
          interface:
            description:
              - The interface that has the address.
            type: str
            required: true
      calico_nat_host_ips_exclude_interfaces:
        description:
          - Other interfaces whose addresses are not included, as names or as regular
            expressions between slashes, for example V(/^tun/).
          - Detected by default, from C(interfaceExclude).
        type: list
        elements: str
      calico_nat_host_ips_forward_check:
        description:
          - Manage the chains for IPVS mode. With V(false), O(calico_nat_state=present)
            does not change them. O(calico_nat_state=absent) always removes them.
          - By default, they are managed if the interface C(kube-ipvs0) exists and
            Calico does not use the eBPF dataplane.
        type: bool
      calico_nat_host_ips_max_ipset_size:
        description:
          - Maximum number of members of each set (C(maxelem)).
          - It has no effect with O(calico_nat_dataplane=nftables), where sets have
            no size.
          - Detected by default, from C(maxIpsetSize).
        type: int
      calico_nat_host_ips_nodeport_ranges:
        description:
          - Ports and port ranges of node ports for O(calico_nat_host_ips_forward_check).
          - Detected by default, from the environment variable C(FELIX_KUBENODEPORTRANGES)
            of Felix. Felix ignores C(kubeNodePortRanges) of a FelixConfiguration.
        type: list
        elements: str
      calico_nat_host_ips_workload_prefixes:
        description:
          - Prefixes of the names of pod interfaces.
          - Detected by default, from C(interfacePrefix).
        type: list
        elements: str
      calico_nat_cluster:
        description:
          - Files on the controller with the objects of the cluster, as the playbook
            C(metal.nodenet.export) writes them. See C(docs/input.md).
          - The default is C(node_cluster).
        type: list
        elements: path
      calico_nat_remote_src:
        description:
          - Read O(calico_nat_cluster) from the node instead of the controller.
            It must be a single file with JSON, and can be compressed with gzip.
        type: bool
        default: false
      calico_nat_node_name:
        description:
          - Name of this node in the cluster. By default, the name that the running
            Felix uses, or the host name in lower case.
          - The default is C(node_name).
        type: str
      calico_nat_calico_version:
        description:
          - The Calico version whose rules the module creates, such as V(3.33) or
            V(3.31.5). Without a patch number, the newest patch release is used.
            V(auto) uses the version in the ClusterInformation of O(calico_nat_cluster),
            otherwise the newest one.
        type: str
        default: auto
      calico_nat_rule_hashes:
        description:
          - Add Felix's rule ids to the rules, which are comments that start with
            C(cali:). Felix recognises rules with these comments if it starts on
            the node later.
          - Rules that differ only in this comment count as equal.
        type: bool
        default: true
      calico_nat_insert_mode:
        description:
          - Whether the jumps to C(cali-) chains go before or after all other rules
            of the built-in chains. Detected by default, from C(chainInsertMode).
          - V(overrule) is like V(insert), and accepts a loss. To give a pool its
            effect, the jump also goes above a chain that gives some pods, marks
            or destinations a source address of their own.
        type: str
        choices:
          - insert
          - append
          - overrule
      calico_nat_state:
        description:
          - V(present) creates, changes and removes chains, rules and sets until
            the node matches the desired state.
          - V(absent) removes all chains, rules and sets of this module.
          - V(rendered) returns the desired state as text in C(rendered). It reads
            and changes nothing on the node, and needs neither root nor iptables.
          - V(gathered) returns the current chains, rules and sets of this module
            in C(gathered).
          - The default is C(node_state).
        type: str
        choices:
          - present
          - absent
          - rendered
          - gathered
      calico_nat_families:
        description:
          - The address families to manage.
          - By default, all families that the node supports. IPv6 is skipped if
            the kernel has it disabled, and, with a warning, if C(ip6tables) is
            not installed. C(ingress_filter) has IPv6 whenever the kernel supports
            it.
          - The default is C(node_families).
          - Each item is one of V(ipv4), V(ipv6).
        type: list
        elements: str
      calico_nat_backend:
        description:
          - The iptables backend to use. V(auto) selects, for each family, the backend
            that already has C(KUBE-) or C(cali-) chains. If there are none, it
            selects the backend of the default C(iptables) command.
          - The default is C(node_backend).
        type: str
        choices:
          - auto
          - nft
          - legacy
      calico_nat_lock_timeout:
        description:
          - Seconds to wait for the xtables lock while another program holds it.
          - The default is C(node_lock_timeout).
        type: int
      calico_nat_takeover:
        description:
          - Write rules even if another program that manages the same rules is running
            on the node, such as kube-proxy or Felix. By default, the module fails,
            because the two programs would undo each other's changes.
          - Check mode does not need this option.
          - The default is C(node_takeover).
        type: bool
      calico_nat_verify:
        description:
          - Read the rules again after writing them. If they differ from the desired
            state, the module restores the previous state and fails.
          - The default is C(node_verify).
        type: bool
      calico_nat_diff_limit:
        description:
          - Maximum number of lines in the diff of one table. C(diff) has a summary
            with counts for a table that exceeds it, so that the first run for a
            large cluster does not return megabytes.
          - V(0) removes the limit.
          - The default is C(node_diff_limit).
        type: int
      calico_nat_state_dir:
        description:
          - Directory on the node for data that the collection keeps between runs.
          - The default is C(node_state_dir).
        type: path
      calico_nat_remember:
        description:
          - Save the options and the input in O(calico_nat_state_dir), so that the
            node agent can restore the rules after a reboot or a flush.
          - If the node already has a saved configuration of this module, each task
            updates it, also with V(false).
          - The default is C(node_remember).
        type: bool
      calico_nat_guard:
        description:
          - The run id of a guard that M(metal.nodenet.commit_guard) armed on the
            node. The module writes only while this guard is armed. A configuration
            saved with O(calico_nat_remember) becomes valid when the run is confirmed.
          - The default is C(node_guard).
        type: str
      calico_nat_expect_plans:
        description:
          - The expected C(plan_sha256) of each module, by module name. A module
            with another plan fails before it writes.
        type: dict
      calico_nat_saves:
        description:
          - Compare saved rules instead of those of this machine, in check mode.
            The value is the path of the files without their suffixes.
        type: path
      calico_nat_masq_external_nodes:
        description:
          - Addresses and CIDRs of hosts outside the cluster that are treated like
            its O(calico_nat_masq_hosts). Felix does this only for IPv4, and so
            does the module.
          - Detected by default, from C(externalNodesList).
        type: list
        elements: str
      calico_nat_masq_feature_detect_override:
        description:
          - Features of iptables that Felix does not use, although they exist, such
            as V(MASQFullyRandom=false,SNATFullyRandom=false). The module ignores
            other features.
          - Detected by default, from C(featureDetectOverride).
        type: str
      calico_nat_floating_ip_feature_detect_override:
        description:
          - Features of iptables that Felix does not use, although they exist, such
            as V(SNATFullyRandom=false). The module ignores other features.
          - Detected by default, from C(featureDetectOverride).
        type: str
      calico_nat_host_ips_iptables_mark_mask:
        description:
          - The bits of the packet mark that Felix may use, for O(calico_nat_host_ips_forward_check).
          - Detected by default, from C(iptablesMarkMask), and with O(calico_nat_dataplane=nftables)
            from C(nftablesMarkMask). Felix before 3.32.4 reads the latter only
            if C(nftablesMode) is C(Enabled), and so does the module.
        type: str
      calico_nat_dataplane:
        description:
          - The dataplane that Calico uses on this node. Detected by default.
        type: str
        choices:
          - iptables
          - nftables
          - bpf
      calico_nat_host_ips_wireguard:
        description:
          - Whether Calico encrypts traffic with WireGuard. Felix then uses one
            of the bits in O(calico_nat_host_ips_iptables_mark_mask) for it, which
            changes the marks for O(calico_nat_host_ips_forward_check).
          - Detected by default, from C(wireguardEnabled) and C(wireguardEnabledV6).
        type: bool
      calico_nat_refuse:
        description:
          - Effects on new connections that a run must not have. For example, with
            V(losses) the task fails before it writes if connections would fail
            that could work before.
          - The default is C(node_refuse).
          - Each item is one of V(dropped), V(rejected), V(untranslated), V(unknown),
            V(unmasqueraded), V(unblocked), V(masqueraded), V(endpoints), V(affinity),
            V(delivered), V(refused), V(losses).
        type: list
        elements: str
      calico_nat_floating_ip_allow_empty:
        description:
          - Remove the floating IPs of the node although O(calico_nat_cluster) or
            O(calico_nat_floating_ip_objects) has no Pod and no WorkloadEndpoint
            at all. By default, the module fails in this case, because the cause
            is usually an export without Pods.
          - It is also needed if the node would lose floating IPs because O(calico_nat_cluster)
            has no FelixConfiguration that could enable them, and O(calico_nat_floating_ip_enabled)
            is not set.
          - It is not needed if the input has Pods and none of them has a floating
            IP, or if the node has no floating IPs.
          - Also write input in which a misspelling would remove or redirect a rule.
            By default, the module fails.
        type: bool
        default: false
      calico_nat_service_loop_block_allow_empty:
        description:
          - Unblock all addresses although O(calico_nat_cluster) or O(calico_nat_service_loop_block_bgp_configuration)
            has no BGPConfiguration. By default, the module fails if the node blocks
            addresses, because the cause is usually an incomplete export.
          - Also reset O(calico_nat_service_loop_block_action) on a node that rejects
            packets although O(calico_nat_cluster) has no FelixConfiguration.
          - Also write input in which a misspelling would remove or redirect a rule.
            By default, the module fails.
        type: bool
        default: false
      other variables:
        description:
          - This entry is not a variable. It lets the role take these as role parameters,
            too.
          - C(node_refuse), C(node_accept), C(node_expect), C(nodenet_*), and lists
            with a suffix.
        type: raw
        aliases: '{{ query(''ansible.builtin.varnames'', ''^nodenet_'', ''^node_(refuse|accept|expect)$'',
          ''^(node_expect|calico_nat_.+)__'', errors=''ignore'') }}'
