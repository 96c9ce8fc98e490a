---
argument_specs:
  main:
    short_description: Manage the service rules that kube-proxy would create on
      a node
    description:
      - Runs the module M(metal.nodenet.kube_nat_chains). Each option of the module
        is a variable with the prefix C(kube_nat_).
      - The role saves the module's result in C(kube_nat_result).
    author:
      - The metal.nodenet authors
    options:
      kube_nat_cluster:
        description:
          - Paths of files with the cluster's Kubernetes objects. A single file
            is usually enough. This is the output of C(kubectl get KINDS -A -o json)
            or a snapshot of M(metal.nodenet.cluster_snapshot). It can be JSON or
            YAML, and can be compressed with gzip. A file on the controller can
            be encrypted with Ansible Vault.
          - For kube-proxy's rules, the kinds are C(nodes,services,endpointslices).
            The Calico modules need C(nodes,felixconfigurations,clusterinformations).
            Add C(ippools) for M(metal.nodenet.calico_masq), C(pods) for M(metal.nodenet.floating_ip),
            and C(bgpconfigurations) for M(metal.nodenet.service_loop_block). See
            C(docs/exports.md).
          - A file can contain several documents, such as JSON lines. It can also
            be the output of C(kubectl get --watch), of which only the last state
            of each object counts. Deleted objects are recognised only with the
            option C(--output-watch-events) of kubectl.
          - In a directory or in a tar or zip archive, all files are read whose
            names end with C(.json), C(.jsonl), C(.ndjson), C(.yaml), C(.yml) or
            C(.txt), also with C(.gz). A warning names files without objects of
            the cluster. An empty JSON or YAML file is an error. Support bundles
            are recognised, see C(docs/files.md).
          - If several files have different states of an object, the task fails.
          - The same files can serve all modules. Each module reads the kinds that
            it needs.
          - The files are on the controller. Ansible removes the fields that no
            module reads, and copies the result to each node that does not have
            it yet. Set O(kube_nat_remote_src=true) for a file that is on the node.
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
          - Detected by default. If no source provides it, traffic to cluster IPs
            is masqueraded only with O(kube_nat_masquerade_all=true).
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
            a port of the Service, and C(port) is the port of the pods. If the port
            of the Service has no name, C(name) must be an empty string.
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
            lists the supported versions.
          - A minor version stands for its newest patch release. V(1.33.0-5) stands
            for 1.33.0 to 1.33.5, which have other base chains in nftables mode.
          - With V(auto), the module detects it. If neither the node nor the cluster
            shows the version, it is the newest one.
        type: str
        default: auto
      kube_nat_localhost_nodeports:
        description:
          - Whether IPv4 loopback addresses accept connections to node ports. With
            O(kube_nat_layout=1.24) and O(kube_nat_layout=1.25) they always do.
          - It has no effect in nftables mode. There, only a running kube-proxy
            can serve node ports on loopback addresses.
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
        type: list
        elements: str
      kube_nat_node_labels:
        description:
          - Labels of this node. The zone for topology-aware routing is read from
            them.
          - By default, the labels of the Node object in O(kube_nat_cluster).
        type: dict
      kube_nat_node_name:
        description:
          - Name of this node in the cluster. Endpoints on this node are local endpoints,
            which some traffic policies prefer or require.
          - By default, the host name in lower case, as in kube-proxy.
          - If no Node has that name, the inventory's name and C(ansible_host) of
            the host select the Node, with or without a domain, or by address. They
            also do so if this option only repeats the inventory's name.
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
        type: str
        choices:
          - present
          - absent
          - rendered
          - gathered
        default: present
      kube_nat_families:
        description:
          - The address families to manage.
          - By default, all families that the node supports. IPv6 is skipped if
            the kernel has it disabled, and, with a warning, if C(ip6tables) is
            not installed.
          - Each item is one of V(ipv4), V(ipv6).
        type: list
        elements: str
      kube_nat_backend:
        description:
          - The iptables backend to use.
          - V(auto) selects, for each family, the backend that already has C(KUBE-)
            or C(cali-) chains. If there are none, it selects the backend of the
            default C(iptables) command.
          - The module fails if both backends have such chains, because the kernel
            would evaluate both. If those of one backend are unused, or a kubelet
            has left them, it only warns. O(kube_nat_state=absent) cleans both backends.
        type: str
        choices:
          - auto
          - nft
          - legacy
        default: auto
      kube_nat_lock_timeout:
        description:
          - Seconds to wait for the xtables lock while another program holds it.
        type: int
        default: 10
      kube_nat_takeover:
        description:
          - Write rules even if another program that manages the same rules is running
            on the node, such as kube-proxy or Felix. By default, the module fails,
            because the two programs would undo each other's changes.
          - Check mode does not need this option.
        type: bool
        default: false
      kube_nat_verify:
        description:
          - Read the rules again after writing them. If they differ from the desired
            state, the module restores the previous state and fails.
        type: bool
        default: true
      kube_nat_diff_limit:
        description:
          - Maximum number of lines in the diff of one table. C(diff) has a summary
            with counts for a table that exceeds it, so that the first run for a
            large cluster does not return megabytes.
          - V(0) removes the limit.
        type: int
        default: 5000
      kube_nat_state_dir:
        description:
          - Directory on the node for data that the collection keeps between runs,
            such as cluster files, the last-applied configuration and snapshots
            for rollbacks. It is created when it is first needed.
        type: path
        default: /var/lib/nodenet
      kube_nat_remember:
        description:
          - After a successful run with O(kube_nat_state=present), save the options
            and the input of this task in O(kube_nat_state_dir). The node agent
            uses them to restore the rules after a reboot or a flush, see M(metal.nodenet.node_agent).
          - With O(kube_nat_state=absent), delete what was saved. With O(kube_nat_families),
            the other family stays saved.
          - With V(false), what an earlier task has saved stays, and the node agent
            returns to it. If that would undo this task, the module warns, also
            in check mode and if the rules do not change.
          - The task reports a change if the saved configuration changes, even if
            the rules do not.
        type: bool
        default: false
      kube_nat_guard:
        description:
          - The run id of a guard that M(metal.nodenet.commit_guard) armed on the
            node. The module writes only while this guard is armed. A configuration
            saved with O(kube_nat_remember) becomes valid when the run is confirmed.
          - With or without this option, the module never writes while the guard
            of another run is armed.
        type: str
      kube_nat_expect_plan:
        description:
          - The C(plan_sha256) of an earlier run in check mode. If the module would
            now change anything else, it fails before it writes, and in check mode
            too. Use it to apply exactly the changes that were reviewed.
          - An empty string stands for a plan without changes. A run that has nothing
            to change always succeeds.
        type: str
      kube_nat_saves:
        description:
          - Compare saved rules, such as those in a support bundle, with the desired
            state, instead of the rules of this machine. Nothing else is read from
            this machine. Only for check mode with O(kube_nat_state=present).
          - The common path of the node's files without their suffixes. With V(/tmp/bundle/node-1),
            the module reads C(/tmp/bundle/node-1.iptables-save), C(/tmp/bundle/node-1.ip6tables-save)
            and C(/tmp/bundle/node-1.ipset-save). They contain the output of the
            commands C(iptables-save), C(ip6tables-save) and C(ipset save). Packet
            counters are ignored. C(docs/files.md) lists other names and forms that
            are accepted.
          - In nftables mode, it reads C(/tmp/bundle/node-1.nft) with the output
            of C(nft list ruleset).
          - IPv6 is skipped, with a warning, if its file is missing or empty. A
            module that manages IP sets reports C(not_compared) if their file is
            missing.
          - The file name is the default for the option C(node_name).
        type: path
      kube_nat_refuse:
        description:
          - Effects on new connections that a run must not have. If the plan has
            one of them, the module fails before it writes, and in check mode too.
            Without this option, C(traffic) in check mode shows the effects of a
            plan.
          - V(losses) - connections fail that could work before, whatever the effect.
            The module knows only its own changes on its own node, so a floating
            IP that moves to another node is a loss, too.
          - V(dropped), V(rejected) and V(untranslated) - an endpoint got the connections
            before, or they were forwarded. Now they are dropped, rejected, or keep
            a destination that no rule translates.
          - V(unblocked) - connections to service addresses that nothing serves
            were dropped or rejected before. Now the node forwards them, so that
            they can loop between node and router.
          - V(unmasqueraded) and V(masqueraded) - the receiver sees another source
            address than before.
          - V(endpoints) - other endpoints get the connections, or in other proportions.
          - V(affinity) - clients begin or cease to keep their endpoint.
          - V(delivered) - connections arrive that were dropped, rejected or not
            translated before.
          - V(refused) - connections that did not arrive before are rejected instead
            of dropped, or the reverse.
          - V(unknown) - a new rule has a target that the module cannot evaluate.
          - The check compares all destinations that the plan affects. If it cannot
            finish, for example because its budget is used up, the module also fails
            before it writes.
          - Each item is one of V(dropped), V(rejected), V(untranslated), V(unknown),
            V(unmasqueraded), V(unblocked), V(masqueraded), V(endpoints), V(affinity),
            V(delivered), V(refused), V(losses).
        type: list
        elements: str
      kube_nat_mode:
        description:
          - The mode of kube-proxy whose rules the module creates. V(nftables) needs
            O(kube_nat_layout=1.33) or newer, and C(nft).
          - With V(auto), it is the mode of the kube-proxy that runs on the node.
            If none answers, the module uses the last-applied configuration, the
            ConfigMap C(kube-system/kube-proxy) in O(kube_nat_cluster), and the
            rules on the node, in this order. If no source provides it, the mode
            is V(iptables).
          - With O(kube_nat_state=gathered), V(auto) is the mode of the rules on
            the node. With O(kube_nat_state=absent), it stands for both modes.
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
            the external IPs of Services no rules. C(docs/detection.md) lists the
            gates. Other names are an error.
          - Detected by default. Here, the ConfigMap comes before the last-applied
            configuration. C(detected) has this option only if a gate differs from
            its default.
          - If you set this option, the gates that it does not name have the defaults
            of O(kube_nat_layout).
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
