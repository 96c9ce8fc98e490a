---
# What the manual says about the rule modules in addition to ansible-doc. plugin_docs.py puts each text after the one
# with the same name in the module, or for "shared" in the doc fragments.
shared:
  options:
    backend:
      - The module fails if both backends have such chains, because the kernel would evaluate both. If those of one
        backend are unused, or a kubelet has left them, it only warns. O(state=absent) cleans both backends.
    state_dir:
      - It has cluster files, the last-applied configuration and snapshots for rollbacks. It is created when it is first
        needed.
    remember:
      - They are saved after a successful run with O(state=present). M(metal.nodenet.node_agent) installs the agent.
      - With O(state=absent), delete what was saved. With O(families), the other family stays saved.
      - A task with only one of two saved O(families) cannot update the saved configuration. Without this option, it
        fails if the node agent would undo it.
      - The task reports a change if the saved configuration changes, even if the rules do not.
    guard:
      - With or without this option, the module never writes while the guard of another run is armed.
    expect_plan:
      - An empty string stands for a plan without changes. A run that has nothing to change always succeeds.
    refuse:
      - A refusal comes before the write, and in check mode too. With V([]), RV(traffic) in check mode shows the effects
        of a plan.
      - Pods count as blocked if a new blocked range has pods, their pool, an endpoint or a gateway of the node, or if a
        new floating IP is the address of a pod on the node, or one that a pool can give to a pod. The default never
        refuses O(state=absent).
      - V(losses) - connections fail that could work before, whatever the effect. The module knows only its own changes
        on its own node, so a floating IP that moves to another node is a loss, too.
      - V(dropped), V(rejected) and V(untranslated) - an endpoint got the connections before, or they were forwarded.
        Now they are dropped, rejected, or keep a destination that no rule translates.
      - V(unblocked) - connections to service addresses that nothing serves were dropped or rejected before. Now the
        node forwards them, so that they can loop between node and router.
      - V(unmasqueraded) and V(masqueraded) - the receiver sees another source address than before.
      - V(endpoints) - other endpoints get the connections, or in other proportions.
      - V(affinity) - clients begin or cease to keep their endpoint.
      - V(delivered) - connections arrive that were dropped, rejected or not translated before.
      - V(refused) - connections that did not arrive before are rejected instead of dropped, or the reverse.
      - V(unknown) - a new rule has a target that the module cannot evaluate.
      - The check compares all destinations that the plan affects. If it cannot finish, for example because its budget
        is used up, the module also fails before it writes.
    saves:
      - Use it for the files of a support bundle. Nothing else is read from this machine. It needs O(state=present).
      - With V(/tmp/bundle/node-1), the module reads C(/tmp/bundle/node-1.iptables-save),
        C(/tmp/bundle/node-1.ip6tables-save) and C(/tmp/bundle/node-1.ipset-save). They contain the output of the
        commands C(iptables-save), C(ip6tables-save) and C(ipset save). Packet counters are ignored.
      - The command is recognised from the content, so names can vary, and can end with C(.txt), C(.log), C(.out),
        C(.json) or C(.gz). Other forms are C(iptables -S) or C(-nvL) of at least the tables nat and filter, C(nft)
        with C(-a), C(-n), C(-s), C(-S) or C(-j), C(ipset list), and C(ip) and C(bridge) without C(-j). The files can
        be in UTF-8, UTF-16 or UTF-32. Prompts, and output that a pipe has filtered, are skipped with a warning.
      - In nftables mode, it reads C(/tmp/bundle/node-1.nft) with the output of C(nft list ruleset).
      - IPv6 is skipped, with a warning, if its file is missing or empty. A module that manages IP sets reports
        RV(not_compared) if their file is missing.
      - The file name is the default for the option C(node_name).
    cluster:
      - A single file is usually enough. It can also be a snapshot of M(metal.nodenet.cluster_snapshot). It can be JSON
        or YAML, and can be compressed with gzip. A file on the controller can be encrypted with Ansible Vault.
      - For kube-proxy's rules, the kinds are C(nodes,services,endpointslices). The Calico modules need
        C(nodes,felixconfigurations,clusterinformations). Add C(ippools) for M(metal.nodenet.calico_masq), C(pods) for
        M(metal.nodenet.floating_ip), and C(bgpconfigurations) for M(metal.nodenet.service_loop_block). See
        C(docs/input.md).
      - A file can contain several documents, such as JSON lines. It can also be the output of C(kubectl get --watch),
        of which only the last state of each object counts. Deleted objects are recognised only with the option
        C(--output-watch-events) of kubectl.
      - In a directory or in a tar or zip archive, all files are read whose names end with C(.json), C(.jsonl),
        C(.ndjson), C(.yaml), C(.yml) or C(.txt), also with C(.gz). A warning names files without objects of the
        cluster. An empty JSON or YAML file is an error. Support bundles are recognised, see C(docs/audit.md).
      - If several files have different states of an object, the task fails.
      - The same files can serve all modules. Each module reads the kinds that it needs.
      - The files are on the controller. Ansible removes the fields that no module reads, and copies the result to each
        node that does not have it yet. Set O(remote_src=true) for a file that is on the node.
    calico_version:
      - Names of sets, the order of jumps and the bits of packet marks differ between versions.
      - The other options that are detected by default correspond to fields of a FelixConfiguration. Their values come
        from the first of the environment of the running Felix, its configuration file, the FelixConfigurations of the
        node and of the cluster in O(cluster), and Felix's defaults. The result has them in RV(detected).
    node_name:
      - If no Node has that name, the inventory's name and C(ansible_host) of the host select the Node, with or without
        a domain, or by address. Then the addresses of its interfaces do. They also do so if this option only repeats
        the inventory's name. Without this option, a host that is none of the Nodes in O(cluster) gets no rules.
    insert_mode:
      - V(insert) places the jumps before all other rules. V(append) adds them at the end, and accepts existing jumps at
        any position.
      - The jump in the chain C(POSTROUTING) of the table nat is the last rule, as in Felix 3.28.2 and later.
      - Without Felix, a jump also stays in another place with the same effect. With V(insert), the one in
        C(POSTROUTING) goes above a rule that would overrule an entry, such as the masquerading of a CNI.
      - It has no effect with O(dataplane=nftables), where Calico has its own base chains.
    dataplane:
      - V(iptables) has the rules in iptables and the sets in ipset.
      - V(nftables) has both in the nftables tables C(ip calico) and C(ip6 calico), and needs Calico 3.29 or later. The
        name of a chain then begins with that of its iptables table, as in C(nat-cali-fip-dnat). Policies and all other
        chains in these tables are never modified. The node needs C(nft), but neither iptables nor ipset, and O(backend)
        has no effect.
      - V(bpf) is the eBPF dataplane, with its few rules in iptables. eBPF together with nftables is not supported.
        M(metal.nodenet.calico_masq) then recognises packets by their mark instead of sets of pools.
        M(metal.nodenet.floating_ip) creates only the rules for pods that connect to their own external address.
        M(metal.nodenet.service_loop_block) and M(metal.nodenet.calico_host_ips) create nothing.
      - If the module has rules in the other one of iptables and nftables, it first writes the new rules and then
        removes the old ones. O(state=absent) removes its rules from both.
      - It is detected from Felix's settings C(bpfEnabled) and C(nftablesMode) and from the rules on the node.
        C(docs/input.md) has the order of these sources.
    kube_proxy_mode:
      - By default, the mode is nftables if the nftables table C(kube-proxy) has a chain.
  notes:
    - Null means that an option or a field is not set. The task fails before it writes if a null or an empty string, at
      any depth, replaces a value of the last run and so removes or changes a rule. A limit that loses its value fails
      the task even if no rule changes. To make such a change, leave the option or field out. A null that the last run
      had, too, keeps its meaning.
    - An empty string is a value where Kubernetes stores one, such as the name of a port or the value of a label. In a
      cluster file, null means what it means to the API server, so the field is not set.
    - C([]) is an empty list, so it removes all entries. There are exceptions. For C(cluster) and O(families) it means
      not set, and with C(nodeport_addresses=[]) all addresses accept connections to node ports.
    - An empty string as a list, and null as an entry of a list, are errors.
  requirements:
    - Check mode without O(takeover) and O(remember) can use the commands of k3s, kube-proxy or Felix
    - Instead of root, the capabilities C(NET_ADMIN) and C(NET_RAW) are enough. To write with C(nft) 1.1.2 or later,
      also C(SYS_ADMIN)
  calico_notes:
    - Several modules have rules in the chains C(cali-PREROUTING), C(cali-OUTPUT), C(cali-POSTROUTING) and
      C(cali-FORWARD). Each module manages only its own rules there, so you can run the modules in any order. The module
      that removes the last rule also removes the chain.
    - In nftables, a module also creates the table and the base chains that its rules need. The module that removes the
      last rule removes them.
    - If Felix is running on the node, the module changes rules only with O(takeover=true). Use check mode to compare
      Felix's rules with the rules that this module would create.
kube_nat_chains:
  description:
    - In iptables mode, the rules are in the tables nat, filter and mangle.
    - If kube-proxy runs on the node and has processed the same objects, check mode reports no change. Use this to audit
      a node.
    - The module manages the chains of kube-proxy (C(KUBE-SERVICES), C(KUBE-SVC-*) and so on) and the jumps to them. It
      never changes rules of other programs. Like kube-proxy, it inserts a missing jump at the top of the built-in
      chain, and does not move an existing one. Except in C(POSTROUTING), jumps to C(cali-) chains stay above it.
    - Updates are atomic. Each packet sees either the old or the new rules of its service. The module reads both
      families and computes all changes before it writes, with one C(iptables-restore) call for each family. With the
      nft backend, a change of more than 500 chains is written in several calls, each of which updates complete service
      ports.
    - After a successful update, the module deletes UDP flows that connection tracking would still send to endpoints
      that no longer serve the service.
    - If an endpoint has several addresses, the first one is used, as the Kubernetes API defines.
    - The source ranges of a Service apply to its load-balancer addresses, not to its node ports.
    - The module detects the kube-proxy options that the task does not set, from O(layout) to O(feature_gates). It asks
      the kube-proxy that runs on the node. If none answers, it uses the ConfigMap C(kube-system/kube-proxy) and the
      Node object in O(cluster), what earlier runs have found, and the rules on the node. C(docs/input.md) says
      which wins. If no source provides an option, it has kube-proxy's default value. RV(detected) has the values and
      their sources.
    - In nftables mode (O(mode)), the module creates the tables C(ip kube-proxy) and C(ip6 kube-proxy) instead. It
      changes only the elements, rules and chains that differ. For each family, all changes become effective at once.
    - If kube-proxy runs in IPVS mode, or not in the given O(mode), check mode reports no change, and RV(not_compared)
      says why. Otherwise the module fails, unless O(takeover=true). M(metal.nodenet.node_audit) compares IPVS mode.
    - One run switches a node between iptables mode and nftables mode. If no kube-proxy runs, but the node has its rules
      of the other mode, the run first writes and verifies the new rules, and then removes the old ones. No connection
      fails meanwhile, and established connections keep their endpoints. If a step fails, the node gets its old rules
      again. Clients of a Service with session affinity may reach another endpoint.
  options:
    node_name:
      - If no Node has that name, the inventory's name and C(ansible_host) of the host select the Node, with or without
        a domain, or by address. Then the addresses of its interfaces do. They also do so if this option only repeats
        the inventory's name. Without this option, a host that is none of the Nodes in O(cluster) gets no rules.
    mode:
      - With V(auto), it is the mode of the kube-proxy that runs on the node. If none answers, the module uses the
        last-applied configuration, the ConfigMap C(kube-system/kube-proxy) in O(cluster), and the rules on the node, in
        this order. If no source provides it, the mode is V(iptables).
      - With O(state=gathered), V(auto) is the mode of the rules on the node. With O(state=absent), it stands for both
        modes.
    layout:
      - A minor version stands for its newest patch release. V(1.33.0-5) stands for 1.33.0 to 1.33.5, which have other
        base chains in nftables mode.
    feature_gates:
      - For its detection, the ConfigMap comes before the last-applied configuration. RV(detected) has this option only
        if a gate differs from its default.
      - If you set this option, the gates that it does not name have the defaults of O(layout).
calico_masq:
  description:
    - The module creates the chain C(cali-nat-outgoing) in the table nat, and its sets of IP pools.
    - A set of nftables cannot have a network inside another one. With O(dataplane=nftables), the module leaves out such
      a pool or host, which changes nothing for packets. Felix 3.32.1 would fail here.
    - A UDP flow keeps its first source. So when the module changes or restores rules, it deletes the pools' UDP flows
      to the outside that lack their new source. A flow that only loses its masquerading stays. A killed run can leave
      flows.
    - Disabled pools are treated like enabled ones, as in Felix.
    - O(nat_outgoing_address) applies to IPv4 only. IPv6 packets get the address of the outgoing interface. Felix would
      fail here.
floating_ip:
  description:
    - The module creates the chains C(cali-fip-dnat) and C(cali-fip-snat) in the table nat. They also forward packets
      from the node itself and from the pod.
    - If an external address is mapped to several pods, or a pod has several external addresses, the module warns and
      uses the address that comes first in text order, like Felix.
    - After a successful update, the module deletes the connection-tracking flows of external addresses that were
      removed or mapped to another pod. It also deletes UDP flows to an external address that began before its rules
      existed.
      When a pod gains or loses C(outgoing), its UDP flows with another source are deleted.
  options:
    exclusive:
      - The rest of this description also holds for M(metal.nodenet.calico_masq) and
        M(metal.nodenet.service_loop_block).
      - The module reads the other entries from the rules, also from those that a stopped Felix has left. It fails if
        one of its chains has a rule that belongs to no entry. Filters such as O(families) apply only to the entries of
        this task.
      - If another program has deleted an entry from the rules, or has emptied the module's set or chain, the next task
        does not restore the entries, but names them in a warning.
      - The node keeps a record of the last run for entries that the rules cannot show, for example after all rules of
        an address family were flushed. A rollback restores that record, too.
      - A last-applied configuration gets all entries as one list. That replaces a stored cluster file, so the module no
        longer follows the cluster.
      - A loop around C(include_tasks) or C(include_role) counts, too. The default stays V(true) if the items are the
        hosts of C(delegate_to), or if all items read one O(cluster). An entry that you delete from a loop stays on the
        node until a task with O(state=absent) names it.
      - After the last entry is removed, the empty chains stay. O(state=absent) with O(exclusive=true) removes them.
service_loop_block:
  description:
    - The module creates the chain C(cali-cidr-block) in the table filter, and the jump to it, which is the last rule of
      C(cali-FORWARD).
    - Packets to existing services pass, because their destination has already been translated.
