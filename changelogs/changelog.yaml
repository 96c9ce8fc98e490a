---
ancestor: null
releases:
  0.1.0:
    changes:
      breaking_changes:
        - Change windows (commit_guard, first build) - a guard that this build has
          armed cannot roll back nftables mode. Confirm that run or roll it back before
          you switch to that mode.
        - Diagnosis (nftables_readiness, early builds) - run it again before you switch
          modes. It now also finds sets that crash the nft of kube-proxy.
        - Diagnosis (verify, early builds) - a node in IPVS mode can now differ instead
          of being ``not compared``. So can a node whose service rules of another
          mode or iptables backend lead to other endpoints.
        - Diagnosis (verify, early builds) - allow its user the verb ``watch`` in
          addition to ``list``. The verdict ``broken`` now fails the playbook. To
          fail only as before, set ``nodenet_fail_on`` to ``[differs, failed]``.
        - Diagnosis (verify, early builds) - with ``nodenet_saves``, a cluster without
          Services or EndpointSlices now gives ``not compared`` instead of an error.
          To fail in that case, add this verdict to ``nodenet_fail_on``.
        - Follow (early builds) - metrics now have kube-proxy's label ``ip_family``
          for version 1.33 and later. Check your queries.
        - Follow (early builds) - the documented commands left the administrator's
          key in ``follow.kubeconfig``, readable by all users. Delete that file, and
          use the playbook ``follow``, which gives nodes a token that can only read.
          If you manage their rights yourself, apply ``rbac.yml`` again, because nftables
          mode now reads ServiceCIDR objects.
        - 'General - these steps are only for an upgrade from the two early builds
          of 0.1.0. You have one if your ``plan.json`` has ``"plan_format": 1``, or
          if the files in ``/var/lib/nodenet/applied`` on a node have ``"version":1``.
          You have the first build if these files also have the key ``witnesses``,
          or if the installed collection has no module ``packet_trace``.'
        - Input (cluster directories, early builds) - ``.txt`` files with objects
          and files in UTF-16 are now read too. Remove old copies of exports from
          the directory.
        - Input (kubeconfigs, early builds) - with several files in ``KUBECONFIG``,
          the first current context now counts, as in kubectl, instead of the last
          one. Check which cluster your jobs read.
        - Modules (floating_ip, first build) - floating IPs of Pods were enabled by
          default, and now follow Felix's setting ``floatingIPs``. A node that has
          them keeps them, with a warning, until you set ``enabled`` (in roles, ``calico_nat_floating_ip_enabled``).
          Without ``remember``, this holds only while no FelixConfiguration disables
          them.
        - Modules (kube_nat_chains, early builds) - if you remove an option from a
          task, the node no longer keeps its old value. Add options that you passed
          only once to the inventory. Early builds did not record which options a
          task has set, except the first build with ``remember``. So run the unchanged
          task once before you remove an option, or set the option to the value that
          you want.
        - Roles (persistence, first build) - if another early build installed its
          agent on a node whose files have the key ``witnesses``, run the role ``persistence``
          now. That agent restores nothing after a reboot.
        - Roles (role node, early builds) - variables of the inner roles, such as
          ``kube_nat_refuse`` or ``kube_nat_cluster``, were ignored. They now have
          precedence over the ``node_`` variables. Remove those that you do not want.
      major_changes:
        - Change windows (plan, apply, rollback, remove) - show what a change does
          to connections, and apply it in batches. A node rolls itself back unless
          the change is confirmed.
        - Diagnosis (collect) - saves cluster and nodes in one archive. ``verify``
          and ``explain`` read this archive and support bundles.
        - Diagnosis (explain) - says why a pod, a node or an address cannot reach
          a Service.
        - Diagnosis (nftables_readiness) - lists what changes on a node when kube-proxy
          switches to nftables mode. ``ipvs_cleanup`` removes what IPVS mode leaves
          behind.
        - Diagnosis (verify) - audits nodes in iptables, nftables or IPVS mode, also
          while the cluster changes. It also finds rules of other programs, routes,
          sysctls and flows that break services.
        - Follow - installs a service that keeps the rules up to date instead of kube-proxy.
        - Modules (calico_masq, floating_ip, service_loop_block) - write Felix's rules
          for outgoing NAT, floating IPs and unused service addresses.
        - Modules (kube_nat_chains) - writes the service rules of kube-proxy in iptables
          or nftables mode, and switches between the modes without failed connections.
      minor_changes:
        - Change windows (plan, apply) - ``nodenet_refuse`` forbids effects on connections.
          With ``nodenet_current_endpoints``, a plan stays valid while pods move.
        - Diagnosis (merge_reports) - combines the ``verify.json`` files of several
          audits, such as the slices of a job.
        - Diagnosis (packet_trace) - follows a packet and its reply through iptables,
          nftables, IPVS, routes and sysctls.
        - General (playbooks) - work with the inventory of kubespray, and warn about
          misspelled variables.
        - Input (input files) - can be UTF-16, compressed, or surrounded by shell
          prompts.
        - Modules - detect the versions and options of kube-proxy and Felix.
        - Roles (persistence) - restores the rules after a reboot or a flush.
      release_summary: Audits, explains and writes the iptables, ipset and nftables
        state of kube-proxy and Calico's Felix on bare-metal Kubernetes nodes, and
        audits IPVS mode. Several builds have this version number. This section describes
        the last one, and its porting guide has the steps for the earlier ones.
    fragments:
      - 0.1.0.yml
    modules:
      - description: Maintain the set of the node's own addresses like Calico's Felix
        name: calico_host_ips
        namespace: ''
      - description: Masquerade outgoing traffic of pods like Calico's Felix
        name: calico_masq
        namespace: ''
      - description: Make a decision for the playbooks that change nodes
        name: change_step
        namespace: ''
      - description: Read the objects of a cluster once, check them, and save them
          for the other modules
        name: cluster_snapshot
        namespace: ''
      - description: Save a cluster and the states of its nodes in one archive
        name: collect_archive
        namespace: ''
      - description: Roll back changes on a node unless they are confirmed in time
        name: commit_guard
        namespace: ''
      - description: Open one connection from a node or from one of its pods
        name: connection_probe
        namespace: ''
      - description: Do one step of the playbook explain
        name: explain_step
        namespace: ''
      - description: Forward external addresses to pods like Calico's Felix
        name: floating_ip
        namespace: ''
      - description: Check the options and credentials of the role follow
        name: follow_configuration
        namespace: ''
      - description: Remove what kube\-proxy's IPVS mode has left on a node
        name: ipvs_cleanup
        namespace: ''
      - description: Program Kubernetes services into iptables or nftables like kube\-proxy
        name: kube_nat_chains
        namespace: ''
      - description: List what changes when kube\-proxy switches to nftables mode
        name: nftables_readiness
        namespace: ''
      - description: Install the agent that restores a node's rules after a reboot
          or a flush
        name: node_agent
        namespace: ''
      - description: Compare all rules of a node with the cluster
        name: node_audit
        namespace: ''
      - description: Show which rules a packet meets, and where it arrives
        name: packet_trace
        namespace: ''
      - description: Summarise the changes on all nodes in one table
        name: plan_report
        namespace: ''
      - description: Block packets to unused service addresses like Calico's Felix
        name: service_loop_block
        namespace: ''
    plugins:
      connection:
        - description: Run tasks in a network namespace of the controller
          name: netns
          namespace: null
      filter:
        - description: Read server and credentials from a kubeconfig
          name: api_access
          namespace: null
        - description: Select the source of the cluster's objects as the playbooks
            do
          name: cluster_source
          namespace: null
        - description: Shorten a list of host names
          name: compact_hosts
          namespace: null
        - description: Return the hosts that differ from the desired state
          name: differing_hosts
          namespace: null
        - description: Select the hosts of an inventory that are nodes
          name: node_hosts
          namespace: null
        - description: Read a plan.json of this or an earlier release
          name: read_plan
          namespace: null
        - description: Check whether kube\-proxy sets the sysctl route\_localnet
          name: route_localnet
          namespace: null
      inventory:
        - description: Use the nodes of a Kubernetes cluster as hosts
          name: cluster
          namespace: null
    release_date: '2026-12-25'
  0.2.0:
    changes:
      breaking_changes:
        - Change windows (commit_guard) - if a guard that 0.1.0 has armed is still
          running on a node, confirm that run or roll it back before you change the
          node.
        - Change windows (plan) - a new run first removes the last ``plan.json``.
          Copy a plan that you still need.
        - Change windows (rollback) - changes nothing if the newest run is already
          rolled back, or is unknown because a node is unreachable. Name a run in
          ``nodenet_rollback_run``, or set it to ``last_per_node`` to undo the last
          change of each node, as before.
        - Diagnosis (verify, explain) - the old rights in the cluster still work.
          To get the new checks of pods and network policies, apply the ClusterRole
          in ``docs/security.md`` again.
        - General (playbooks) - if you split a job with ``--limit``, and a slice may
          have no host of ``nodenet_hosts``, set ``nodenet_slice=true``. Slices of
          AWX need no change.
        - General - with a build of 0.1.0 other than the last one, also follow the
          porting guide of 0.1.0.
        - Modules (calico_masq, floating_ip, service_loop_block, calico_host_ips)
          - a node without Felix now follows ``nftablesMode`` of the FelixConfiguration
          if it is ``Enabled`` or ``Disabled``. Set ``dataplane=iptables`` to keep
          such a node on iptables.
        - Modules (floating_ip, service_loop_block, calico_masq) - the modules now
          fail if they would remove rules because the input lacks a kind of object,
          such as Pods. Add the kind to your export, or set ``allow_empty``.
      bugfixes:
        - Change windows (apply) - accepts a plan that was made with another version
          of Python on the controller. Python 3.13 writes another header into the
          compressed snapshot, so the same cluster had another checksum.
        - Change windows (apply) - fail on a node that has the desired rules only
          under the armed guard of another run. Before, it was reported as unchanged,
          and then rolled back.
        - Change windows (plan) - control characters and Markdown in comments and
          in the names of chains, objects and hosts stay text in ``plan.md``. Control
          characters are also escaped in the error messages of modules.
        - Change windows (plan) - warns about a node on which a module has nothing
          to compare, for example in IPVS mode.
        - Change windows (rollback and commit_guard) - they warn if kube-proxy or
          Felix now manages the rules that they restore. A rollback by the guard is
          unchanged.
        - Change windows (rollback) - undo one run, by default the newest on any node,
          and only on the nodes that it has changed. Before, each node undid its own
          last change. After a window that had stopped halfway, the nodes that it
          had not reached therefore lost the window before it. The table shows the
          run and its time for each node.
        - Change windows - a comment with a slash in a foreign or edited rule is no
          longer taken for the name of a Service, and options that a comment mentions
          no longer select UDP flows for deletion.
        - Change windows - a plan also names a chain whose rules only change their
          order if other chains of its table change, too.
        - Change windows - a plan that affects more than 200 destinations no longer
          reads as ``No change for traffic`` if the first 200 do not change. Ranges
          of addresses are compared before single ones.
        - Change windows - on a node with Felix's policy chains, the effects of a
          plan took minutes, and the time grew with each pair of pods. They now take
          seconds.
        - Change windows - removal and rollback no longer fail if a native nft rule
          in a built-in chain, or its verdict map, leads to a chain such as ``KUBE-SERVICES``.
          The rule stays, and the chain is emptied with a warning. A native jump without
          conditions and without a counter is no longer deleted.
        - Change windows - shares of connections from the node itself no longer add
          up to more than 100 % if a rule in OUTPUT names an interface.
        - Change windows - the page draws the whole path to a failure in red, also
          in an audit, and also if connections are no longer translated or masqueraded.
        - Change windows - the page of a plan no longer shows the first word of the
          note about ``diff_limit`` as the name of a chain.
        - Diagnosis (connection_probe) - the DNS query asks for the name of the server's
          own address. The cluster's DNS passed the earlier query on to other servers,
          so it could look dead in a cluster without access to them.
        - Diagnosis (explain) - a masqueraded UDP connection is no longer uncertain
          because its random source port could be that of Calico's VXLAN tunnel.
        - Diagnosis (explain) - answer Unknown instead of Yes if a gateway is only
          assumed to lead to the node of a pod, if a pod is on no known node, if a
          table of a node cannot be evaluated, or if a path leaves a node whose routes
          were not saved.
        - Diagnosis (explain) - the result ``answer`` is no longer ``yes`` if the
          real connection has failed, and a connection that a sidecar of the source
          pod accepts no longer counts as a success.
        - Diagnosis (explain, packet_trace) - do not advise to accept traffic if it
          is uncertain whether a rule drops it.
        - Diagnosis (verify and explain) - UDP flows to node ports, external IPs and
          load balancer IPs that were never translated were not reported.
        - Diagnosis (verify and explain) - drops in Calico's chains that no policy
          asks for are no longer reported as ``network-policy``. The new codes are
          ``pod-not-programmed``, ``old-calico-chains``, ``set-lacks-pod`` and ``advertised-range``.
        - Diagnosis (verify) - Calico's IPv6 chains are no longer missed if the node
          has none and the cluster has no IPv6 pool.
        - Diagnosis (verify) - if both iptables backends have chains of Calico, Felix's
          process or the chains of the present pods tell which are in use. The advice
          could be to delete those.
        - 'Diagnosis (verify) - three kinds of outage were notes or warnings, and
          now make a node ``broken``: the DNS of the cluster has no usable endpoint
          (``dns-down``) or is blocked, a firewall blocks an endpoint on a node (``blocked``),
          or the node has the address of a pod of another node (``address-conflict``).'
        - Diagnosis (verify, collect) - a module whose kinds of objects were not read
          is ``not compared``. explain no longer takes missing EndpointSlices for
          a Service without endpoints.
        - Diagnosis (verify, collect, nftables_readiness) - lost Services, an empty
          cluster and overlapping networks are notes (``suspicious-input``) instead
          of errors. These playbooks no longer change the Services that the next plan
          or apply is compared with. ``cluster_snapshot`` has the option ``audit``
          for this. An audit still fails if its input lets it compare no node.
        - Diagnosis (verify, explain) - a route whose gateway is an address of the
          node, as Cilium writes it, counts as a direct route. It no longer gives
          the warning ``pod-route``.
        - Diagnosis (verify, explain) - trace the outer packets of a tunnel with their
          true addresses and interface. Before, the addresses of the Nodes were assumed,
          which is wrong for a tunnel in a second network.
        - Diagnosis (verify, merge_reports, collect, plan) - a run that stops early
          no longer leaves the report of the run before it. The first task removes
          these files, including ``plan.json``.
        - Diagnosis - a native rule that ``iptables-save`` prints without its set
          or range is no longer evaluated with that wrong text, and is no longer taken
          for a jump of kube-proxy.
        - Diagnosis - a trace follows routes with next hop objects if ``net.ipv4.nexthop_compat_mode``
          is 0.
        - Diagnosis - a trace follows the marks of iptables in a saved ``nft list
          ruleset``, and asks for ``iptables-save``.
        - Diagnosis - a trace gives no definite answer if it meets a route with ``encap``,
          ``tos`` or ``from``, a VRF, a tc filter, an XDP program, a link of an unknown
          kind, or a chain on a link below a VLAN, macvlan or bond. Before, these
          were ignored.
        - Diagnosis - a trace no longer delivers packets over a link that is down
          or has no carrier. The new finding is ``link-down``.
        - Diagnosis - a trace translates node ports on all addresses of a local network
          (``ip route add local``).
        - Diagnosis - an archive with objects and no rules, such as that of must-gather,
          is ``not compared`` instead of ``failed``. Kinds of other API groups are
          no longer taken for typing errors.
        - Diagnosis - an audit has a note if the legacy backend of iptables has tables,
          but no command can read them.
        - Diagnosis - an audit no longer reports a healthy kube-proxy as stale if
          the controller's connections to the API server go silent, or if the server's
          cache lags. It first confirms that it knows all changes of the cluster.
        - Diagnosis - an audit now passes an empty ``kube_nat_node_labels`` to the
          comparison, as the role passes it to the module.
        - Diagnosis - an audit reports that the iptables table with kube-proxy's rules
          is switched off (``flags dormant``).
        - Diagnosis - audits and ``explain`` no longer leave out a pod only because
          it has the label ``nodenet.metal/run``. They leave out only the pods that
          ``nodenet_access`` creates.
        - Diagnosis - audits, ``collect``, ``explain`` and ``packet_trace`` work on
          nodes that have native rules of nftables in the tables of iptables, as Tailscale
          and some firewalls write them. A healthy node is ``ok``, and a native rule
          that drops traffic is named. With saved files, the tables that ``iptables-save``
          leaves out are read from the listing of nft.
        - Diagnosis - if the API server fails during an audit, a node whose rules
          differ is now ``failed`` instead of ``differs``, because it may only be
          ahead of the controller.
        - Diagnosis - if the input has no ServiceCIDR, an audit in nftables mode says
          that it has not compared the rule for unused cluster IPs (note ``service-cidrs-unknown``).
          Add ``servicecidrs`` to the export.
        - Diagnosis - k3s and kubelite count as kube-proxy in an audit only while
          they run it. A k3s node with ``--disable-kube-proxy`` and Cilium is now
          ``not compared`` instead of ``differs``.
        - Diagnosis - native nft rules are evaluated in a support bundle that has
          one file for each table of iptables.
        - Diagnosis - the playbook ``explain`` names a rule that leaves the nat table
          with ``-g`` before kube-proxy's rules, and takes into account that kube-router
          can translate services.
        - Diagnosis - the playbook ``explain`` no longer answers yes if existing UDP
          flows lead to a pod that is gone, or if a node has the address of an endpoint
          on another node.
        - Diagnosis - with a saved ``ip addr``, rules for the interface of a VPN are
          no longer blamed for traffic between local pods.
        - Follow (follow role and apply) - they warn that the service of the role
          ``follow`` ignores ``nodenet_select``.
        - Follow - follow, the healer and the restore after a reboot keep writing
          to the iptables backend of the last apply, and warn, if the other backend
          has ``KUBE-`` or ``cali-`` chains. Modules accept such chains if they are
          empty and unused.
        - Follow - the service that follows the cluster also reads ServiceCIDRs from
          the API version ``v1beta1``, as snapshots do.
        - Follow - when kube-proxy starts, also after ``kubeadm upgrade``, the service
          closes the health check node ports and the ports 10256 and 10249, and opens
          them again when kube-proxy has ended. Before, a ``healthCheckNodePort``
          stayed closed after the return to kube-proxy until a Service changed. The
          documented steps now remove the node selector.
        - General (playbooks) - always use the strategy ``linear``. With ``free``,
          apply went on after a failed batch, and verify reported healthy nodes as
          failed.
        - General (playbooks) - fail if a part of ``nodenet_hosts`` matches nothing,
          if ``--limit`` leaves none of its hosts, or if the inventory is empty. Before,
          such a run could succeed without doing anything.
        - General (playbooks) - print tables to standard error if the stdout callback
          is not one for people, so that the output of ``ansible.posix.json`` is valid
          JSON.
        - General - ``nodenet_hosts`` in ``group_vars`` or ``host_vars`` was ignored
          without a message, and the playbook ran on all hosts. Now a playbook that
          changes nodes fails before it changes one, and a playbook that only reads
          warns.
        - General - the state directory on a node gets the mode 0700 also if a plan
          creates it. Before, it got the mode of root's umask. With the umask 002,
          all later runs refused it. Its subdirectories and files were always private.
        - Input (cluster inventory plugin) - a value in ``compose`` that is not a
          string, such as ``ansible_become`` with ``false``, was dropped silently.
          It now sets the variable.
        - Input (cluster inventory plugin) - with ansible-core 2.18, the results of
          ``compose`` and the keys of ``keyed_groups`` keep their types. A key such
          as ``nodenet_node.conditions.Ready`` no longer makes the inventory fail.
        - Input - a left-over APIService of Calico gives a warning, and no longer
          stops the read of the cluster with the status 503.
        - Input - after Calico's migration to the definitions of ``projectcalico.org/v3``,
          the collection reads these objects, and no longer the outdated ones of ``crd.projectcalico.org/v1``.
          Audits and ``follow`` notice a migration while they watch. Of cluster files
          with both groups, the one that Calico reads is used.
        - Input - like kubectl, the controller repeats a request up to 10 times if
          the API server answers 429 with ``Retry-After``, and does not use ``HTTPS_PROXY``
          for a server on a loopback address.
        - Modules (floating_ip) - input without Pods no longer removes all floating
          IPs. The module refuses, unless the new option ``allow_empty`` is set. A
          node without floating IPs is not refused.
        - Modules (kube_nat_chains) - in nftables mode, the map and the chains of
          the feature gate ``KubeProxyNFTablesLocalhostNodePorts`` are computed and
          no longer reported as left over. The gate is on by default in kube-proxy
          1.38, so a new node with that version gets them. Existing tables get them
          only if a running kube-proxy has the gate.
        - Modules (kube_nat_chains) - no warning about ``nodeport_addresses`` if nftables
          mode has the node's address by default.
        - Modules (kube_nat_chains) - no warning about ``nodeport_addresses`` if the
          ConfigMap has ``primary`` together with other values.
        - Modules (service_loop_block) - a cluster without a BGPConfiguration no longer
          gives a warning.
        - Modules (service_loop_block, calico_masq, floating_ip) - input without BGPConfiguration,
          Nodes, IPPools or FelixConfiguration no longer removes or resets the rules
          that come from them. The modules refuse, unless ``allow_empty`` is set.
        - Modules - a rule that ``nft`` has added to a table of iptables, such as
          ``ip filter``, no longer stops the modules, rollbacks, follow, the healer
          and the restore after a reboot. They read the table chain by chain, and
          keep the rule.
        - Modules - an ``nft`` that lacks a library is an error. Its message was taken
          for that of a missing table.
        - Modules - in nftables mode, the node agent, ``follow`` and ``kube_nat_chains``
          now restore two more things after a reboot or a flush. These are the rules
          that reject node ports on localhost, and the rule that drops traffic to
          unused cluster IPs if the input has no ServiceCIDR objects. Run ``apply``
          once, so that each node stores what it needs for that.
        - Modules - k3s is also recognised if it has started itself again, as it does
          with a log file.
        - Modules - on a node whose rules change during a read, ``iptables-save``
          1.8.9 can report incompatible base chains that do not exist. The collection
          now checks that with the kernel, and uses the complete output.
        - Modules - the Calico modules can be removed while a foreign rule leads to
          a shared chain of iptables, such as ``cali-POSTROUTING``. The chain is emptied
          with a warning.
        - Molecule - the Molecule scenarios run in the installed collection, where
          they matched no host and succeeded. A scenario now fails if it lacks a step,
          a playbook, a host or a check. They no longer need the collection ``containers.podman``.
        - Molecule - the demo and the Molecule scenarios no longer fail now and then
          because a request gets the source port of an earlier one that was meant
          to get no reply.
        - 'Roles (node role, prepare and apply) - with ``kube_nat_mode: nftables``,
          they no longer set the sysctl ``net.ipv4.conf.all.route_localnet``. That
          mode does not need it, and has no rule that keeps other hosts away from
          the node''s loopback addresses. A node that already has the sysctl keeps
          it: remove its line from ``/etc/sysctl.d/90-nodenet.conf``, and set it to
          0.'
        - Roles (prerequisites role, node role, prepare and apply) - a node keeps
          the IPv6 routes that its kernel has from router advertisements. Before they
          switch on IPv6 forwarding, they set ``accept_ra=2`` on the interfaces with
          such routes, now and at boot. They refuse a node on which ifupdown would
          undo that. If a node has already lost its route, set ``accept_ra=2`` on
          that interface, wait for the route, and run ``prepare``.
        - Roles (prerequisites role, node role, prepare and apply) - they no longer
          set ``route_localnet`` if the node's service rules have no node ports on
          localhost, also if the mode or that option is only detected. On a node without
          service rules, ``prepare`` and the prerequisites role still decide by the
          variables. Nothing switches it off.
        - Roles - the role ``node`` now uses its own variable, such as ``node_families``,
          if that of the inner role is null, as the manual says and as audits do.
      major_changes:
        - Diagnosis (verify) - with ``nodenet_connect``, an existing pod of each node
          connects to pods on three other nodes, asks the cluster's DNS and tries
          full-sized packets. This finds filters between nodes, faulty checksum offload
          and MTU black holes, which show in the state of no node.
        - 'Diagnosis (verify, explain) - check the network between the pods of different
          nodes: routes in both families, tunnel devices, neighbours, FDB entries,
          VNI, port and MAC address, the address that the CNI has chosen for a node,
          links that are down, hairpin mode and MTUs. A node is ``broken`` if it definitely
          cannot reach the pods of even one other node.'
        - Diagnosis (verify, explain, collect and nftables_readiness) - with ``nodenet_access=pod``,
          the nodes are read through privileged pods that the playbook creates and
          deletes. The nodes need no SSH, Python or iptables. ``nodenet_pod_image``,
          ``nodenet_pod_namespace`` and ``nodenet_pod_deadline`` configure the pods.
        - Modules (calico_masq, floating_ip, service_loop_block, calico_host_ips)
          - the modules work on Calico's nftables dataplane, in Calico 3.29 to 3.33.
          The rules are compared with recordings of Felix 3.32.1, and derived from
          source code for the other versions. The option ``dataplane`` has the new
          value ``nftables``, and is detected from the node. A switch writes the new
          rules before it removes the old ones, and ``state=absent`` removes them
          from both dataplanes.
        - Molecule - the new playbook ``molecule_init`` copies a Molecule scenario
          into your repository. It applies your variables to containers with the names
          and addresses of your nodes, and tests your Services, masquerading, floating
          IPs and blocked ranges with real packets. See ``docs/molecule.md``.
      minor_changes:
        - Change windows (apply, rollback) - after Ctrl-C, a lost node or a conflict
          with another run, print the guards that are armed, their deadlines, and
          the commands that roll back or confirm. The messages of the modules have
          a command, too.
        - Change windows (commit_guard) - add the option ``undo_confirmed``, and return
          ``runs`` and ``clock`` for ``state=gathered``.
        - Change windows (plan) - fails if a node would change and ``nodenet_fail_on``
          has the new entry ``changes``. A list without it concerns only audits, as
          before.
        - "Change windows (plan) - table, page and Markdown begin with a switch of\
          \ the mode or the backend and with changed options, such as ``mode nftables\
          \ \u2192 iptables``. In check mode, the modules return them as ``option_changes``."
        - Change windows - effects of Calico's rules name pools, floating IPs and
          blocked ranges, such as ``pods of the pool default to the outside``. Each
          entry of ``traffic.changes`` has the new key ``subject``.
        - Change windows - guards, rollbacks, restoring after a reboot or a flush,
          and ``follow`` work with Calico's nftables dataplane. A rollback restores
          only the modules' own parts of the tables ``calico``, and also undoes a
          switch of the dataplane.
        - Change windows - in a plan with ``nodenet_current_endpoints``, the field
          ``chains`` of a group names the service ports that change, as the diff does.
        - 'Change windows - the comparison of traffic has a budget of steps. If it
          cannot finish, ``traffic`` has the changes that were found, ``complete:
          false`` and the reason in ``unfinished``. The diff, the table, Markdown
          and the page say so, an audit has the finding ``traffic-unknown``, and ``refuse``
          refuses the plan.'
        - Diagnosis (explain) - ``nodenet_connect`` tries each endpoint and names
          those that fail, and tries full-sized packets in both directions. It sends
          nothing to link-local and metadata addresses.
        - Diagnosis (explain) - a path whose result is uncertain on one node is followed
          to the next node. If it definitely fails there, the answer is No.
        - Diagnosis (explain) - each Yes names what was not checked, such as the network
          between the nodes, the listener, or that a load balancer address is announced.
          ``explain_step`` returns this as ``not_checked``.
        - Diagnosis (explain) - the new variable ``destination`` takes a Service,
          also a headless one, a pod with a port, or ``ADDRESS:PORT[/udp]``. ``service``
          is another name for it and takes the same forms. If they differ, the one
          that is given with ``-e`` counts.
        - Diagnosis (nftables_readiness) - takes into account that TCP node ports
          stay on ``127.0.0.1`` if the feature gate ``KubeProxyNFTablesLocalhostNodePorts``
          is on and ``nodePortAddresses`` has ``localhost``.
        - Diagnosis (nftables_readiness) - the findings ``calico_nested_pools`` and
          ``calico_interface_filter`` name input on which Felix 3.32.1 crashes in
          its nftables dataplane.
        - Diagnosis (node_audit) - an audit and ``explain`` send about half as much
          code to each node, which saves time on the controller.
        - Diagnosis (verify and explain) - ask the health port of a running Felix
          (``felix-unhealthy``), and note advertised service ranges without loop prevention
          (``service-loop``).
        - Diagnosis (verify and explain) - in IPVS mode, a Service that has the address
          of another node is ``broken`` (``node-address-bound``). In the other modes,
          an audit now gives only a note about such an external IP.
        - Diagnosis (verify and explain) - name the network policy that denies a connection,
          with direction, pod and the source address that it saw. The names come from
          the rule comments of Calico and kube-router.
        - Diagnosis (verify and explain) - report policies that cut pods off the cluster's
          DNS (``dns-denied``, and ``dns-down`` for all pods).
        - Diagnosis (verify and explain) - report replies that leave through another
          interface than their request (``reply-path``), rules of the plugin portmap
          for pods that are gone (``stale-host-port``), and UDP flows that miss a
          host port.
        - Diagnosis (verify and explain) - tell whether pods reach hosts outside the
          cluster, and which pool or rule masquerades them. A node is ``broken`` if
          it contradicts ``natOutgoing`` or the other nodes (``masquerade-missing``),
          or has a pod in no IPPool (``pod-outside-pools``).
        - Diagnosis (verify) - Calico's rules are compared on its nftables dataplane
          too, on live nodes, in saved files and in archives. Such a node was ``not
          compared``, and ``differs`` from saved files.
        - Diagnosis (verify) - ``pod-not-programmed`` also covers the chains that
          Felix has for kube-proxy's IPVS mode.
        - Diagnosis (verify) - ``verify.html`` and ``verify.json`` have a matrix of
          the nodes, with predicted and measured connections between their pods, and
          the causes.
        - Diagnosis (verify) - an audit needs less CPU time on each node, because
          a healthy node no longer compiles the code that writes rules or describes
          differences.
        - Diagnosis (verify) - if some rules of a node cannot be compared, all reports
          give the verdict of each part. ``verify.json`` has them as ``parts``.
        - Diagnosis (verify) - nodes share a line of the table if their messages differ
          only by their name, a process id or a path.
        - Diagnosis (verify) - the advice for rules that differ, and that of the finding
          ``other-option``, is worded more clearly. The codes are the same.
        - Diagnosis (verify) - the new finding ``dns-cache`` reports a node-local
          DNS cache that does not listen, or that a firewall keeps from the pods.
        - Diagnosis (verify, merge_reports) - compare the nodes with each other, also
          across slices. ``verify.json`` now has version 2, with the new key ``summaries``.
          Files of version 1 can still be merged.
        - Diagnosis (verify, merge_reports, plan, nftables_readiness) - write a JUnit
          file with one test case for each node. An audit also writes ``verify.md``.
          See ``docs/ci.md``.
        - Diagnosis - ``collect`` also stores the state of links, tunnels, neighbours
          and the FDB. Earlier releases cannot read the new archives. Earlier archives
          can still be read.
        - Diagnosis - ``verify``, ``explain`` and ``packet_trace`` read links, routes,
          routing rules, neighbours and the FDB from the saved output of ``ip -j``
          and ``bridge -j``. ``docs/files.md`` has the commands. With incomplete files,
          routes are not checked, and the result names the missing command.
        - 'Diagnosis - a kube-proxy or Felix that is newer than any recorded version
          gets the note ``not-recorded`` instead of a warning. Chains, sets and rules
          that it may have added are not reported as differences. The note ``unknown-additions``
          names them. On a node with such additions of an unsupported version, a module
          writes only with ``takeover: true``.'
        - Diagnosis - audits and explain read Pods, Namespaces and network policies,
          and the archive of collect has them without commands and variables. Without
          the right to list a kind, a note says that it was not checked. ``docs/security.md``
          has the ClusterRole with these rights.
        - Diagnosis - audits, ``explain``, ``collect``, ``packet_trace`` and the readiness
          report find ``iptables-save``, ``nft`` and ``ipset`` in k3s, MicroK8s and
          the containers of kube-proxy and Felix, if the node's own are missing or
          too old. They no longer need ``nsenter``. Runs that write still need these
          commands on the node.
        - Diagnosis - if one check of an audit fails or lacks a part of the node state,
          the audit names it as ``not-diagnosed``, and reports the findings of all
          other checks.
        - Diagnosis - on a cluster that changes, the nodes compare their rules themselves,
          as on a quiet cluster. The controller only checks the services that have
          changed during the request.
        - Diagnosis - the playbook ``explain`` gives each cause the code that an audit
          gives it, and ``explain_step`` returns them as ``findings``. It also runs
          the checks of an audit that concern the connection, and needs four tasks
          for any path.
        - 'Diagnosis - verify and explain tell why a Service does not work: its selector
          matches no pod, its pods are not ready, its ``targetPort`` is wrong, or
          the program listens only on loopback. They read the listeners in the namespaces
          of the pods, and ask each ``healthCheckNodePort``.'
        - Follow - the service account of ``follow`` may read Calico's ClusterInformation,
          which tells the API group that Calico uses. With the earlier rights, ``follow``
          chooses the group by the IPPools, and logs a warning if both groups have
          some.
        - General (plan, verify) - the version in ``plan.json``, ``verify.json`` and
          the reports identifies the release. Plans, reports and archives of 0.1.0
          are still accepted.
        - General - if the Python that Ansible uses on a node is older than 3.9, as
          on Ubuntu 20.04 and RHEL 8, modules, playbooks, the guard and the node agent
          use a newer one that is installed. Otherwise the error names both versions
          and a package.
        - General - last-applied configurations now have format 4, rollback snapshots
          format 3, and cluster snapshots format 5. Older files and plans still work.
        - General - the collection works with ansible-core 2.18, which kubespray requires.
          With an older version, playbooks, roles, modules and the inventory plugin
          stop with a sentence that names both versions.
        - General - the playbooks that only read have one play and fewer tasks, and
          report no change. No playbook prints a warning about the discovered interpreter
          for each node, or a source excerpt for a negative result such as drift.
          A long task prints how many nodes are done.
        - General - the reference lists the modules and filters for internal steps
          apart from the others.
        - Input (cluster_snapshot) - snapshots record the kinds that were read and
          have no objects. Older snapshots and plans stay valid.
        - Input (cluster_snapshot) - the option ``workloads`` keeps Pods, Namespaces
          and policies for ``node_audit``.
        - Input (cluster_snapshot) - with the API as the source, Pods are read if
          floating IPs are enabled, unless ``kinds`` is set. This needs the verb ``list``
          for the resource ``pods``. The new option ``floating_ips`` reads them in
          any case.
        - Modules (calico_masq) - in nftables, nested pools, overlapping hosts and
          an interface filter such as ``eth+`` are written in an equivalent form.
        - Modules (calico_masq, floating_ip, service_loop_block, calico_host_ips)
          - the option ``kube_proxy_mode`` tells the detection which mode kube-proxy
          gets in the same play.
        - Modules (kube_nat_chains) - the documentation lists the fields of inline
          Services and EndpointSlices, and has an example.
        - Modules (kube_nat_chains, calico_masq, floating_ip, service_loop_block)
          - warnings name probable mistakes in inline data and in cluster files that
          were written by hand, and suggest a correction. Examples are misspelled
          keys, an EndpointSlice that matches no Service or port, and an address of
          the node as a floating IP.
        - Modules - with ``--check --diff``, the modules list the options that change
          above the diff.
        - Molecule - the scenarios of the Calico modules run on Calico's nftables
          dataplane with ``NODENET_DATAPLANE=nftables``.
        - Roles (node_agent) - the return value ``python`` is the path of an interpreter
          that can run the agent.
        - Roles - a variable of a role whose value is an undefined variable is no
          longer ignored silently. A warning names it.
        - Roles - the role ``node`` installs nft if ``calico_nat_dataplane`` is ``nftables``,
          and no iptables and ipset if no module needs them.
      release_summary: The audit and ``explain`` diagnose the pod network, with its
        routes, tunnels and policies, and ``nodenet_connect`` tests it with real connections.
        Nodes can be read through pods instead of SSH. The Calico modules work on
        the nftables dataplane, and a Molecule scenario tests your own variables.
        Playbooks, inventories and stored files of 0.1.0 keep working.
    fragments:
      - 0.2.0.yml
      - audit-speed.yml
      - borrowed-tools.yml
      - busy-audit.yml
      - calico-nftables-agent.yml
      - calico-nftables-audit.yml
      - calico-nftables-modules.yml
      - cluster-edge.yml
      - connect.yml
      - diff-options.yml
      - explain-destinations.yml
      - false-notice.yml
      - follow-beside-other-programs.yml
      - gzip.yml
      - input-of-the-cluster.yml
      - links-and-saved-routes.yml
      - lost-requests.yml
      - molecule-for-users.yml
      - native-jumps.yml
      - native-rules.yml
      - newer-versions.yml
      - older-runtimes.yml
      - one-judge.yml
      - packed-code.yml
      - plain-fixes.yml
      - platforms.yml
      - pod-access.yml
      - pod-network.yml
      - policies.yml
      - reports-of-plans-and-audits.yml
      - roles.yml
      - settings.yml
      - silent-watch.yml
      - state-directory-mode.yml
      - traffic-effects-beside-felix.yml
      - window-rollback.yml
      - workloads.yml
      - write.yml
      - writers.yml
    release_date: '2026-12-26'
  0.3.0:
    changes:
      breaking_changes:
        - Follow (follow role) - run the role again. Its unit now has the capability
          ``SYS_ADMIN`` and may create network namespaces, which it needs on a node
          where other programs change nftables all the time.
        - Input (api) - the proxy is chosen as by kubectl. ``ALL_PROXY`` is not read,
          and ``NO_PROXY`` does not apply to ``proxy-url``. If you relied on either,
          set the option ``proxy`` or ``no_proxy``.
      bugfixes:
        - Change windows (commit_guard) - a rollback logs who holds the node's lock,
          and kills a module or another program of the collection that does not release
          it. A rollback whose command hangs is tried again.
        - Change windows (remove playbook) - if one module fails, healing no longer
          restores the rules that other modules have removed.
        - Change windows - a plan names a switch of Calico's dataplane also on a node
          without a last-applied configuration.
        - Change windows - a plan no longer says that all clients of a service are
          masqueraded if pods keep their address. The result has the masqueraded clients
          in ``masqueraded_from``.
        - Change windows - after Ctrl-C, SIGTERM or SIGHUP, the playbooks name an
          armed guard also on the terminal, because the same signal ends ``tee``.
          They also name a guard that was being armed at that moment.
        - Change windows - the effects of a plan for Calico's rules in iptables take
          the nftables tables of Calico and kube-proxy into account. Ranges that these
          already block are no longer listed as newly dropped.
        - Change windows - the playbook ``apply`` refuses a switch such as ``nodenet_commit_confirm``
          that is neither true nor false, and a probe whose ``retries`` or ``delay``
          is no number. Before, such a switch counted as false.
        - Diagnosis (explain) - without a node's routes, ``dns-denied`` no longer
          names the policy of another pod.
        - Diagnosis (verify) - a label or a policy that changes during the audit no
          longer causes ``set-lacks-pod``.
        - Diagnosis (verify) - a node is not ``broken`` because it has no route to
          the pods of a Node that is not ready.
        - Diagnosis (verify) - a ready pod that listens on no port is a note, and
          the ``targetPort`` of a headless Service is ignored.
        - Diagnosis (verify) - findings about delivery have the specific fix that
          ``explain`` prints.
        - Diagnosis (verify) - the summary says ``1 differs``, and the page shows
          quoted rules as code.
        - Diagnosis (verify) - warnings with the same text keep all of their hosts.
        - Diagnosis (verify, explain) - a Docker bridge that hides another node or
          the router to it is reported as ``no-route``.
        - Diagnosis (verify, explain) - a drop in a chain such as ``SITE-POLICY``
          is ``blocked``, unless a policy engine owns the chain.
        - Diagnosis (verify, explain) - the outer packets of VXLAN follow the node's
          routes, also if the tunnel has the option ``dev``. A Docker bridge or a
          VPN that takes them is no longer missed.
        - Diagnosis (verify, plan, collect, nftables_readiness) - after Ctrl-C or
          SIGTERM, the reports have the results of the finished nodes. Only the other
          nodes are errors.
        - Diagnosis - ``explain`` says Yes only if the state of the nodes shows each
          step. It says Unknown for missing files, for eBPF dataplanes, for links
          of other kinds, and for a gateway that is not known to reach the pods. Real
          connections decide in these cases.
        - Diagnosis - a check that crashes fails the audit, with the code ``check-failed``.
        - Diagnosis - a damaged saved file no longer hides the outages that the other
          files show. A warning names each file of a node that is not used.
        - Diagnosis - a routing table for other packets no longer hides a missing
          route or tunnel.
        - Diagnosis - a table that could not be read no longer gives a No.
        - Diagnosis - the output of ``nft -j -n`` and ``nft -S`` no longer makes a
          healthy node differ. With ``nft -t``, the node is ``not compared``.
        - Diagnosis - the pod network is diagnosed also if kube-proxy's rules are
          not compared.
        - 'Diagnosis - these are no longer alarms: a VLAN with a smaller MTU than
          its parent, a tunnel that a mark routes into a trusted link, and Kube-OVN
          beside old annotations of flannel.'
        - Diagnosis - with ``nodenet_connect``, ``explain`` no longer takes a rule
          against large pings for an outage.
        - Follow - the service reports a command that hangs in its log and in ``status``,
          and goes on. SIGTERM also ends it while a command hangs or another program
          holds the lock.
        - General (playbooks) - a node that hangs, or whose SSH session freezes, no
          longer keeps a playbook waiting for ever. It fails after ``nodenet_node_timeout``
          (240 seconds for one command, more in large clusters), and the other nodes
          are reported. Raise the variable if one of your probes takes longer.
        - General - all playbooks fail if ``--tags``, ``--skip-tags`` or ``--start-at-task``
          would run only a part of them, or nothing at all. Before, an emptied ``verify``
          or ``apply`` succeeded. A playbook of your own can still select or leave
          out a whole imported playbook by a tag.
        - Input (cluster_snapshot) - an IPPool that only load balancers use may be
          inside a network of nodes.
        - Input (cluster_snapshot, inventory plugin, playbooks) - a server that sends
          single bytes or endless pages no longer keeps a run waiting, and neither
          does a credential plugin. A login in a browser that takes more than 60 seconds
          needs a larger ``timeout``.
        - Input (cluster_snapshot, inventory plugin, playbooks) - an API server that
          does not answer now costs ``timeout`` once, and not four times for each
          kind. The kinds of Pods and policies that were not read are named.
        - Input - a client certificate of a credential plugin is renewed during a
          run. If the plugin fails, the error has its message.
        - Input - an encrypted file in the directory of a cluster was skipped with
          a warning, so its objects lost their rules. It is now read, and it is an
          error if the run has no password for it.
        - Input - an export in YAML with the scalar ``=`` is read.
        - Input - commands in pods use the same proxy as other requests, and survive
          a load balancer that cuts idle connections. For ``follow``, a quiet watch
          that is cut is no failure.
        - Input - the options ``host``, ``api_key``, ``ca_cert`` and ``validate_certs``
          win over a kubeconfig that has a token.
        - Modules (all modules and the node agent) - a command such as ``iptables-restore``
          that hangs is ended after 20 seconds without work, or after a limit that
          grows with its input. Before, it kept the node locked without limit.
        - Modules (all modules) - a list that the kernel ends with an error is no
          longer taken for an empty one.
        - Modules (all modules, audits and the node agent) - reads, writes and rollbacks
          now finish while another program, such as fail2ban or Felix, changes nftables
          many times a second. With many rules they waited without limit, and a guard
          did not roll back.
        - Modules (kube_nat_chains, node_audit) - the rules now follow the feature
          gates ``LoadBalancerIPMode``, ``MultiCIDRServiceAllocator``, ``PreferSameTrafficDistribution``,
          ``ProxyTerminatingEndpoints``, ``ServiceInternalTrafficPolicy``, ``ServiceTrafficDistribution``,
          ``TopologyAwareHints``, ``AllAlpha`` and ``AllBeta``.
        - Modules (kube_nat_chains, node_audit, explain) - with the feature gate ``AllowServiceExternalIPs``
          off, external IPs no longer get rules, and none are expected. The note ``external-ips-off``
          names the Services.
        - Modules (service_loop_block) - an advertised IPPool that only load balancers
          use causes no warning.
        - Modules - a program that is only known by an interface or a table is no
          longer called running.
        - Modules - all modules that write rules warn, also in check mode, if the
          node agent or the service of the role ``follow`` would undo the task, and
          name the remedy.
        - Modules - if ``ipset save`` hangs, the module no longer goes on to read
          each set, but reports it.
        - Modules - with ``expect_plan`` or ``refuse``, a module that must plan again
          while it writes, as on a busy node, writes only what is left of the checked
          plan. If another program has changed its chains meanwhile, it undoes the
          run and fails.
        - Modules - with ``remember=true`` and one family in ``families``, ``state=absent``
          keeps the other family in the last-applied configuration, and ``state=present``
          warns if the other family is no longer restored.
        - Molecule (scenario for users) - a misspelled or invalid variable of any
          host fails the run. The setting ``own_variables`` lists variables that have
          another purpose.
        - Molecule (scenario for users) - verify fails if the variables have changed
          since converge, instead of testing the old rules.
        - Molecule (scenarios) - the containers work on machines with AppArmor, such
          as Debian and Ubuntu. They also run without SELinux separation.
        - Roles (node agent) - ``heal`` repeats a restore that was killed or could
          not be undone, even if the marker rules exist.
        - Roles (node role, apply playbook) - ``node_persistence=false`` deletes the
          configurations that earlier runs have stored for the modules of the run,
          and removes the timer and the boot unit if nothing is left to restore. They
          undid the run.
        - Roles (prerequisites role) - it no longer sets ``route_localnet`` on a node
          whose service rules cannot be read. It warns.
        - Roles (prerequisites role) - on release 10 of the Red Hat family, it installs
          ``kernel-modules-extra`` also in nftables mode.
      major_changes:
        - Change windows - with ``nodenet_strict`` set to true, ``apply`` demands
          a reviewed plan, a probe and a guard. It refuses hosts that are no Nodes,
          and dropped or rejected connections that the plan did not show. The example
          inventory sets it.
        - Diagnosis - the diagnosis has one model of the pod network. It checks BGP
          sessions (``bgp-down``), the peers and allowed IPs of WireGuard (``allowed-ips``),
          and the gateway of pods (``pod-gateway``).
        - Diagnosis - with ``nodenet_connect``, ``explain`` and ``verify`` follow
          real packets to the place where they are lost. For a client outside the
          cluster, ``explain`` has the variable ``nodenet_watch``.
      minor_changes:
        - Change windows - ``plan.md`` and ``plan.html`` say which inventory, limit,
          batches, guard, probes and refusals apply, and whether the window is strict.
          ``plan_report`` has the option ``window`` for that.
        - Change windows - the file ``plan.json`` has format 3, with the dropped and
          rejected connections that the plan shows. Older plans are still accepted,
          and count as plans that have shown none.
        - Change windows - the new effect ``unblocked`` means that connections to
          unused service addresses are no longer dropped or rejected. A plan shows
          it as harmful, and ``refuse`` accepts it. Such changes were counted as ``delivered``.
        - Change windows - the playbooks ``plan`` and ``apply`` run all modules of
          a node in one task, so their output is much shorter. The guard of a node
          is armed right before its rules are written.
        - Diagnosis (explain) - the answer is Unknown instead of Yes if a next hop
          has not answered ARP, if a permanent neighbour entry is outdated, or if
          a port of a bridge does not forward.
        - Diagnosis (verify) - findings of a node with the same deciding rule, sysctl,
          route or link are shown as one.
        - Diagnosis (verify) - the page and the Markdown report explain their codes.
          The manual has a heading for each code.
        - Diagnosis (verify) - the warning ``host-policy`` reports a policy for a
          host endpoint that cuts the node's pods off.
        - Diagnosis (verify, explain) - ``felix-unhealthy`` names the policy or rule
          that blocks Felix's health port on localhost.
        - Diagnosis (verify, explain) - a denial names Calico's tier, the host endpoint,
          and ``preDNAT``, ``doNotTrack`` or ``applyOnForward``. ``explain`` prints
          the destination and port that the policy saw, and where a rule can allow
          the connection. The comments of kube-router 2.11 are read.
        - Diagnosis (verify, explain) - add the warnings ``client-address-lost``,
          ``not-announced`` and ``conntrack-timeout``.
        - Diagnosis (verify, explain) - find more UDP flows to a host port that lead
          to a deleted pod, and print the command that deletes them.
        - Diagnosis (verify, explain) - listeners are read from ``/proc`` if the kernel
          lacks socket diagnostics.
        - Diagnosis - an audit warns about a Node that is not ready, and about one
          whose kube-proxy or CNI agent is gone.
        - Diagnosis - audits and ``explain`` read Calico's BGPPeers. Allow the verb
          ``list`` for ``bgppeers``, or a note says that they were not checked.
        - Diagnosis - saved files can have the plain output of ``ip`` and ``bridge``,
          or ``iptables -S`` of only the tables nat and filter. Their content tells
          the command. The routes and links in sosreports and in Rancher's bundles
          are read.
        - Diagnosis - the background process of an audit has a log, which its failures
          name.
        - Diagnosis - with ``nodenet_connect``, ``verify`` also connects to a cluster
          IP, from a pod and from the node itself.
        - General (playbooks) - the progress names the nodes that a task waits for.
        - General - a host that the inventory knows by its FQDN or by an address finds
          its Node, in the modules, roles, playbooks and audits. This also applies
          if ``node_name`` only repeats the inventory's name. If several Nodes fit,
          the task fails.
        - General - cluster snapshots have format 6, ``verify.json`` has 3, and collected
          nodes have 4. Older ones are still read.
        - General - the collection no longer depends on ``ansible.posix``.
        - Input (cluster_snapshot) - the new option ``api.total_timeout`` limits all
          requests of a task together, by default to 900 seconds. The inventory plugin
          has the new option ``timeout``.
        - Input - an export in YAML needs no more memory than one in JSON. Merge keys
          are read.
        - Input - exports, saved files and archives on the controller can be encrypted
          with Ansible Vault.
        - Input - the keys ``as-uid`` and ``as-user-extra`` of a kubeconfig are used.
          Reading from the API no longer needs the collection kubernetes.core.
        - Modules (calico_masq, floating_ip, kube_nat_chains, service_loop_block)
          - ``state=absent`` with inline entries warns and names the other entries
          that it removes. So does a loop whose items replace each other.
        - Modules (calico_masq, floating_ip, service_loop_block) - with the new option
          ``exclusive=false``, a task adds, changes or removes only the entries that
          it names.
        - Modules (kube_nat_chains) - the new option ``feature_gates`` has the feature
          gates of kube-proxy that change its rules. By default they are detected,
          also in audits of IPVS mode. Last-applied configurations have format 5.
        - Modules - if a module fails without root or the capability ``NET_ADMIN``,
          its message says so, and names ``become``.
        - 'Modules - the modules that change rules return ``is_node: false`` for a
          host that is no Node of the cluster. Such hosts stand first in a plan, with
          a warning.'
        - Molecule (scenario for users) - each different set of variables gets a container,
          up to 6 unless ``max_hosts`` is set. The step verify names the hosts whose
          variables were not tested. The step converge replaces the containers if
          other hosts are chosen.
        - Molecule (scenario for users) - each run writes ``nodenet-junit.xml`` to
          the scenario's directory, also if it fails.
        - Molecule - the playbook ``molecule_init`` also writes ``requirements.yml``
          and a CI file if ``nodenet_ci`` is ``github`` or ``gitlab``. Molecule then
          tests each pull request, and a protected job publishes the plan. See ``docs/ci.md``.
        - Roles (node_agent) - ``state=forgotten`` deletes the last-applied configurations
          of the modules in the new option ``modules``.
        - Roles (persistence role) - it is one task, with one call to a node on which
          nothing changes.
        - Roles (persistence role) - systemd ends a restore or a check after ``persistence_timeout``,
          600 seconds by default.
        - Roles (prerequisites role) - it is one task, with one call to a node that
          needs no package. It warns if another file overrides one of its sysctls
          at boot.
        - Roles - they have the tag ``nodenet``, and the tag of their name.
      release_summary: '``explain`` and ``verify`` follow real packets to the place
        where they are lost, and a predicted Yes needs evidence for each step. The
        diagnosis of the pod network covers BGP and WireGuard, and shows one finding
        for each cause. Each tool, request and node has a time limit, and a guard
        rolls back also on a node where other programs change nftables all the time.
        The Calico modules can manage single entries, and the rules follow kube-proxy''s
        feature gates. One switch makes a change window strict, and the collection
        writes the CI files that test a pull request with Molecule. Audits read the
        plain output that bug reports contain, and reach the API server as kubectl
        does.'
    fragments:
      - 0.3.0.yml
      - api-time-limits.yml
      - bridge.yml
      - busy-node.yml
      - ci-vault-become.yml
      - feature-gates.yml
      - files-and-api.yml
      - hangs.yml
      - link-layer.yml
      - molecule-variables.yml
      - node-timeout.yml
      - one-cause.yml
      - plan-review.yml
      - pod-network.yml
      - policies-and-pods.yml
      - roles-one-task.yml
      - single-entries.yml
      - stored-configuration.yml
      - strict-window.yml
      - summary.yml
      - whole-playbooks.yml
    modules:
      - description: Do the work of the role persistence
        name: persist_rules
        namespace: ''
      - description: Do the work of the role prerequisites
        name: prepare_node
        namespace: ''
    release_date: '2026-12-28'
  0.4.0:
    changes:
      breaking_changes:
        - Change windows (apply) - refuses to run if a file in ``group_vars`` or ``host_vars``
          of the working directory would have protected the window, but was not loaded.
          Move the file beside the inventory.
        - Input - a kubeconfig whose server has no TLS is used without its user. Use
          ``https://``, or set ``host`` to the ``http://`` URL together with ``api_key``.
          With ``api_key`` or ``password``, a server without a scheme now means ``https://``.
        - Input - an expired OIDC token is renewed only in a kubeconfig file that
          can be written, and only at an issuer with ``https://``. Pass the path of
          the kubeconfig instead of its content.
        - Molecule - CI files that ``molecule_init`` has written are not updated.
          Move yours away, run the playbook again, and make the settings in the section
          "Protect the plan" of ``docs/ci.md``.
        - Roles - a misspelled variable that protects a window, such as ``nodenet_strictt``,
          stops a run before it writes. With ``nodenet_strict``, any misspelled variable
          does. Correct or rename the variable.
      bugfixes:
        - Change windows (apply) - ``nodenet_serial`` in the inventory was shown in
          the plan, but ignored. It now sets the batches.
        - Change windows (apply) - with the default limits, a node that hangs no longer
          makes the healthy nodes of its batch roll back.
        - Change windows (plan) - if several modules change a node, the effects are
          those of all of them together.
        - Change windows - On a node with more than 1,000 routes, a plan could miss
          the route of a floating IP. It now checks the routes of the node's own floating
          IPs, and names the node if it cannot check those of another one.
        - Change windows - The playbooks ``remove`` and ``ipvs_cleanup`` also take
          ``nodenet_serial`` from the inventory.
        - Change windows - a relative path in ``node_cluster``, ``kube_nat_cluster``
          or ``calico_nat_cluster`` was searched in the collection, where ``cluster.yml``
          is the cluster of the demo. It is now searched in the working directory.
        - Change windows - a rollback no longer fails because another program inserts
          a rule, and no longer moves jumps above such a rule.
        - Change windows - in nftables mode, a rollback and an undo delete the chains
          that the run has added.
        - Diagnosis (explain) - a Yes needs replies to a translated source to lead
          back to the node. Packets must also pass ``rp_filter`` and the firewall
          on the link to which the other node sends them.
        - Diagnosis (explain) - an abandoned sandbox, two pods with one address, and
          a sidecar without a listener behind it no longer get a Yes. The result for
          full-sized packets names the endpoints that were tested. If a pod's rules
          are unknown, a Yes says that a sidecar may have answered.
        - Diagnosis (explain) - if masquerading hides a client from a policy, the
          fix names its reason, such as ``clusterCIDR``. It no longer advises to allow
          the address of the node. Several other fixes open or delete less, too.
        - Diagnosis - a BGP mesh whose pools all have ``disableBGPExport`` is ``broken``.
          So is a node that translates pods to the address of another node, that loses
          replies because of the address of its tunnel, or on which two pods of Calico
          have one address.
        - Diagnosis - a bandwidth limit is no longer taken for an MTU, and checksum
          offload is advised only for a tunnel.
        - Diagnosis - an unused link of an earlier CNI, such as ``kube-bridge`` or
          ``cilium_host``, no longer hides an outage.
        - Diagnosis - the link ``kube-dummy-if`` no longer counts as a proxy that
          replaces kube-proxy if it has no address, or if it is left from an earlier
          CNI.
        - Diagnosis - watchers see packets leave on a macvlan uplink and on a VLAN
          without offload. They also follow many UDP connections on kernels before
          6.9.
        - General (playbooks) - time limits, progress, reports and the clean-up of
          pods also work if another playbook precedes ours on the command line.
        - General - After Ctrl-C, a playbook sometimes went on waiting for a running
          command, or for a task that was sending its result. It now ends, and kills
          tasks that do not react within 3 seconds.
        - Input - a filtered output in a saved file, such as that of ``ip neigh show
          dev cni0`` or ``ip route show table 7``, was read as routes or as complete,
          which could give a false outage. It now counts only for its link or table.
        - Input - a saved file that begins with its command, without a prompt, is
          now read.
        - Input - as in kubectl, a client certificate or a password wins over a credential
          plugin, and ``tls-server-name`` can end with a dot.
        - Input - with ``auth-provider`` ``oidc``, renewed tokens are saved in the
          kubeconfig, so kubectl stays logged in. A client without ``client-secret``
          works.
        - Modules (Calico) - if the list with the last entry of a node is deleted,
          the message says to set it to ``[]``.
        - Modules (busy nodes) - a step that fails because the node has changed is
          repeated, within one limit of 60 seconds.
        - Modules (busy nodes) - a write through a private copy carries over only
          what its input asks for. It no longer deletes another program's element
          that has expired in the copy, and no longer fails because clients of session
          affinity expire.
        - Modules (busy nodes) - on nftables, a pool can be replaced by pools that
          overlap it.
        - Modules (busy nodes) - reads and rollbacks succeed while another program
          destroys its ipsets.
        - Modules (busy nodes) - tables with an MSS clamp, ``iif``, ``oif``, a flowtable
          or a chain on a device can be copied.
        - Modules (calico_masq) - with Calico 3.31 and 3.32, the set ``all-hosts-net``
          has only the addresses in Calico's annotations of the Nodes, as with Felix.
          With ``exclusions=pools_and_hosts``, packets to a Node without them are
          now masqueraded, and a warning names it. To exempt it, list the addresses
          in ``hosts``.
        - 'Modules (floating_ip, service_loop_block, calico_masq) - a task with ``exclusive:
          false`` no longer brings back entries that Felix has deleted. It names them
          in a warning. An empty chain that still has its jump, or an empty set, is
          no flush.'
        - Modules (floating_ip, service_loop_block, calico_masq) - entries that the
          rules do not show now follow each confirmation and rollback, and the node
          agent. Rollback snapshots have format 4 for that.
        - Modules (kube_nat_chains) - a former address of the node in the rules no
          longer overrules ``nodePortAddresses`` in kube-proxy's ConfigMap, which
          kept node ports closed. Without the ConfigMap, a warning names the address.
        - Modules (kube_nat_chains) - if the set ``nodeport-ips`` lacks the node's
          primary address, the difference is no longer blamed on ``nodeport_addresses``.
        - Modules - Calico's jump in POSTROUTING is written and restored while another
          program deletes its own rules in that chain.
        - Modules - a node port that is removed is described as a port that closes.
          An effect that depends on the order of two tables says so.
        - Modules - another source address, as with ``nat_outgoing_address``, has
          the effect ``masqueraded``, and the text names both addresses. Check mode
          warns if the node does not have the new one.
        - Modules - blocking a range of Services is one effect on its unused addresses
          and ports. It no longer names cluster IPs that keep working.
        - Molecule (molecule_init) - on GitLab, the job molecule uses the project's
          kind of pipeline, and no longer starts a second one.
        - Molecule - ``molecule_init`` accepts a ``requirements.yml`` that installs
          the collection from git.
      minor_changes:
        - Change windows (plan) - a plan begins with one line for each change across
          all nodes. Losses of working traffic come first, and only they are red.
          ``plan.json`` has these lines in ``changes``, and the format version 4.
        - Change windows (plan) - warns about a floating IP that two nodes or none
          will have, or that nothing routes to its node, and about a new pool outside
          the cluster CIDR of kube-proxy.
        - Change windows (preview) - a preview needs no access to nodes or cluster.
          It reads an archive of ``collect`` in ``nodenet_saves``, or only an export
          and the variables with ``nodenet_access`` set to ``none``.
        - Change windows (preview) - with ``nodenet_proposed`` and ``nodenet_proposed_deletions``,
          the playbook ``plan`` previews manifests. It shows what kube-proxy and Felix
          would change after ``kubectl apply`` or ``kubectl delete``. ``nodenet_refuse``
          fails a preview, and ``apply`` refuses one.
        - Change windows - if all hosts have the same ``node_cluster`` and there is
          no other source, the playbooks make their snapshot from it. They warn if
          another source replaces it.
        - Change windows - warn about variables of the collection in ``group_vars``
          and ``host_vars`` of the working directory that Ansible has not loaded.
        - Diagnosis (explain) - the destination can be ``DNS-NAME:PORT``. The source
          resolves it with its own ``resolv.conf``.
        - Diagnosis (explain) - the routes and rules inside the pods at both ends
          are a part of the path. The source's kernel chooses the address and interface
          of a real connection.
        - Diagnosis - the finding about a missing tunnel or route says if the agent
          of the CNI does not run, and why.
        - Diagnosis - the last line of ``verify`` counts the nodes whose way to other
          pods is open. ``nodenet_connect`` tests these ways.
        - Diagnosis - with ``-vvv``, ``verify`` and ``explain`` print the traceback
          of a check that has crashed.
        - Diagnosis - with real packets, a loss gets its cause. Its node or pod traces
          the packet again as it was seen there, and reads the kernel's drop counters.
          ``verify.json`` has the format 4.
        - General - the manual has a tutorial that needs no cluster, a page of concepts,
          and tables of the playbooks' variables. ``mkdocs serve`` in a checkout shows
          it as a site with search.
        - General - the tables of the playbooks' variables have their types.
        - Input - saved files can have the output of ``ip -br addr`` and ``ip -br
          neigh``. A warning names a file whose name announces another command than
          its content.
        - Modules - the new effect ``affinity`` means that clients begin or cease
          to keep their endpoint. Each change in ``traffic`` says whether it is a
          ``loss``.
        - Molecule - with ``nodenet_proposed``, ``molecule_init`` adds a job for GitHub
          or GitLab that previews the manifests of each pull request.
        - Roles - lists of entries add up over groups and hosts. For example, ``calico_nat_floating_ip_mappings``
          also gets the entries of ``calico_nat_floating_ip_mappings__web``. A contradiction
          names both variables.
        - Roles - mistakes in the prefix of a variable, such as ``nodnet_strict``,
          are found, too.
      release_summary: A preview shows what manifests would do to connections, and
        a plan begins with a summary. Rules are written safely while other programs
        change nftables. This release also has security fixes.
      security_fixes:
        - Input - messages no longer quote a line of a saved file or an excerpt of
          YAML, and hide values that look like keys or tokens.
        - Input - the credentials of a kubeconfig are sent only over TLS, and no redirect
          from ``https://`` to ``http://`` is followed. ``api_key`` and ``password``
          are sent in clear only if ``host`` begins with ``http://``, and then with
          a warning.
        - Input - with ``auth-provider`` ``oidc``, the certificate of the issuer is
          always verified.
        - Molecule (molecule_init) - on GitHub, the job plan runs in the runner group
          ``nodenet-cluster`` instead of on any self-hosted runner, which a pull request
          could use, too. On GitLab, it needs a protected branch, and takes no artifacts
          and no cache.
    fragments:
      - 0.4.0.yml
      - batches-and-routes.yml
      - busy.yml
      - causes-of-losses.yml
      - configuration.yml
      - end-after-ctrl-c.yml
      - entries.yml
      - evidence.yml
      - former.yml
      - manual.yml
      - model-of-nodes.yml
      - partial-listings.yml
      - plans.yml
      - preview.yml
      - secrets.yml
    release_date: '2026-12-29'
  0.5.0:
    changes:
      breaking_changes:
        - All - Step 1. If the collection writes Calico's rules, run ``calico_host_ips``
          or the role ``calico_nat`` before you start Felix again. The ipset in calico/node
          cannot read the sets of revision 6 that an earlier release may have left.
          The entry on ``calico_host_ips`` below has the details.
        - All - Step 2. In a CI job that previews manifests, replace ``dropped`` and
          ``rejected`` in ``nodenet_refuse`` by ``losses``. Until then, the job misses
          losses, such as a deleted Service.
        - All - Step 3. Check the variables and options that are null, ``[]`` or an
          empty text, or that use an undefined variable. The entries for Modules and
          Roles below say which of them have a new meaning, or are now errors.
        - All - Step 4. In your kubeconfig, write ``insecure-skip-tls-verify`` and
          ``provideClusterInfo`` as ``true`` or ``false``, without quotes.
        - All - Step 5. Do not give ``apply`` less protection than ``plan`` has had,
          and review the first plan. The other entries of this guide describe changed
          results, and what to do if one concerns you.
        - Change windows (preview) - a file that a ``kustomization.yaml`` lists as
          a patch is an error. Preview the output of ``kustomize build``.
        - Change windows (preview) - a manifest that loses connections with only one
          of kubectl, Helm 3 and server-side apply is now a loss, such as one with
          ``null`` as a value of the selector. If the API server rejects it only with
          some of them, that is a warning and no longer an error.
        - Change windows (preview) - a new ``loadBalancerClass`` for an existing load
          balancer is an error, as in the API server.
        - Change windows - A confirmation that takes effect but cannot be recorded
          completely succeeds with a warning, where it failed before. So does the
          rollback of a confirmed run. Free space on the disk before the next run.
        - Change windows - A preview now evaluates workloads and ``Endpoints`` objects,
          so a change of them can be a refused loss. A workload in the same namespace
          no longer excuses a new Service that does not select its pods. With the
          API as the source, a changed workload needs the verb ``list`` for ``pods``;
          without it, the result is unknown.
        - Change windows - A strict window refuses each loss that its plan did not
          show, also one in which connections are no longer translated or masqueraded.
          It no longer refuses dropped or rejected connections that could not work
          before. To refuse those, add ``dropped`` and ``rejected`` to ``nodenet_refuse``.
          ``plan.json`` has the format 5.
        - Change windows - If kube-proxy or Felix has started since a guard was armed,
          the guard leaves the rules of that program as they are, and says so. This
          also holds for the rollback of a failed ``apply``, for the agent's command
          ``roll-back``, and for ``commit_guard`` with ``state=rolled_back`` and a
          ``run_id``, which returns ``not_restored``. To restore the rules anyway
          while the guard is armed, use the playbook ``rollback`` or ``undo_confirmed=true``.
        - Change windows - Null means not set for all variables of a window. ``nodenet_serial``
          then has its default, and no longer puts all hosts into one batch. An empty
          text in that variable is an error.
        - Change windows - The playbooks gather facts if a variable of the collection
          uses them, so such a variable now has its value in ``plan``, ``apply`` and
          audits. Review the first plan. With ``nodenet_saves``, or ``nodenet_access``
          set to ``pod`` or ``none``, they cannot gather facts, and the variable is
          an error unless Ansible has cached them.
        - Change windows - ``apply`` refuses a node on which a module was switched
          on or off after the plan, or on which other options drop a planned change.
          With a plan of an earlier release, only a switched module with changes counts.
        - Change windows - ``apply`` stops if its window has less protection than
          the plan has shown. That is so if ``nodenet_strict`` or ``nodenet_commit_confirm``
          was switched off, ``nodenet_commit_confirm_timeout`` is longer, ``nodenet_serial``
          reaches a node earlier, a probe or a refused effect is missing, or the file
          in ``nodenet_probe_tasks`` has changed. Give ``plan`` the same values. You
          can still give more protection to ``apply`` alone. Plans of earlier releases
          pin none of these variables.
        - Change windows - ``nodenet_refuse=unknown`` also fails a preview with a
          change that is not evaluated.
        - 'Change windows - ``plan`` and ``apply`` refuse null for ``node_prerequisites``,
          ``node_persistence``, ``node_state`` and ``node_state_dir``, as the role
          ``node`` does. ``node_remember: null`` now follows ``node_persistence``.'
        - Change windows - a preview fails on an IPPool of ``crd.projectcalico.org/v1``
          whose ``cidr`` or ``blockSize`` changes, and on a pool with both ``ipipMode``
          and ``vxlanMode``, because the API server rejects these.
        - Change windows - a probe whose ``validate_certs`` is no boolean fails before
          any write. Null means true.
        - Diagnosis - with ``nodenet_connect``, ``verify`` repeats each connection
          of a pod that fails, and tries it from other pods. If it keeps failing and
          no network policy denies it, the node is ``broken`` (``path-fails``). That
          was a note, or no finding.
        - Input - a kubeconfig fails if ``insecure-skip-tls-verify`` or ``provideClusterInfo``
          is no boolean, such as ``"false"``, ``"true"``, ``y`` or ``1``. Write ``true``
          or ``false`` without quotes. ``n`` now means false. It also fails if ``certificate-authority``,
          ``certificate-authority-data``, ``tls-server-name``, ``proxy-url`` or ``as``
          is ``false``, ``0``, ``[]`` or ``{}``, which counted as not set.
        - 'Input - with ``ca_cert`` in the option ``api`` or in the environment, the
          server is verified although the kubeconfig has ``insecure-skip-tls-verify:
          true``. Set ``validate_certs: false`` to keep the old behaviour.'
        - Modules (kube_nat_chains) - a node that has taken an option from kube-proxy's
          ConfigMap, or has had the default, now follows a later value in the ConfigMap.
          The exception is an empty ``nodePortAddresses`` in iptables mode, which
          gives a warning. To open all addresses, set ``nodeport_addresses`` to ``[]``.
        - Modules (kube_nat_chains) - a run fails before it writes, also in check
          mode, if the rules limit node ports, no source tells the networks, and the
          node has lost the last such address of a family or the rules have none.
          Set ``nodeport_addresses``, or add the ConfigMap ``kube-system/kube-proxy``
          to the cluster. An audit and a preview only warn.
        - Modules (kube_nat_chains) - a task that only sets another ``mode`` keeps
          the options that the rules of the old mode show. To get the defaults, set
          them. On a node that no run has written, this includes the single node port
          address of nftables mode.
        - Modules (kube_nat_chains) - if you remove an option from a task and the
          cluster has no ConfigMap, the node returns to the value that it has detected
          before, and only otherwise to the default. After a run of an older release
          without ``remember``, the value of that run stays. Set the option once to
          change it.
        - Modules (kube_nat_chains) - without ``remember``, a node keeps its mode,
          its detected options and its feature gates after a flush, until it reboots.
          The source in ``detected`` is then ``earlier run``. ``state=absent`` forgets
          them.
        - Modules - A module with ``remember=true`` that cannot store its configuration
          undoes its rules before it fails. Before, the new rules stayed.
        - Modules - An empty text for a list, and null as an item of a list, are errors
          in all modules and roles, and in ``nodenet_refuse``, ``nodenet_probes``,
          ``nodenet_fail_on``, ``nodenet_service_cidrs`` and ``nodenet_node_networks``.
          Use ``[]`` for none, or null. An empty text for ``*_cluster`` still means
          not set.
        - 'Modules - Null means that an option is not set. A task whose only input
          is null, such as ``mappings: null``, ``cidrs: null`` or ``cluster: null``,
          or is ``cluster: []`` or ``cluster: ""``, now fails instead of removing
          all entries. To remove them, use ``mappings: []`` or ``cidrs: []``. Null
          for an option with a default gives that default.'
        - Modules - Removal and a switch to nftables mode keep the rules of other
          programs in built-in chains that lead to ``KUBE-MARK-MASQ`` or ``KUBE-MARK-DROP``.
          The chain is emptied, with a warning. Delete these rules to have it removed.
        - 'Modules - ``floating_ip`` also reads the connection-tracking table when
          it only adds floating IPs, and deletes untranslated UDP flows to them. ``conntrack_cleanup:
          false`` switches that off.'
        - 'Modules - if Felix has left its chains only in IPv4, and neither a pool
          nor the task has an IPv6 address, the Calico modules detect ``families:
          [ipv4]``. Set ``families: [ipv4, ipv6]`` to get the IPv6 chains anyway.
          Those that an earlier release wrote stay. Remove them with ``state: absent``
          and ``families: [ipv6]``.'
        - Modules - like Felix, ``service_loop_block`` ignores a whole BGPConfiguration
          if one of its ranges has host bits. It then removes all blocks, with a warning.
          Write each range with the first address of its network. The option ``cidrs``
          still drops host bits.
        - 'Modules - the first run of ``calico_host_ips`` replaces sets of revision
          6 with a swap, so it reports a change, and until then an audit warns. Run
          it before you start Felix again. It leaves the sets of a running Felix.
          Where a stopped Felix has left its chains in the same family, it needs ``takeover:
          true``. The repair is not part of ``plan_sha256``, so earlier plans stay
          valid.'
        - Roles - A variable whose value uses an undefined variable now fails the
          run before anything is written. The roles and playbooks used to ignore many
          such variables, for example ``node_name``, ``kube_nat_nodeport_addresses``,
          ``nodenet_hosts``, ``nodenet_strict`` and ``nodenet_cluster_file``. If only
          some hosts have a value, write ``"{{ name | default(none) }}"``.
        - 'Roles - ``kube_nat_allowed_external_ips: []`` now allows no external IP,
          as in the module, and so does a list whose variables with a suffix are all
          ``[]``. ``calico_nat_host_ips_addresses: []`` and ``kube_nat_node_addresses:
          []`` now mean no addresses. For the old result, remove the variable or set
          it to null.'
      bugfixes:
        - 'Change windows (plan) - a preview with ``nodenet_access: none`` no longer
          warns that it uses the connection of the inventory.'
        - Change windows (preview) - a changed label of pods also gets a warning if
          a policy tests only whether it exists, or a part of its value.
        - Change windows (preview) - where kubectl, Helm 3 and server-side apply differ,
          the worst result is shown, and each loss names its tool. The names of managers
          and a stale annotation of kubectl no longer hide a loss.
        - Change windows (preview) - without a record of the last apply, a kept TCP
          port is also named if the manifest has its number with UDP.
        - Change windows - A guard expires after its timeout, also if the node's clock
          is set meanwhile.
        - Change windows - A rollback no longer deletes or revives the jumps of other
          programs to ``KUBE-MARK-MASQ`` or to Calico's shared chains. It also leaves
          Felix's rules in ``cali-set-endpoint-mark``, and the chains of a kubelet
          that has started since.
        - Change windows - On a full or read-only disk, ``apply`` and ``rollback``
          report the rules that the node has, and the node still heals after a flush.
          ``rollback`` no longer undoes the run before one whose rollback was not
          recorded.
        - Change windows - The report of a plan shows the batches that ``apply`` uses,
          also if hosts have different values.
        - Change windows - The summary no longer invents losses of Services when a
          pool is renumbered, or when a range is no longer blocked, and does not list
          ``enabled`` of ``floating_ip`` unless somebody has set it.
        - Change windows - The summary no longer misses the loss of one family if
          both lose masquerading, a new pool that covers the network of the nodes,
          an endpoint that pods reach without masquerading, and a floating IP whose
          pod is on another node. With ``nodenet_current_endpoints``, it also shows
          the losses of moved endpoints.
        - Change windows - ``apply`` checks the probes, the guard and the demands
          of ``nodenet_strict`` for all hosts before it changes the first one.
        - Change windows - ``apply`` evaluates the variables of all hosts before it
          changes the first one.
        - Change windows - a preview no longer refuses the deletion of a pool in which
          no Pod has an address.
        - Change windows - an interface filter for masquerading is a loss only if
          a route to other hosts has an interface that it does not match. If the routes
          were not read, its effect is ``unknown``.
        - Change windows - in a preview, a new FelixConfiguration is the youngest
          one, and gets ``nftablesMode=Auto``.
        - Diagnosis (explain) - a missing route no longer gets the advice to allow
          a port. If a pod lacks the target port, the fix also names the selector
          of the Service.
        - Diagnosis (explain) - a name is looked up 20 times, and a DNS server gets
          20 queries. If only some fail, the answer is "Not always".
        - Diagnosis (explain) - a permanent neighbour entry of a pod is compared with
          the MAC address of its next hop, or named as not checked. A wrong one got
          a Yes.
        - Diagnosis (explain) - a risk that nothing has confirmed, such as pods that
          are not masqueraded, is printed as ``Check`` and has no fix. A rule that
          real packets have passed is no cause.
        - Diagnosis (explain) - if a NetworkPolicy allows a connection that the rules
          of its engine drop, the answer says so. It says that no policy allows a
          connection only if the objects show that.
        - Diagnosis (explain) - if a node does not masquerade its pods, one more node
          is read to tell a fault from a routed network.
        - Diagnosis (explain) - if a request has left the last interface that was
          watched, the answer says that the request or its reply is lost.
        - Diagnosis (explain) - the prediction for a client outside the cluster begins
          at the node that has seen its packets, and an address that a node has is
          no longer called a host outside the cluster.
        - Diagnosis (explain) - to tell whether masquerading is missing, up to three
          other nodes are tried. A node without pods, or one that could not be read,
          ended the comparison.
        - Diagnosis - in nftables mode, an empty set ``nodeport-ips`` is no longer
          blamed on the option ``nodeport_addresses``.
        - Diagnosis - the counters ``UdpMemErrors``, ``XfrmInNoPols`` and ``Ip6InDiscards``
          have the right meaning and advice.
        - General - if the installed collection has no ``MANIFEST.json``, reports
          name its version as ``unknown``.
        - Modules (kube_nat_chains) - a default, or an address that was read from
          the rules, no longer overrules kube-proxy's ConfigMap in later runs. This
          includes the values that older releases have stored.
        - Modules (kube_nat_chains) - an option that no task sets no longer returns
          to its default after a switch of the mode, a rollback, a flush or a renumbering,
          or on a node without an address in the configured networks of one family.
          That could open node ports on all addresses.
        - Modules - Check mode compares all connections if one floating IP among many
          changes, and its memory no longer grows with the square of the pools on
          nftables.
        - Modules - ``floating_ip`` deletes the UDP flows to a floating IP that began
          before its rules existed. Their packets never reached the pod.
        - Modules - each ipset is created in a revision that ipset 7.10 can read,
          also by a rollback and by the node agent. With ipset 7.17, ``cali40this-host``
          had revision 6 of ``hash:ip``, and Felix before 3.30.6 and 3.31.3 then panicked
          at each start.
        - Modules - the Calico modules write no IPv6 chains and sets on a node whose
          Felix has IPv6 switched off in its environment, also after Felix has stopped,
          and with ``remember`` after a reboot.
        - Molecule (molecule_init) - the job that previews manifests failed with an
          inventory that reads the API. If ``nodenet_access=none`` and ``nodenet_cluster_file``
          are extra variables, the inventory plugin ``metal.nodenet.cluster`` now
          takes the nodes from that file. This also repairs jobs that an earlier version
          has written.
        - Molecule - the scenario for users works if the installed collection has
          only the directories ``meta``, ``plugins``, ``roles`` and ``playbooks``.
          It needed files in ``molecule/shared``.
        - Roles - Null is accepted for each list, and means that the variable is not
          set. A null variable in a list of several variables gets a warning.
        - Roles - the tags ``kube_nat`` and ``calico_nat`` selected no task, and ``--skip-tags``
          with one of them skipped the removal of both roles' rules.
      minor_changes:
        - Change windows (preview) - ``nodenet_proposed_base`` names the manifests
          before the change. Fields and objects that only this base has are removed,
          and equal objects are left out.
        - Change windows (preview) - ``nodenet_proposed_namespace`` is the namespace
          of manifests that name none. Without it, a Service of the same name in another
          namespace is named.
        - "Change windows - A line of the summary names the Service and what has changed,\
          \ such as ``port 80 \u2192 8000``, and then what follows for clients. A\
          \ page draws a flow only if it has few frontends and several receivers."
        - Change windows - A preview warns if a Service fails only during a rollout,
          if its pods do not declare its target port, or if a new Service gets no
          endpoints. A headless Service that loses its endpoints is a loss.
        - Change windows - If ``apply`` refuses a plan, it names the object, variable,
          floating IP, pool or blocked range that differs, with the planned and the
          current value.
        - 'Change windows - In a preview, pods follow the template of any workload:
          they get its labels, ports and replicas. A new workload gets placeholder
          pods, and a deleted one has none. ``Endpoints`` objects are mirrored.'
        - Change windows - ``nodenet_refuse``, ``node_refuse`` and the modules' ``refuse``
          accept ``losses``. It refuses exactly the changes that the summary shows
          in red. With it, ``plan`` and previews fail after they have written their
          reports. The generated CI job of the preview uses it. In a job that you
          already have, replace ``dropped`` and ``rejected``.
        - Change windows - ``plan.md`` stays below the 1 MiB that GitHub shows, and
          says what was cut.
        - Change windows - a preview gives each changed kind or field that can affect
          traffic, and whose effect it cannot compute, a line with a warning. ``nodenet_refuse=unknown``
          fails on these. Harmless objects are only counted.
        - Change windows - a preview shows as losses the removal of a pool with pods,
          the end of its tunnel without BGP, the inputs on which Felix crashes in
          nftables, and a service range with host bits.
        - Diagnosis (explain) - the destination can be a node port on ``127.0.0.1``,
          ``[::1]`` or ``localhost``, if the source is a node or a pod with ``hostNetwork``.
        - Diagnosis - nodes get the code of an audit as it is. Comments, types and
          blanks are no longer removed from it.
        - Diagnosis - the finding ``bgp-configuration-ignored`` names a service range
          with host bits.
        - Diagnosis - the last line of ``verify`` and the manual say "unverified paths"
          instead of "open ways". The keys of results are the same.
        - Molecule (molecule_init) - the job that previews manifests compares the
          head of a pull request with its merge base. With ``nodenet_proposed_command``,
          it renders both sides, for example with ``helm template`` or ``kustomize
          build``. It also gets ``nodenet_proposed_namespace``. On GitLab, it no longer
          runs on the default branch. A job of an earlier version keeps working without
          a base. To get the new one, move its file away, and run ``molecule_init``
          again.
        - Roles - ``losses`` in ``node_refuse`` follows that summary. A real run checks
          all hosts of the batch before it writes.
        - Roles - a task that is ``changed`` without a diff says why.
        - Roles - check mode, ``plan`` and ``apply`` check all modules of a node in
          one execution.
        - Roles - in check mode, ``node``, ``kube_nat`` and ``calico_nat`` end with
          the summary of a plan, once for each batch. Its counts are statistics for
          AWX. It replaces the comments about connections above the diffs, unless
          ``kube_nat_chains`` is the only module.
      release_summary: Missing input changes nothing, and a rollback changes only
        the collection's own rules. The summary of a plan is red only if connections
        break, and the roles print it in check mode.
      security_fixes:
        - Input - ``insecure-skip-tls-verify`` in a kubeconfig switches verification
          off only if it is the boolean ``true``. Any text did that, also ``"false"``
          and ``n``.
    fragments:
      - 0.5.0.yml
      - egress-peers.yml
      - empty-node-port-set.yml
      - felix-hand-back.yml
      - losses.yml
      - missing-input.yml
      - plan-pins.yml
      - policy-labels.yml
      - preview-base.yml
      - preview-jobs.yml
      - preview-open.yml
      - preview-pods.yml
      - repeated-connections.yml
      - role-review.yml
      - rollback.yml
      - shown-causes.yml
      - unknown-options.yml
      - upkeep.yml
    release_date: '2026-12-30'
  0.6.0:
    changes:
      breaking_changes:
        - All - Step 1. Run ``site.yml --check --diff`` or ``plan`` with the new version.
          A null, an empty text or a wrong value that now fails is named there, before
          anything is written.
        - All - Step 2. On nodes with nft 1.1.2 or later and rules in nftables, run
          the role or ``apply`` once before kube-proxy or Felix starts there. That
          repairs the sets of earlier releases, which ``nftables_readiness`` reports
          as ``nft_crash``. They crash an image in which ``nft --version`` prints
          1.0.6, such as those of kube-proxy from before July 2026. Images with nft
          1.0.6.1, and Calico 3.31.6 and 3.32.1, are not affected.
        - Change windows - ``losses`` in ``kube_nat_refuse`` or ``calico_nat_refuse``
          now means the same as in ``node_refuse``. It refuses the losses of all modules
          of the host, also in ``plan``, and each of these variables applies to each
          role. Use ``node_accept`` for an intended loss.
        - Change windows - ``rollback`` fails if it would also undo later changes
          of a role or a task without a guard. A job that must roll back in any case
          sets ``nodenet_rollback_run`` to the id of the run.
        - Change windows - a preview that refuses ``losses`` also fails if an effect
          is unknown only because its input lacks Pods, Calico's objects or the previous
          manifest. Complete the export, or accept the object with ``nodenet_accept``.
        - Change windows - earlier releases did not record changes without a guard.
          ``rollback`` finds only those that stored or removed a last-applied configuration,
          by the times of the files, and warns that others may be missing.
        - Change windows - the terminal no longer shows the table of chains and rules,
          and the sentences in ``changes`` have new wording. Scripts should read ``entries``
          or ``groups`` in ``plan.json``. ``plan.md`` still has the table.
        - General - a new plan pins ``node_persistence``, which modules store their
          configuration, and the directory in which they do. ``apply`` refuses other
          values. Give ``plan`` the same ``node_persistence``, ``*_remember`` and
          ``node_state_dir`` as ``apply``.
        - General - each playbook checks the type, choices and limits of its variables
          before it reads a cluster or a node. The invalid variables below now fail.
          Correct the value, or remove the variable.
        - General - invalid variable - ``false`` for ``nodenet_serial`` or ``nodenet_proposed_base``,
          a boolean for a number, or ``0`` for a path or a list of names.
        - General - invalid variable - a word other than true or false in ``nodenet_slice``
          or ``nodenet_follow_floating_ips``.
        - 'General - invalid variable - a wrong value that the run does not use, such
          as ``nodenet_pod_deadline: 0`` without pods, or ``nodenet_commit_confirm_timeout:
          1`` without a guard.'
        - General - invalid variable - an empty text for ``nodenet_dir``, ``nodenet_cluster_file``,
          ``nodenet_reports`` or ``follow_state_dir``.
        - General - invalid variable - an unknown effect, such as ``loss``. ``plan``
          and ``molecule_init`` refuse it in ``nodenet_refuse``. ``plan`` and ``apply``
          refuse it in each ``*_refuse`` of each host, also if that module is switched
          off.
        - General - invalid variable - null or a list inside ``nodenet_reports``,
          or several paths in ``nodenet_saves``.
        - 'Modules - a null or an empty text that replaces a value of the last run
          fails before any write, if it would remove or change a rule or lift a restriction.
          This applies to tasks, the roles, ``plan`` and ``apply``. These inputs now
          fail in that case: a null list beside ``node_cluster``, such as ``calico_nat_floating_ip_mappings``;
          a null list with a suffix; null for a limit or another option, such as ``kube_nat_allowed_external_ips``,
          ``kube_nat_nodeport_addresses``, ``node_name`` or ``exclusive``; an empty
          text for an option, such as ``interface_filter``; an empty item, as in ``cidrs:
          [""]``; null or an empty text in an item or an inline object, such as ``masquerade``,
          ``natOutgoing``, ``loadBalancerSourceRanges`` or ``endpoints``. Write ``[]``
          for no entries, or leave the variable or field out. A null that the last
          run had, too, keeps its meaning.'
        - Modules - a range with host bits, such as ``203.0.113.1/24``, is an error
          in ``cidrs`` and ``bgp_configuration`` of ``service_loop_block``. Write
          the network. The BGPConfiguration in ``cluster`` still behaves as in Felix,
          and the node agent still restores a stored configuration with such a range.
        - Modules - with nft 1.1.2 or later, a task that creates sets or maps in nftables
          needs a private network namespace. If it lacks ``CAP_SYS_ADMIN``, or ``user.max_net_namespaces``
          is 0, it fails before it writes, and check mode warns.
        - Roles - in the first run after the upgrade or after a reboot, a null list
          with a suffix stops the removal of any entry from its list. Set it to ``[]``.
          It no longer gets a warning otherwise. On a node without a last-applied
          configuration, a null or an empty text inside an inline entry stops the
          first run after the upgrade if that changes existing entries. Remove that
          field.
      bugfixes:
        - Change windows (preview) - a template that does not match its selector is
          rejected, a removed ``replicas`` becomes 1, and the end of a tunnel is a
          loss unless the objects show that BIRD or Felix provides routes. Helm 4
          no longer counts as server-side apply.
        - Change windows - ``rollback`` also undid, without a word, what a role or
          a task had changed after the run. It now stops, names these changes, and
          prints the command that undoes them all. Healing and ``follow`` do not count.
          ``commit_guard`` returns the changes in ``since_last_run``, and warns when
          it undoes them.
        - Change windows - a filter for masquerading has no effect on an endpoint
          whose route uses an interface that the filter keeps.
        - Change windows - a working floating IP that is changed to an address without
          a pod is a loss, if the node's routes or the cluster's Pods show that. Otherwise
          it gets a warning. The Molecule scenario fails on it if the export tells.
        - Change windows - each ``systemctl daemon-reload`` on a node restarted the
          timer of its guard, and so delayed the rollback. The deadline now stays.
        - Change windows - in a preview, a snapshot or the Pods of one namespace no
          longer make a pool count as empty.
        - Change windows - in nftables mode, a plan showed no effect and no loss if
          ``nodeport_addresses`` changed from one list of networks to another.
        - Change windows - more than 100 other changes no longer hide the loss of
          a floating IP. Its move passes only if the new node is shown to deliver
          it. A joint comparison that fails now also fails a plan that refuses losses.
        - Change windows - with ansible-core 2.22, a value of a vault that is part
          of a host name, such as the domain, no longer lists the node twice in the
          last table. Secrets stay masked in the output.
        - Diagnosis (explain) - a redirection to a port without a listener gets no
          Yes, and a host within a pool is no longer called a pod. The place and the
          cause of a lost packet agree on whether it is the request or the reply,
          and advice leaves out what was seen to work.
        - Diagnosis (verify) - with ``nodenet_connect``, a connection of a pod that
          a rule drops makes the node ``broken``, unless the rule belongs to a network
          policy. The DNS is asked 20 times instead of once.
        - General - ``plan`` no longer passes a loss if ``nodenet_refuse`` has a misspelled
          effect.
        - General - null counts as not set for ``nodenet_dir``, ``nodenet_archive``
          and the options of ``explain`` and ``verify``.
        - General - with ansible-core 2.18, a lookup in a variable now sees the variables
          of its own host. Before, a task that checks all hosts gave it those of the
          first.
        - Modules - check mode, the review of the roles and ``plan`` work on a node
          that does not have iptables, ipset or nft yet. They show the rules, and
          warn that a real run needs the package. So the first run with ``node_refuse``
          needs no separate run for the prerequisites. Rules that cannot be read without
          the command are an error that names them.
        - Modules - on a node with nft 1.1.2 or later, as on Debian 13, the sets and
          maps in nftables no longer crash nft 1.0.6 in older images of kube-proxy
          and Calico. That stopped a running kube-proxy, and it could not take a node
          back. The next run repairs the sets of earlier releases without a gap for
          packets, and reports that as a change.
        - Molecule - the scenario finds the collection if ``collections_path`` in
          ``ansible.cfg`` names its place. ``molecule_init`` copies that setting into
          ``molecule.yml``. Add it yourself to a scenario that you already have.
        - Roles (prerequisites) - if apt cannot install a package, the role updates
          the package lists and tries once more. Check mode leaves the lists as they
          are, and warns.
        - 'Roles - in check mode, a play with batches has one summary and one verdict,
          after its last batch. A host that has left by ``meta: end_host`` is not
          listed as failed.'
      minor_changes:
        - Change windows (preview) - a new or changed CustomResourceDefinition is
          harmless unless it belongs to a network component. Objects with the same
          warning share a line.
        - Change windows (preview) - an Ingress, a route of the Gateway API, a webhook
          or an APIService that loses its backend is a loss, and a monitor that loses
          its target gets a warning. The selectors and ports of network policies are
          evaluated. A target port that the pods no longer declare is unknown.
        - Change windows (preview) - if the export lacks an object of the base or
          disagrees with it, the base is applied first. With the API as the source,
          the worse of both results is shown.
        - Change windows - ``nodenet_accept`` and ``node_accept`` accept losses by
          name or pattern, and in a preview also unknown changes. All others are still
          refused. A refusal prints the option that accepts it, and the generated
          CI jobs read the trailer ``Accept-Loss``.
        - Change windows - ``plan.json`` has the key ``verdict``, which is ``loss``,
          ``no loss`` or ``unknown`` for all hosts.
        - Change windows - the summary has one entry for each edit, with its old and
          new value and with its effects below it. Drift has its own entry. ``plan.json``
          has the entries in ``entries``.
        - Diagnosis (explain) - with ``nodenet_connect``, a Yes needs 20 connections
          that work, and the answer says how many did. A rule or sysctl is printed
          as a command only if the connection passes when it is traced again with
          it. The answer also has the warnings of an audit about the node where the
          connection fails.
        - General - ``make demo`` reviews a change of two nodes with all four main
          modules, refuses a loss, applies the rest and rolls it back. The playbook
          ``demo`` is unchanged, and the tutorial ends with an outage.
        - General - a null for a gate or a protection, such as ``nodenet_refuse``,
          ``nodenet_strict`` or ``nodenet_fail_on``, gets a warning. So does an empty
          text that counts as not set, such as ``-e nodenet_plan=``. Write ``[]``
          or ``false`` to switch one off.
        - General - all modules run from one archive of the code, which a node keeps
          with its bytecode in ``/run/nodenet-code``. Ansible no longer packs each
          module in each run. Audits still leave nothing on a node.
        - General - from ansible-core 2.23 on, which deprecates it, no action returns
          ``skipped``. Such a task is then printed as ``ok``. The result of a module
          that a variable has switched off has ``skip_reason`` in all versions.
        - General - the manual has 23 pages instead of 45, and the pages for developers
          are beside ``CONTRIBUTING.md``. On the site, links to the former pages lead
          to the same sections.
        - Modules - ``option_changes`` also knows the options of a last run without
          ``remember``.
        - Roles - in check mode, they save the summary in ``nodenet_dir`` if that
          is set, as ``review.html``, ``review.md`` and ``review.json``.
        - Roles - the new entry point ``review`` judges the changes of all hosts in
          a first play. A later play with ``serial`` or the strategy ``free`` then
          accepts a floating IP that moves between its batches. Without it, a run
          that refuses losses warns.
        - Roles - the role ``node`` and ``apply`` check prerequisites, all modules
          and persistence in one execution on each node. If nothing differs, the node
          is done.
        - Roles - the role ``node``, ``plan`` and ``apply`` warn if ``calico_nat_*``
          variables have entries while ``node_calico_nat`` is not set.
      release_summary: A lost value or a newer tool never takes rules away, and a
        run without changes costs little more than a ping. One verdict decides about
        the losses of all hosts, which you can accept by name. The summary has one
        entry for each edit.
    fragments:
      - 0.6.0-steps.yml
      - 0.6.0.yml
      - answers.yml
      - demo.yml
      - fresh-node.yml
      - guard-deadline.yml
      - lookups.yml
      - lost-values.yml
      - manual.yml
      - nodeport-move.yml
      - older-nft.yml
      - one-archive.yml
      - preview.yml
      - resolved-variables.yml
      - role-looks-once.yml
      - rollback-later-changes.yml
      - summary-of-edits.yml
      - verdict.yml
    modules:
      - description: Run another module of the collection on a node
        name: run_code
        namespace: ''
    release_date: '2026-12-31'
  0.7.0:
    changes:
      breaking_changes:
        - Change windows - the ``*_refuse`` variables act alike in the roles, ``plan``,
          ``apply`` and ``remove``. ``plan`` now fails on each effect that ``apply``
          would refuse, the roles obey all effects in ``nodenet_refuse``, and ``remove``
          obeys ``nodenet_refuse``. To remove all rules although losses are refused,
          add ``-e 'nodenet_accept=*'``.
        - 'Modules - To remove ``default/kubernetes`` or the last Service of ``kube-system``
          from a node, run once with ``allow_empty: true``, ``kube_nat_allow_empty:
          true`` or ``nodenet_allow_empty: true``. This includes a takeover from kube-proxy
          with only some Services, and a new ``nodenet_select`` that leaves them out.
          If your inventory always sets one of these variables, remove it to get the
          check.'
        - Roles - ``nodenet_plan`` as an extra variable or a variable of the play
          was ignored, and now pins the role.
      bugfixes:
        - Change windows (preview) - a Service that has endpoints in the export, but
          none by the manifests of the base, can be lost. An example is a workload
          with ``replicas`` 0 that was scaled up by hand.
        - Change windows (preview) - a Service that the export has and the base lacks
          never counts as deleted. One more pod than ``replicas`` could let an outage
          of such a Service pass. An old export can cause a false alarm instead, which
          says how to renew it.
        - Change windows (preview) - a host name and path that lose their working
          backend are a loss, whichever Ingress or route serves them. This includes
          a deleted Ingress, a faulty move to the Gateway API, the weight 0, a missing
          ReferenceGrant and a missing listener. To remove a host name on purpose,
          accept the name of its Service.
        - Change windows (preview) - a line below ``REFUSED`` names only the files
          that change its Service, pool, range or floating IP.
        - 'Change windows (preview) - a webhook with ``failurePolicy: Ignore`` that
          loses its backend gets a warning, and is no loss.'
        - Change windows (preview) - an IP pool inside another one is not reported
          for Calico 3.32.3, 3.33.0 and later versions, which do not crash on it.
        - Change windows (preview) - deleting a whole directory of manifests deletes
          its objects, and is no error. If the CI job renders the manifests with a
          command, write the job again with ``molecule_init``.
        - Change windows (preview) - the effect is unknown if other policies select
          the pods behind a Service, as after a workload is renamed, or if a Service
          loses the label of its ServiceMonitor.
        - Change windows - ``plan`` and ``apply`` refuse a null in ``nodenet_cluster_objects``
          that removes a rule or lifts a limit, as they do for ``kube_nat_services``.
        - Change windows - ``rollback`` changes nothing after an ``apply`` that has
          failed before it armed a guard, or after a refused real run of the role
          ``node``. It used to undo the good run before it. It now prints the command
          for that.
        - Change windows - a host that fails before the role is named in the summary,
          and the verdict is unknown.
        - Change windows - a node port that closes only on link-local IPv6 addresses
          is no longer a loss.
        - Change windows - a plan that changes all rules, such as a switch of the
          mode, now names each of several Services that have the same port and the
          same endpoints. It showed only their addresses, and their names did not
          accept their loss.
        - Change windows - a switch of the mode and ``nodeport_addresses`` no longer
          list node ports that keep failing, and another action for blocked ranges
          is one entry. The effects of a new address stand below its Service.
        - Change windows - the first rules of a node are no loss, also with the traffic
          policy ``Local``.
        - Change windows - the generated CI job ``plan`` refuses only the losses that
          a push adds, so a merged ``Accept-Loss`` no longer fails the following pushes.
          The jobs also read that line if a squash has indented it. To get the new
          jobs, move your CI file away, and run ``molecule_init`` again.
        - Change windows - the summary shows each changed field of a Service with
          its old and its new value, such as the affinity timeout, node ports, families
          and the address of a load balancer. A renamed Service has one entry. Moving
          endpoints no longer hide these edits.
        - Diagnosis (explain) - A Yes for a client outside the cluster needs all numbered
          connections of the printed command, and the answer says how many have arrived.
          The command takes at least four seconds. With another program on the client,
          the answer is marked as a prediction.
        - Diagnosis - If real full-sized packets are lost on a known node, ``large-packets-lost``
          belongs to that node. ``explain`` named the node of the endpoint, and ``verify``
          that of the sender.
        - Diagnosis - On a node where ``nodenet-follow`` has replaced kube-proxy,
          ``verify``, ``collect`` and ``explain`` report a follower that is stopped,
          has outdated objects or cannot update the rules as ``agent-gone``, with
          its cause. Stale rules on such a node no longer blame kube-proxy. The nodes
          in an archive of ``collect`` have format 6.
        - Diagnosis - Real connections no longer lock a node out of an OpenSSH server.
          If a Service or its endpoints have the port 22 or 3306, ``explain`` connects
          three times, and ``verify`` never. If only the first connections or queries
          work, the answer says that a rate limit may have reacted to the test.
        - Diagnosis - ``explain`` spreads its connections and lookups over at least
          four seconds, and prints the time of the connections. ``verify`` spreads
          its DNS queries over 1.5 seconds. Sent at once, they missed outages that
          come in bursts.
        - Follow - A changed endpoint needs far less CPU time, and is in force sooner,
          on a node with many UDP flows, such as those of DNS. Each update had parsed
          all of them twice. In nftables mode, the table is no longer read again after
          another program has changed other tables.
        - Follow - The playbook ``follow`` installs the token of the service account's
          newest Secret, and creates a Secret only if the account has none. So you
          can install a new token before you revoke the old one. The playbook now
          lists the token Secrets in ``kube-system``. If you have replaced a token
          by deleting its Secret and running the playbook, replace it again. A cluster
          that signs tokens with an RSA key gives the same token to a Secret with
          the same name.
        - Follow - ``apply`` and a rollback no longer take a followed node back to
          older endpoints. ``nodenet-follow`` keeps writing while a guard is armed,
          also from the first write of a handover.
        - Follow - a ``nodenet-follow`` with outdated objects no longer overwrites
          the newer rules of a run or of kube-proxy.
        - Follow - a restarted ``nodenet-follow`` answers health checks at once, also
          under a guard. In nftables mode, it listens only on the addresses of node
          ports.
        - Input - Controllers with different versions of Python compute the same checksum
          for the same objects, so they no longer report changes in turn. With Python
          3.13 or later, or on macOS, the first run with ``remember`` after the upgrade
          reports one change of the last-applied configuration. No rule changes, and
          saved plans stay valid.
        - Modules - A limit that becomes null, such as ``allowed_external_ips`` or
          ``loadBalancerSourceRanges``, fails the run even if it stops nothing today.
          To lift the limit, remove the variable or field.
        - Modules - An empty text is a value where Kubernetes stores one, such as
          the name of a port or the value of a label. Objects of the API server in
          ``kube_nat_services`` or ``kube_nat_endpoint_slices`` no longer stop a run.
        - Modules - Stale flows are found faster on a node with many connections.
        - Modules - The time to judge nulls in inline objects grows linearly with
          the number of objects.
        - 'Modules - ``diff: false`` on a task, block, role or play hides the diff
          in a run with ``--diff``. The result of such a task has no ``diff``. A run
          without ``--diff`` returns it as before.'
        - Modules - ``kube_nat_chains`` fails before it writes if ``default/kubernetes``,
          or all Services of ``kube-system``, have vanished from its input. An export
          without ``-A`` removed the cluster's DNS without a warning. The check holds
          for every source, in the roles, in ``plan`` and ``apply``, and in check
          mode.
        - Roles - a review that fails removes the files of the last one.
        - Roles - a task no longer reports an old result of the role's first task,
          as it did with ``--step``. With ``-vvv``, it shows the arguments of its
          module again.
        - Roles - after a refusal, no host writes, also with the strategy ``free``
          or in a later play.
        - Roles - the variables and the export of a host are evaluated once, so the
          role and ``apply`` write the options that were judged. A lookup ran up to
          twelve times for each host.
      minor_changes:
        - Change windows - An edit that lifts a restriction has a warning in the summary.
          Examples are wider source ranges of a Service, more ``allowed_external_ips``
          or ``nodeport_addresses``, and the removal of a blocked range that stopped
          forwarded traffic. A change in ``traffic`` names the restriction in ``lifts``.
        - Change windows - The summary warns if a fixed address for masquerading is
          also used towards the node's other networks, whose hosts may have no route
          to it. The warning names these networks and the Services with endpoints
          there. A change in ``traffic`` has them in ``other_networks``.
        - Change windows - a node that gets its first rules, and a Node that has left
          the cluster, each have one entry in the summary. The last lines count the
          entries, and the hosts that ``--limit`` has left out.
        - Change windows - a refusal is printed once, below the summary. The failed
          task of each host only refers to it.
        - Change windows - beside a running kube-proxy whose rules are equal, the
          summary says so, and no longer advises to stop it.
        - Change windows - the headline of the page says whether there are losses.
        - Change windows - the option that a refusal prints accepts only the lost
          connections of that refusal. ``plan.json`` has these names in ``verdict.accept``,
          and has the format 7. Bare names and patterns keep their meaning.
        - Diagnosis (explain) - ``Lost``, ``Cause`` and ``Fix`` stand above the path
          of the packet.
        - Follow - after a reboot, and while ``nodenet-follow`` is stopped, the node
          restores its rules from the objects that ``nodenet-follow`` has saved last.
        - Follow - on a followed node, the modules, the roles and ``apply`` use the
          objects of ``nodenet-follow``, and change only options. Their results have
          ``followed``. A plan for such a node stays valid while pods move. Rollback
          snapshots have the format 6, and last-applied configurations the format
          7.
        - General - The plugins no longer import from ``ansible._internal``, so a
          change of that package cannot stop them from loading.
        - Modules - The attribute ``async`` of each module says whether it supports
          that keyword. Of the public modules, only ``connection_probe``, ``ipvs_cleanup``
          and ``packet_trace`` do.
        - 'Roles - ``nodenet_allow_empty: true`` also sets the option ``allow_empty``
          of ``kube_nat_chains``, in roles and playbooks.'
        - Roles - a warning names the protections of ``apply`` that are set, and that
          a role lacks. ``nodenet_fail_on`` with ``changes`` gets one in the roles,
          ``apply`` and ``remove``.
        - Roles - in check mode, ``review.json`` is a plan. ``-e nodenet_plan=`` pins
          a real run of the role, or ``apply``, to it. ``nodenet_plan`` in the inventory
          still pins only ``apply``.
      release_summary: A pinned run writes what was reviewed, whichever way it is
        started.
    fragments:
      - 0.7.0.yml
      - async-attribute.yml
      - audit-follower.yml
      - connection-series.yml
      - diff-false.yml
      - follow-cost.yml
      - follow-token.yml
      - no-origin.yml
      - null-rule.yml
      - one-source-of-endpoints.yml
      - plan-job-refuses-new-losses.yml
      - plan-warnings.yml
      - preview-keeps-live-services.yml
      - references-by-request.yml
      - reviewed-writes.yml
      - rollback-after-failed-apply.yml
      - same-checksum.yml
      - same-pods.yml
      - summary-nodes.yml
      - true-summary-lines.yml
      - vanished-services.yml
    release_date: '2027-01-01'
  0.8.0:
    changes:
      breaking_changes:
        - All - if you upgrade from before 0.6.0, the guides of 0.5.0 and 0.6.0 have
          steps that must precede the next start of Felix or kube-proxy.
        - Change windows - a rollback does not kill a program of a release before
          0.3.0 that holds the node's lock. End it yourself. A rollback snapshot before
          format 3 leaves the tables ``calico`` as they are. One before format 4 has
          no record of single entries, so after its rollback only the rules and the
          last-applied configuration count.
        - Diagnosis - an archive of ``collect`` from before 0.7.0 does not tell whether
          a node has a follower.
        - Follow - a follower before 0.7.0 shares no objects with a plan, which then
          warns and uses the controller's objects. Run ``metal.nodenet.follow`` first.
      bugfixes:
        - Change windows - ``rollback`` no longer reports a refused run of the role
          after a later one has succeeded.
        - Change windows - a new pool together with a filter for the only uplink is
          no loss, and neither is blocking the range of a pool for load balancers.
          A blocked range without cluster IPs gets a warning about other hosts in
          it.
        - Change windows - a plan finds its snapshot after its directory has moved,
          and may have a byte order mark.
        - Change windows - a plan that shows the move of a floating IP no longer permits
          its loss. A run that leaves one on no node says so.
        - Change windows - a preview compares each Gateway alone, and leaves out the
          routes of a service mesh.
        - Change windows - an effect stands below the edit that causes it, also beside
          drift and other edits.
        - Follow - an error of a Calico module no longer affects Services. Health
          checks count the endpoints of each family.
        - Follow - an export no longer replaces the objects of a follower that is
          stopped or outdated. Objects that ``apply`` has read from the API still
          do.
        - Follow - an upgrade restarts the follower once, a refused token fails the
          role, and an audit reports a follower that keeps crashing while it loads.
        - Follow - the follower lists again after a restore of etcd, repairs the rules
          as soon as it is up to date, and changes its watches with the options.
        - Input - a malformed annotation ``floatingIPs`` affects only its pod, and
          a port of an EndpointSlice that is out of range only its Service. Warnings
          no longer depend on the number of files.
        - Modules - ``calico_masq`` deletes unanswered UDP flows that began without
          masquerading.
        - Modules - ``nftablesMarkMask`` counts with ``Auto`` from Calico 3.32.4 on.
        - Molecule - finds the repository's filter plugins, tests hosts of another
          subnet, and keeps the check of a load balancer whose clients are in a blocked
          range.
        - Molecule - the CI jobs pass on the variables that select the image, and
          run in a merge queue. GitHub no longer cancels a waiting job ``plan``. To
          get this, move the old CI files away, and run ``molecule_init`` again.
        - Roles - ``nodenet_plan`` pins the role unless only the inventory sets it,
          and a run does not replace its own plan.
        - Roles - one ``ansible-playbook`` saves one review for all its plays and
          roles, and prints one pin. A refusal names what the run has already written.
        - Roles - variables of the user that begin with ``node_`` keep their types.
      minor_changes:
        - Change windows - ``node_expect`` lists connections that must work, or must
          not. The role, ``plan`` and ``apply`` refuse a run that breaks one, and
          Molecule sends them as real packets. ``plan.json`` has format 8.
        - Change windows - a node whose rules are removed is one item with one exact
          name. An option with another value on each host is one item, too. Drift
          shows the rules that were made by hand.
        - Change windows - a refusal refers to the red items, and prints the acceptance
          together with the pin.
        - Change windows - a review compares the traffic of all modules once. If several
          change, the result ``traffic`` of each has its part of the joint effect.
        - Change windows - the last lines of a summary name drift and unknown effects,
          instead of counting them as items.
        - Change windows - the review of a role also writes a JUnit file.
        - Follow - ``apply`` beside a running kube-proxy stores options that lead
          to its rules, also while pods move, and the follower begins when kube-proxy
          ends. Stop kube-proxy last.
        - General - the manual begins with a guide of five pages, with recipes. Special
          cases are in its reference.
        - Input - kube-proxy's configuration is also read from a ``KubeProxyConfiguration``,
          and from any key of its ConfigMap. Pools of an Installation and floating
          IPs of a workload that give no rules get a warning.
        - Modules - a warning names a saved firewall that has a copy of the rules.
        - Modules - check mode describes the changes of IPv6 endpoints with less CPU
          time. The texts are the same.
        - Molecule - ``molecule_init`` takes the inventory from ``ansible.cfg``. ``nodenet_inventories``
          writes one scenario for each.
        - Molecule - the settings ``playbook``, ``tags`` and ``skip_tags`` let converge
          run your own playbook.
        - Roles - runs warn if pods are in no pool, a floating IP leads to a pod of
          another node, ``nodeport_addresses`` match no address, or pods need ``detect_local``
          for a load balancer. Molecule fails for the first three.
      release_summary: Operators say which connections must work, and each review
        and Molecule check them. One command has one review, and a followed node keeps
        its newest endpoints. Reviews need less CPU time.
    fragments:
      - 0.8.0.yml
      - causes.yml
      - count.yml
      - expectations.yml
      - follower-faults.yml
      - guide.yml
      - pins.yml
      - surroundings.yml
    release_date: '2027-01-01'
  0.9.0:
    changes:
      breaking_changes:
        - Change windows - Expectations are checked more strictly, so run a review
          and read its ``UNMET`` lines. For a Service with the traffic policy ``Local``,
          set ``frontend`` to ``load_balancer`` unless each node has an endpoint.
        - Roles - If you have followed the recipe "Add a pool", replace the two networks
          in ``kube_nat_detect_local`` by one that covers both.
        - Roles - Modules with inline data, such as ``calico_nat_masq_pools`` or ``kube_nat_services``,
          now take version, dataplane, node name and configuration from the export.
          That can change rules, so review the first run. It names the source of each
          new value, such as ``(from FelixConfiguration default)``. To keep an old
          value, set its variable.
        - Roles - The roles and ``apply`` refuse a Service or floating IP that takes
          over the port on which Ansible reaches a node, until ``nodenet_accept``
          names it.
        - Roles - With ``kube_nat_services`` and no ``kube_nat_endpoint_slices``,
          Services get the endpoints of the export. Set ``kube_nat_endpoint_slices``
          to ``[]`` for none.
      bugfixes:
        - Change windows - A forbidden connection counts as blocked only if its request
          is dropped or rejected at each address and uplink, or if its Service is
          not exposed.
        - Change windows - A port or frontend that vanishes breaks its expectation,
          and so does the policy ``Local`` without a pod on a host of ``via``.
        - Change windows - A review warns if its objects are older than those of a
          node's last run, and a pinned run is refused unless its plan has shown that.
        - Change windows - An expectation is met only if its connections also pass
          the tunnel and the receiving node.
        - Change windows - If one edit undoes an effect and a later one causes it
          again, the summary always lists it under the later edit.
        - Change windows - Pods that are gone or not ready, and disabled pools, no
          longer stop a first write or a repair after a flush.
        - Change windows - To remove the node ports of an address that has left the
          node is no longer a loss.
        - Change windows - To take over an address and port on which a process of
          the node listens is a loss.
        - 'Change windows - ``mode: node_cidr`` is shown as it was typed, and is no
          loss for packets that cannot occur.'
        - Follow - a restore of etcd is also noticed if the API servers are restarted
          one after the other.
        - Follow - after the rollback of a handover from kube-proxy, ``nodenet-follow``
          goes on with the old options, and a rollback that leaves it without options
          warns.
        - Follow - an upgrade or a restart during an outage of the API no longer fails
          the health checks.
        - Input - A file for kubeadm gives its ``podSubnet`` as the cluster CIDR.
        - Modules - A comment in a rule that is not UTF-8 no longer stops a run.
        - Modules - A warning names the networks in ``detect_local`` that have no
          effect, because only the first of a family counts.
        - Modules - The warning about saved nftables rules says that the host may
          start without its firewall.
        - Molecule - A node that masquerades with the address of another node no longer
          gets the replies.
        - Molecule - Tasks with the tag ``molecule-notest`` or ``notest``, and plays
          for a group that the inventory lacks, are skipped.
        - Molecule - The scenario fails if ``node_state`` is ``absent`` on a node
          that has ready endpoints.
        - Molecule - With your own playbook, hosts also get their own container if
          their plays, groups or other variables differ.
        - Molecule - Your playbook can no longer use an open shared SSH session, and
          its tasks on localhost cannot connect to any socket.
        - Molecule - ``package`` and ``apt`` succeed for installed packages, for which
          the first run builds a new image.
        - Roles - A check that is cut short names the hosts that it has not reached,
          and is never "no loss".
        - Roles - A later play no longer drops the broken expectation or the gate
          of an earlier one, or doubles the numbers for AWX.
        - Roles - Healing gives node ports to a virtual IP that arrives, and restores
          emptied chains and maps of Services.
        - Roles - In a check before the first write, the results of Calico's modules
          no longer repeat the new Services.
        - Roles - With inline data and an export of an older Calico, two modules no
          longer rewrite each other's jump in each run.
        - Roles - ``--check`` makes the review again if a later play has it in ``nodenet_plan``.
        - Roles - ``prerequisites`` warns about a sysctl file that switches forwarding
          off through ``conf.default``.
      minor_changes:
        - Change windows - A loss names what decides it, and a blocked range the floating
          IPs and endpoints that it contains.
        - Change windows - A warning that differs only in each host's own value stands
          once in the summary.
        - Change windows - An expectation that is not met names its client and the
          pool, blocked range or setting that decides, and reports unknown names in
          ``via``.
        - Change windows - Beside a pin, the accepted names are printed without codes.
        - Change windows - Each loss says how many tracked connections use it, and
          from which pods. Losses in use come first.
        - Change windows - If an unreachable node stops a pinned run, the message
          has the ``--limit`` for the others.
        - Change windows - Reviews and the gate are faster with many Services, because
          they trace only one of those that no rule tells apart.
        - Change windows - The page marks warnings, and shows a floating IP without
          a pod in red.
        - Change windows - ``node_expect`` accepts a network in ``from`` and ``to``,
          ``NODE:PORT``, ``nodes:PORT`` and headless Services.
        - Modules - A task can have ``cluster`` together with inline data, which replaces
          only its own objects.
        - Modules - The review warns if the rules of Services bypass your own DROP
          or REJECT for certain clients, now or after a restore.
        - Roles - A review reads each node once, however long the others take.
        - Roles - ``review.md`` fits into a comment on GitHub. It and the page have
          the command with the pin.
      release_summary: The role keeps an ordinary host working, and a review is built
        for a fleet.
    fragments:
      - 0.9.0.yml
      - expectation-paths.yml
      - fleet-review.yml
      - follower-after-runs.yml
      - healing-follows-host.yml
      - inline-data.yml
      - lockout.yml
      - loss-use.yml
      - molecule-own-playbook.yml
      - older-objects.yml
      - similar-services.yml
    release_date: '2027-01-02'
