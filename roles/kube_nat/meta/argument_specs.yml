---
argument_specs:
  main:
    short_description: Manage the service rules that kube-proxy would create on
      a node
    description:
      - Runs the module M(metal.nodenet.kube_nat_chains). Each option of the module
        is a variable with the prefix C(kube_nat_).
    author:
      - The metal.nodenet authors
    options:
      kube_nat_cluster:
        description:
          - Files on the controller with the objects of the cluster, as the playbook
            C(metal.nodenet.export) writes them. See C(docs/input.md).
          - The default is C(node_cluster).
        type: list
        elements: path
      kube_nat_remote_src:
        description:
          - Read O(kube_nat_cluster) from the node instead of the controller. It
            must be a single file with JSON, and can be compressed with gzip.
        type: bool
        default: false
      kube_nat_allow_empty:
        description:
          - Accept input without any Service. By default, the module fails in this
            case, because the cause is usually a failed read, and the run would
            remove all services from the node.
          - Also accept input from which the Service C(default/kubernetes), or all
            Services of C(kube-system), have vanished. By default, the module fails
            if the node's rules or its last run had them, also in check mode. The
            cause is usually C(kubectl get) without C(-A).
          - Also write input in which a misspelling would remove or redirect a rule.
            By default, the module fails.
        type: bool
        default: false
      kube_nat_allowed_external_ips:
        description:
          - CIDRs that external IPs of Services must be in. The module creates no
            rules for other external IPs, and warns about them. By default, all
            external IPs are allowed.
        type: list
        elements: str
      kube_nat_conntrack_cleanup:
        description:
          - Delete the UDP flows in C(stale_flows) after the update.
        type: bool
        default: true
      kube_nat_detect_local:
        description:
          - How to recognise traffic from pods, like C(detectLocalMode) of kube-proxy.
            Traffic to cluster IPs from other sources is masqueraded.
          - Detected by default. On a new node, it follows from the IP pools or
            the podCIDRs in which the endpoints lie.
          - Without any network or interface, traffic to cluster IPs is masqueraded
            only with O(kube_nat_masquerade_all=true).
        type: dict
        options:
          cidrs:
            description:
              - Pod CIDRs for the modes V(cluster_cidr) and V(node_cidr). The first
                CIDR of each family is used.
              - With V(node_cidr), the default is C(podCIDRs) of the Node object.
            type: list
            elements: str
          interface:
            description:
              - Name of the bridge for V(bridge_interface), or beginning of the
                interface names for V(interface_prefix), without C(+).
            type: str
          mode:
            description:
              - V(cluster_cidr) and V(node_cidr) match the source address. V(bridge_interface)
                and V(interface_prefix) match the incoming interface.
            type: str
            choices:
              - cluster_cidr
              - node_cidr
              - bridge_interface
              - interface_prefix
            default: cluster_cidr
      kube_nat_endpoint_slices:
        description:
          - EndpointSlice objects, which list the pods of the O(kube_nat_services).
            A service port without endpoints rejects connections.
          - C(metadata.name) is required. C(metadata.namespace) must be that of
            the Service, and the label C(kubernetes.io/service-name) in C(metadata.labels)
            must have its name.
          - C(addressType) is V(IPv4) or V(IPv6), and is required.
          - C(ports) is a list. In each, C(name) and C(protocol) must be those of
            a port of the Service, and C(port) is the port of the pods.
          - C(endpoints) is a list with one entry for each pod. C(addresses) is
            a list with the address of the pod. C(nodeName) is its node, which the
            traffic policy V(Local) needs. C(conditions) can have C(ready), C(serving)
            and C(terminating), and by default the pod is ready. C(hints) can have
            C(forZones) and C(forNodes).
        type: list
        elements: dict
      kube_nat_foreign_mark_mask:
        description:
          - Bits of the packet mark that other programs use, for example V(0xffff0000)
            for Calico. The module fails if O(kube_nat_masquerade_bit) is one of
            them.
        type: str
        default: '0x0'
      kube_nat_layout:
        description:
          - The kube-proxy version whose rules the module creates. It can be written
            as C(kubectl get nodes) shows it, such as V(v1.30.2+k3s1). C(docs/versions.md)
            lists the supported versions. With V(auto), the module detects it. If
            neither the node nor the cluster shows the version, it is the newest
            one.
        type: str
        default: auto
      kube_nat_localhost_nodeports:
        description:
          - Whether IPv4 loopback addresses accept connections to node ports. With
            O(kube_nat_layout=1.24) and O(kube_nat_layout=1.25) they always do.
          - It has no effect in nftables mode. There, only a running kube-proxy
            can serve node ports on loopback addresses.
          - These connections also need the sysctl C(route_localnet). The role C(metal.nodenet.prerequisites)
            sets it if this option is set or detected. The module switches it off
            before it removes the rule that makes it safe.
          - Detected by default, otherwise V(true).
        type: bool
      kube_nat_masquerade_all:
        description:
          - Masquerade all traffic to cluster IPs.
          - Detected by default, otherwise V(false).
        type: bool
      kube_nat_masquerade_bit:
        description:
          - Bit of the packet mark that selects packets for masquerading, from 0
            to 31.
          - Detected by default, otherwise V(14).
        type: int
      kube_nat_node_addresses:
        description:
          - IP addresses of the node's interfaces, from which O(kube_nat_nodeport_addresses)
            selects.
          - By default, the addresses are read from the node. O(kube_nat_state=rendered)
            reads nothing from a node, and needs this option if O(kube_nat_nodeport_addresses)
            has CIDRs.
          - The default is C(node_addresses).
        type: list
        elements: str
      kube_nat_node_labels:
        description:
          - Labels of this node. The zone for topology-aware routing is read from
            them.
          - By default, the labels of the Node object in O(kube_nat_cluster).
          - The default is C(node_labels).
        type: dict
      kube_nat_node_name:
        description:
          - Name of this node in the cluster. Endpoints on this node are local endpoints,
            which some traffic policies prefer or require. By default, the host
            name in lower case, as in kube-proxy.
          - The default is C(node_name).
        type: str
      kube_nat_nodeport_addresses:
        description:
          - CIDRs of the node's addresses that accept connections to node ports.
            With an empty list, all addresses do.
          - Detected by default, otherwise an empty list. The task fails if the
            rules limit node ports to addresses that the node no longer has, and
            no source tells the CIDRs.
          - V(primary) selects the addresses of the Node object. It needs O(kube_nat_layout=1.31)
            or newer. Together with CIDRs, it needs O(kube_nat_layout=1.37) or newer.
        type: list
        elements: str
      kube_nat_provide_mark_drop:
        description:
          - With O(kube_nat_layout=1.24), also create the chain C(KUBE-MARK-DROP)
            and the rule that drops marked packets. Enable this on nodes without
            a kubelet of that version, which otherwise creates them.
        type: bool
        default: false
      kube_nat_random_fully:
        description:
          - Whether masquerading selects source ports at random (C(--random-fully)).
            With V(auto) and V(enabled), it does if the node's iptables supports
            it.
        type: str
        choices:
          - auto
          - enabled
          - disabled
        default: auto
      kube_nat_services:
        description:
          - Service objects. This option and O(kube_nat_endpoint_slices) each replace
            the objects of their kind in O(kube_nat_cluster).
          - They have the form that C(kubectl get -o yaml) prints, as in the first
            example. C(apiVersion) and C(kind) can be left out. Other fields than
            the following are ignored, with a warning if they look misspelled.
          - C(metadata.name) is required. C(metadata.namespace) is V(default) by
            default.
          - C(spec.clusterIP) is the address of the service. Without it, the Service
            gets no rules. A dual-stack Service also has C(spec.clusterIPs) and
            C(spec.ipFamilies).
          - C(spec.ports) is a list. Each port has the number C(port), and can have
            C(name), C(protocol) (V(TCP) by default, V(UDP) or V(SCTP)) and C(nodePort).
            C(targetPort) is not used, because the EndpointSlice has the port of
            the pods.
          - C(spec.type) is V(ClusterIP) by default, V(NodePort), V(LoadBalancer)
            or V(ExternalName).
          - C(spec.externalIPs) and C(status.loadBalancer.ingress[].ip) are further
            addresses of the service. C(spec.loadBalancerSourceRanges) limits the
            clients of the latter.
          - C(spec.internalTrafficPolicy) and C(spec.externalTrafficPolicy) are
            V(Cluster) by default, or V(Local) to use only endpoints on this node.
            A load balancer can then have a C(spec.healthCheckNodePort).
          - C(spec.sessionAffinity) is V(None) by default, or V(ClientIP) to keep
            a client on one endpoint for C(spec.sessionAffinityConfig.clientIP.timeoutSeconds)
            (10800 by default).
        type: list
        elements: dict
      kube_nat_tcp_be_liberal:
        description:
          - Whether connection tracking accepts TCP packets outside the window.
            If so, O(kube_nat_layout=1.29) and later have no rule that drops packets
            in state INVALID.
          - By default, the value of the node's sysctl C(net.netfilter.nf_conntrack_tcp_be_liberal).
        type: bool
      kube_nat_state:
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
      kube_nat_families:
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
      kube_nat_backend:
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
      kube_nat_lock_timeout:
        description:
          - Seconds to wait for the xtables lock while another program holds it.
          - The default is C(node_lock_timeout).
        type: int
      kube_nat_takeover:
        description:
          - Write rules even if another program that manages the same rules is running
            on the node, such as kube-proxy or Felix. By default, the module fails,
            because the two programs would undo each other's changes.
          - Check mode does not need this option.
          - The default is C(node_takeover).
        type: bool
      kube_nat_verify:
        description:
          - Read the rules again after writing them. If they differ from the desired
            state, the module restores the previous state and fails.
          - The default is C(node_verify).
        type: bool
      kube_nat_diff_limit:
        description:
          - Maximum number of lines in the diff of one table. C(diff) has a summary
            with counts for a table that exceeds it, so that the first run for a
            large cluster does not return megabytes.
          - V(0) removes the limit.
          - The default is C(node_diff_limit).
        type: int
      kube_nat_state_dir:
        description:
          - Directory on the node for data that the collection keeps between runs.
          - The default is C(node_state_dir).
        type: path
      kube_nat_remember:
        description:
          - Save the options and the input in O(kube_nat_state_dir), so that the
            node agent can restore the rules after a reboot or a flush.
          - If the node already has a saved configuration of this module, each task
            updates it, also with V(false).
          - The default is C(node_remember).
        type: bool
      kube_nat_guard:
        description:
          - The run id of a guard that M(metal.nodenet.commit_guard) armed on the
            node. The module writes only while this guard is armed. A configuration
            saved with O(kube_nat_remember) becomes valid when the run is confirmed.
          - The default is C(node_guard).
        type: str
      kube_nat_expect_plan:
        description:
          - The C(plan_sha256) of an earlier run in check mode. If the module would
            now change anything else, it fails before it writes, and in check mode
            too. Use it to apply exactly the changes that were reviewed.
          - The default is C(node_expect_plans).
        type: str
      kube_nat_saves:
        description:
          - Compare saved rules instead of those of this machine, in check mode.
            The value is the path of the files without their suffixes.
        type: path
      kube_nat_refuse:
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
      kube_nat_mode:
        description:
          - The mode of kube-proxy whose rules the module creates. V(nftables) needs
            O(kube_nat_layout=1.33) or newer, and C(nft). V(auto) detects it.
        type: str
        choices:
          - auto
          - iptables
          - nftables
        default: auto
      kube_nat_feature_gates:
        description:
          - The feature gates of kube-proxy that change its rules, each with V(true)
            or V(false). For example, C(AllowServiceExternalIPs) with V(false) gives
            the external IPs of Services no rules. C(docs/input.md) lists the gates.
            Other names are an error. Detected by default.
        type: dict
      other variables:
        description:
          - This entry is not a variable. It lets the role take these as role parameters,
            too.
          - C(node_refuse), C(node_accept), C(node_expect), C(nodenet_*), and lists
            with a suffix.
        type: raw
        aliases: '{{ query(''ansible.builtin.varnames'', ''^nodenet_'', ''^node_(refuse|accept|expect)$'',
          ''^(node_expect|kube_nat_.+)__'', errors=''ignore'') }}'
