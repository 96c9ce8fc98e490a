---
ancestor: null
releases:
  0.1.0:
    changes:
      breaking_changes:
        - 'All - Step 1. Follow this guide only if you have an early build, which
          writes ``"plan_format": 1`` into ``plan.json`` and ``"version":1`` into
          a node''s files in ``/var/lib/nodenet/applied``.'
        - All - Step 2. Follow the entries marked "first build" only if those files
          have the key ``witnesses``, or the installed collection has no module ``packet_trace``.
        - Change windows (first build) - Confirm or roll back a guarded run before
          you switch to nftables mode, which the old guard cannot roll back.
        - Diagnosis (nftables_readiness) - Run it again before you switch modes, because
          it now finds sets that crash kube-proxy's nft.
        - Diagnosis (verify) - A ``broken`` node fails the playbook, unless you set
          ``nodenet_fail_on`` to ``[differs, failed]``.
        - Diagnosis (verify) - A node can now differ in IPVS mode, or if leftover
          rules of another mode or backend lead to other endpoints.
        - Diagnosis (verify) - Give its Kubernetes user the verb ``watch`` in addition
          to ``list``.
        - Diagnosis (verify) - With ``nodenet_saves``, a cluster without Services
          or EndpointSlices fails only if you add ``not compared`` to ``nodenet_fail_on``.
        - Follow - Check your metric queries, because the metrics have the label ``ip_family``
          for kube-proxy 1.33 and later.
        - Follow - Delete ``follow.kubeconfig``, where the documented commands left
          the administrator's key readable by all users, and install a read-only token
          with the playbook ``follow``.
        - Follow - If you manage the nodes' rights yourself, apply ``rbac.yml`` again,
          because nftables mode reads ServiceCIDRs.
        - Input - If ``KUBECONFIG`` lists several files, check which cluster you read,
          because the first current context now wins.
        - Input - Remove old exports from a cluster directory, because ``.txt`` and
          UTF-16 files are now read too.
        - Modules (floating_ip, first build) - Set ``enabled`` or ``calico_nat_floating_ip_enabled``
          to keep the floating IPs of Pods, because the default now follows Felix's
          setting ``floatingIPs``.
        - Modules (kube_nat_chains) - Add options that you passed only once to the
          inventory, because a node no longer keeps the value of a removed option.
        - Modules (kube_nat_chains) - Run the unchanged task once before you remove
          an option, so that the node records which options the task sets.
        - Roles (node) - Remove unwanted variables of the inner roles, such as ``kube_nat_cluster``,
          which were ignored and now override the ``node_`` variables.
        - Roles (persistence, first build) - Run the role now if the second build
          has installed its agent on a node of the first, because that agent restores
          nothing after a reboot.
      major_changes:
        - Change windows - A timer on each node, the guard, rolls a change back unless
          it is confirmed.
        - Change windows - The playbooks ``plan``, ``apply``, ``rollback`` and ``remove``
          show what a change does to connections, write it in batches, and undo it.
        - Diagnosis (collect) - The playbook saves the cluster and its nodes in one
          archive, which ``verify`` and ``explain`` can read.
        - Diagnosis (explain) - The playbook says why a pod, a node or an address
          cannot reach a Service.
        - Diagnosis (nftables_readiness) - The playbook lists what changes when kube-proxy
          switches to nftables mode.
        - Diagnosis (verify) - The playbook audits the rules, routes and sysctls of
          nodes in iptables, nftables or IPVS mode.
        - Follow - The service ``nodenet-follow`` keeps the rules up to date in place
          of kube-proxy.
        - Modules - ``calico_masq``, ``floating_ip`` and ``service_loop_block`` write
          Felix's rules for outgoing NAT, floating IPs and unused service addresses.
        - Modules - ``kube_nat_chains`` writes kube-proxy's rules in iptables or nftables
          mode, and switches modes without failed connections.
      minor_changes:
        - Change windows - ``nodenet_refuse`` forbids effects on connections, and
          ``nodenet_current_endpoints`` keeps a plan valid while pods move.
        - General - The playbooks work with kubespray's inventory.
        - Modules - The versions and options of kube-proxy and Felix are detected.
        - Roles (persistence) - The role restores the rules after a reboot or a flush.
      release_summary: The first release audits, explains and writes the rules of
        kube-proxy and Calico's Felix on bare-metal Kubernetes nodes. Two early builds
        had the same version number, and the porting guide is only for them.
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
        - All - Step 1. With an early build of 0.1.0, first follow the porting guide
          of 0.1.0.
        - All - Step 2. Confirm or roll back each run whose guard is still armed before
          you change its nodes.
        - Change windows (plan) - Copy a ``plan.json`` that you still need, because
          a new run first removes it.
        - Change windows (rollback) - If the newest run is already rolled back or
          a node is unreachable, set ``nodenet_rollback_run`` to a run, or to ``last_per_node``
          for the old behaviour.
        - Change windows (rollback) - Rolling back a run of 0.1.0 leaves the nftables
          tables ``calico`` as they are.
        - Diagnosis - Apply the ClusterRole in ``docs/security.md`` again to get the
          checks of pods and network policies.
        - General - Set ``nodenet_slice=true`` if you split a job with ``--limit``
          and a slice may have no host of ``nodenet_hosts``.
        - Input - If floating IPs are enabled, allow the verb ``list`` for ``pods``,
          which are now read from the API.
        - Modules - A node without Felix follows ``nftablesMode`` of the FelixConfiguration,
          unless you set ``dataplane=iptables``.
        - Modules - If a Calico module refuses to remove rules because your export
          lacks a kind of object, add that kind or set ``allow_empty``.
        - Modules - In nftables mode, run ``apply`` once so that a reboot also restores
          the rules for node ports on localhost and unused cluster IPs.
        - Roles - If a node has lost an IPv6 route from router advertisements, set
          ``accept_ra=2`` on that interface, wait for the route, and run ``prepare``.
        - Roles - In nftables mode, remove ``net.ipv4.conf.all.route_localnet`` from
          ``/etc/sysctl.d/90-nodenet.conf``, and set it to 0.
      bugfixes:
        - Change windows (apply) - A node that another run's guard will roll back
          now fails instead of counting as unchanged.
        - Change windows (plan) - A plan for more than 200 destinations no longer
          wrongly says ``No change for traffic``.
        - Change windows (rollback) - Rolling back a half-finished run no longer undoes
          an earlier run on the nodes that it did not reach.
        - Diagnosis (explain) - The answer is no longer Yes if the real connection
          failed or a step could not be evaluated.
        - Diagnosis (verify) - A DNS outage, a blocked endpoint or an address conflict
          makes a node ``broken``.
        - Follow - ``nodenet-follow`` releases its health check ports when kube-proxy
          starts.
        - General - A playbook fails if it selects no hosts, and no longer changes
          all hosts if ``nodenet_hosts`` is set in the inventory.
        - General - ``apply`` stops after a failed batch even with the strategy ``free``.
        - Input - After Calico's migration to ``projectcalico.org/v3``, its outdated
          objects are no longer read.
        - Modules - An export without Pods, Nodes or Calico's objects no longer removes
          the rules that come from them.
        - Modules - Native nft rules in iptables tables, such as Tailscale's, no longer
          stop writes, rollbacks or audits.
        - Roles - Switching on IPv6 forwarding keeps the routes from router advertisements.
      major_changes:
        - Diagnosis (verify) - ``nodenet_connect`` tests the pod network and DNS with
          real connections.
        - Diagnosis - ``nodenet_access=pod`` reads nodes through privileged pods instead
          of SSH.
        - Diagnosis - ``verify`` and ``explain`` check the routes, tunnels, MTUs,
          masquerading and network policies of the pod network.
        - Modules - The Calico modules support the nftables dataplane of Calico 3.29
          to 3.33.
        - Molecule - The playbook ``molecule_init`` writes a scenario that tests your
          variables with real packets in containers.
      minor_changes:
        - Change windows (plan) - With ``changes`` in ``nodenet_fail_on``, a plan
          fails if a node would change.
        - Diagnosis (explain) - ``destination`` can be a Service, a pod or an address.
        - General - Audits and plans write JUnit files.
        - General - The collection works with ansible-core 2.18, and finds a newer
          Python on nodes whose default is too old.
      release_summary: Audits cover the pod network, the Calico modules support nftables,
        and a Molecule scenario tests your own variables.
      security_fixes:
        - Roles - nftables mode no longer sets ``route_localnet``, which exposed the
          node's loopback addresses to other hosts.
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
        - Change windows (rollback) - If a process of an earlier release holds a node's
          lock, end it yourself, because a rollback does not kill it.
        - Diagnosis - Allow the verb ``list`` for ``bgppeers``, so that Calico's BGP
          peers are checked.
        - Follow - Run the role ``follow`` again, because its service now needs ``SYS_ADMIN``
          and network namespaces on nodes where nftables changes often.
        - General - Raise ``nodenet_node_timeout`` if a probe takes more than 240
          seconds.
        - Input - Raise the option ``timeout`` if your login to the API takes more
          than 60 seconds.
        - Input - Set the option ``proxy`` or ``no_proxy`` if you relied on ``ALL_PROXY``,
          or on ``NO_PROXY`` overriding a kubeconfig's ``proxy-url``.
      bugfixes:
        - Change windows (apply) - An invalid value for a switch such as ``nodenet_commit_confirm``
          fails instead of counting as false.
        - Change windows - A guard rolls back even if a module hangs or another program
          keeps changing nftables.
        - Diagnosis (explain) - The answer is Yes only if the state of the nodes confirms
          each step.
        - Diagnosis - A crashed check fails the audit, and a damaged file no longer
          hides the outages in other files.
        - General - A hanging node, command or API server no longer blocks a run for
          ever.
        - General - A playbook fails if tags or ``--start-at-task`` skip some or all
          of its tasks.
        - Input - Files encrypted with Ansible Vault are now read, so their objects
          no longer lose their rules.
        - Modules - A failed read from the kernel no longer counts as an empty list.
        - Modules - Removing one address family keeps the stored configuration of
          the other.
        - Modules - With ``expect_plan`` or ``refuse``, a retried write makes only
          the changes that were checked.
        - Roles - With ``node_persistence=false``, a configuration stored earlier
          no longer undoes the run.
      major_changes:
        - Change windows - With ``nodenet_strict``, ``apply`` requires a reviewed
          plan, a probe and a guard.
        - Diagnosis - ``nodenet_connect`` shows where real packets are lost, and ``nodenet_watch``
          does so for a client outside the cluster.
        - Diagnosis - ``verify`` and ``explain`` check BGP sessions, WireGuard peers
          and the gateways of pods.
      minor_changes:
        - Diagnosis - Audits read the plain output of ``ip`` and ``bridge``, as in
          sosreports.
        - General - A host that the inventory names by FQDN or address finds its Node.
        - General - The collection no longer needs ``ansible.posix``, and reads the
          API without ``kubernetes.core``.
        - Modules (kube_nat_chains) - The rules follow kube-proxy's feature gates,
          which are detected or set in ``feature_gates``.
        - Modules - With ``exclusive=false``, a Calico module changes only the entries
          that the task names.
        - Molecule - Hosts with different variables get separate containers, and a
          misspelled variable fails the scenario.
        - Molecule - With ``nodenet_ci``, ``molecule_init`` writes CI jobs for GitHub
          or GitLab.
        - Roles - Each role has the tag ``nodenet`` and a tag with its own name.
      release_summary: The diagnosis follows real packets, each command has a time
        limit, and one variable makes a change window strict.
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
        - Change windows (apply) - Move ``group_vars`` and ``host_vars`` beside the
          inventory, because ``apply`` stops if the working directory has safety settings
          that Ansible did not load.
        - Change windows (rollback) - Rolling back a run of an earlier release restores
          only the Calico entries that its rules or last-applied configuration show,
          so check entries set with ``exclusive=false``.
        - Input - A server without TLS no longer gets the kubeconfig's credentials,
          so use ``https://``, or set ``api_key`` and an ``http://`` URL in ``host``.
        - Input - To renew OIDC tokens, pass the path of a writable kubeconfig whose
          issuer uses ``https://``.
        - Input - With ``api_key`` or ``password``, a server without a scheme means
          ``https://``.
        - Modules (calico_masq) - With ``exclusions=pools_and_hosts`` on Calico 3.31
          and 3.32, packets to a Node without Calico's address annotations are masqueraded,
          unless you list the addresses in ``hosts``.
        - Molecule - Move your CI files away, run ``molecule_init`` again, and follow
          "Protect the plan" in ``docs/ci.md``.
        - Roles - Correct misspelled safety variables, such as ``nodenet_strictt``,
          which now stop a run, as does any misspelled variable with ``nodenet_strict``.
      bugfixes:
        - Change windows - A hanging node no longer makes the healthy nodes of its
          batch roll back.
        - Change windows - A plan shows the combined effect of all modules.
        - Change windows - A relative path in ``node_cluster`` is looked up in the
          working directory, so ``cluster.yml`` no longer selects the demo's cluster.
        - Change windows - A rollback no longer fails because another program inserts
          a rule.
        - Change windows - ``nodenet_serial`` in the inventory is no longer ignored.
        - Diagnosis (explain) - A Yes requires that replies return and that packets
          pass the receiver's ``rp_filter`` and firewall.
        - Diagnosis - A leftover interface of an earlier CNI no longer hides an outage.
        - Modules (kube_nat_chains) - A node's former address no longer keeps its
          node ports closed.
        - Modules - A write on a busy node no longer deletes another program's set
          elements.
        - Modules - ``exclusive=false`` no longer brings back entries that Felix has
          deleted.
      minor_changes:
        - Change windows (plan) - A plan begins with a summary for all nodes, which
          lists losses of working connections first.
        - Change windows (preview) - With ``nodenet_proposed`` and ``nodenet_proposed_deletions``,
          ``plan`` previews manifests before you apply them, even without access to
          the cluster.
        - Diagnosis (explain) - The destination can be a DNS name, and the routes
          and rules inside pods are checked.
        - Molecule - ``molecule_init`` can add a CI job that previews each pull request.
        - Roles - Variables with a suffix, such as ``calico_nat_floating_ip_mappings__web``,
          add entries to a list.
      release_summary: A preview shows what manifests would do to connections, and
        a plan begins with a summary. This release has security fixes.
      security_fixes:
        - Input - A kubeconfig's credentials are sent only over TLS, and redirects
          to ``http://`` are refused.
        - Input - Messages no longer quote input files, and hide values that look
          like keys or tokens.
        - Input - The certificate of an OIDC issuer is always verified.
        - Input - ``api_key`` and ``password`` are sent unencrypted only if ``host``
          begins with ``http://``.
        - Molecule - On GitHub, the job ``plan`` uses the runner group ``nodenet-cluster``
          instead of runners that pull requests can use.
        - Molecule - On GitLab, the job ``plan`` needs a protected branch, and takes
          no artifacts or cache.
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
          or the role ``calico_nat`` before you start Felix again, to replace ipsets
          that calico/node cannot read.
        - All - Step 2. In a CI job that previews manifests, replace ``dropped`` and
          ``rejected`` in ``nodenet_refuse`` with ``losses``, or it misses losses
          such as a deleted Service.
        - All - Step 3. Check values that are null, ``[]``, an empty string or undefined
          against the entries below.
        - All - Step 4. In your kubeconfig, write ``insecure-skip-tls-verify`` and
          ``provideClusterInfo`` as ``true`` or ``false``, without quotes.
        - All - Step 5. Give ``plan`` and ``apply`` the same variables, and review
          the first plan.
        - Change windows (preview) - A changed workload or ``Endpoints`` object can
          be a loss, and a workload counts for a new Service only if the Service selects
          its pods.
        - Change windows (preview) - A kustomize patch file is an error, so preview
          the output of ``kustomize build``.
        - Change windows (preview) - A manifest is a loss if it breaks connections
          with any of kubectl, Helm 3 and server-side apply, and gets a warning if
          only some of them reject it.
        - Change windows (preview) - Allow the verb ``list`` for ``pods`` if you read
          from the API, or the effect of a changed workload is unknown.
        - Change windows (preview) - Changing a load balancer's ``loadBalancerClass``
          or a pool's ``cidr`` or ``blockSize`` is an error, as is a pool with both
          ``ipipMode`` and ``vxlanMode``.
        - Change windows (preview) - ``nodenet_refuse=unknown`` also refuses changes
          that are not evaluated.
        - Change windows - A confirmation or rollback that works but cannot be recorded
          now only warns, in which case you must free disk space before the next run.
        - Change windows - A probe's ``validate_certs`` must be a boolean, or null
          for true.
        - Change windows - Null gives a playbook variable its default, so a null ``nodenet_serial``
          no longer means one batch, and an empty string there is an error.
        - Change windows - Rolling back an unconfirmed run keeps the rules of a kube-proxy
          or Felix that has started since, unless you use the playbook ``rollback``
          or ``undo_confirmed=true``.
        - Change windows - Variables that use facts now take effect in ``plan``, ``apply``
          and audits, but need cached facts with ``nodenet_saves``, or if ``nodenet_access``
          is ``pod`` or ``none``.
        - Change windows - ``apply`` refuses a node if a module was switched on or
          off after the plan, or if other options drop a planned change.
        - Change windows - ``apply`` stops if its strictness, guard, batches, probes
          or refused effects protect less than the plan's, or if the file in ``nodenet_probe_tasks``
          has changed.
        - Change windows - ``nodenet_strict`` allows dropping or rejecting connections
          that already failed, unless you add ``dropped`` and ``rejected`` to ``nodenet_refuse``.
        - Change windows - ``nodenet_strict`` refuses each loss that the plan did
          not show, including lost NAT or masquerading.
        - Change windows - ``plan`` and ``apply`` refuse null for ``node_prerequisites``,
          ``node_persistence``, ``node_state`` and ``node_state_dir``, and a null
          ``node_remember`` follows ``node_persistence``.
        - Diagnosis (verify) - With ``nodenet_connect``, a node is ``broken`` if a
          pod's connection keeps failing and no network policy denies it.
        - Input - Remove ``certificate-authority``, ``certificate-authority-data``,
          ``tls-server-name``, ``proxy-url`` and ``as`` from a kubeconfig if they
          are ``false``, ``0``, ``[]`` or ``{}``.
        - 'Input - With ``ca_cert``, the server is verified despite ``insecure-skip-tls-verify``,
          unless you set ``validate_certs: false``.'
        - 'Modules (calico_host_ips) - Replacing the ipsets in step 1 reports a change,
          and needs ``takeover: true`` where a stopped Felix has left its chains.'
        - 'Modules (floating_ip) - Adding a floating IP deletes untranslated UDP flows
          to it, unless you set ``conntrack_cleanup: false``.'
        - Modules (kube_nat_chains) - Changing only ``mode`` keeps the options of
          the old rules, including node port addresses, so set any defaults that you
          want.
        - Modules (kube_nat_chains) - If a run fails because node ports are limited
          to addresses that the node lacks, set ``nodeport_addresses`` or export the
          ConfigMap ``kube-system/kube-proxy``.
        - Modules (kube_nat_chains) - Options that you do not set follow later changes
          of kube-proxy's ConfigMap.
        - 'Modules (kube_nat_chains) - To reopen node ports on all addresses in iptables
          mode, set ``nodeport_addresses: []``, because emptying the ConfigMap''s
          list only gives a warning.'
        - Modules (kube_nat_chains) - Without ``remember``, a node keeps its mode,
          detected options and feature gates after a flush, until a reboot or ``state=absent``.
        - Modules (kube_nat_chains) - Without the ConfigMap, a removed option returns
          to the value detected earlier, or keeps one that an older release wrote
          without ``remember``, until you set it.
        - Modules (service_loop_block) - Remove host bits from the ranges of your
          BGPConfiguration, or the module ignores it, as Felix does, and removes all
          blocks.
        - 'Modules - A task whose only input is null or an empty ``cluster`` fails,
          so write ``mappings: []`` or ``cidrs: []`` to remove all entries.'
        - Modules - An empty string in place of a list, or null inside a list, is
          an error in modules, roles and playbooks.
        - 'Modules - If Felix''s chains, the pools and the task have only IPv4, the
          Calico modules write IPv6 chains only with ``families: [ipv4, ipv6]``.'
        - Modules - Null for an option with a default gives that default.
        - Modules - Removal and a switch to nftables mode leave ``KUBE-MARK-MASQ``
          and ``KUBE-MARK-DROP`` as empty chains until you delete other programs'
          jumps to them.
        - 'Modules - To remove unneeded IPv6 chains of an earlier release, run the
          Calico modules with ``state: absent`` and ``families: [ipv6]``.'
        - Modules - With ``remember=true``, a module undoes its rules if it cannot
          store its configuration.
        - Roles - A value that uses an undefined variable fails the run, so write
          ``"{{ name | default(none) }}"`` if only some hosts define it.
        - Roles - ``[]`` means no addresses in ``kube_nat_allowed_external_ips``,
          ``kube_nat_node_addresses`` and ``calico_nat_host_ips_addresses``, so remove
          the variable for the old result.
      bugfixes:
        - Change windows - A guard expires on time even if the node's clock is changed.
        - Change windows - A rollback no longer deletes or restores the jumps of other
          programs.
        - Change windows - After a full disk, ``rollback`` no longer undoes one run
          too many.
        - Change windows - The summary no longer misses losses of masquerading and
          floating IPs, or invents losses when a pool is renumbered.
        - Change windows - ``apply`` checks the variables of all hosts before it changes
          the first.
        - Diagnosis (explain) - Intermittent DNS failures and wrong permanent neighbour
          entries are detected.
        - Modules (kube_nat_chains) - Detected options no longer reset after a mode
          switch, rollback or flush, which could open node ports on all addresses.
        - Modules - The ipsets no longer crash Felix before 3.30.6 and 3.31.3 at its
          start.
        - Roles - The tags ``kube_nat`` and ``calico_nat`` select their tasks.
      minor_changes:
        - Change windows (preview) - A preview evaluates workloads, and warns about
          changes whose effect it cannot compute.
        - Change windows (preview) - ``nodenet_proposed_base`` names the manifests
          before the change, and ``nodenet_proposed_namespace`` their default namespace.
        - Change windows - If ``apply`` refuses a plan, it names what differs.
        - Change windows - The value ``losses`` in ``nodenet_refuse``, ``node_refuse``
          or ``refuse`` stops the changes that the summary shows in red.
        - Molecule - A newly generated preview job compares a pull request with its
          merge base, and can render both with ``nodenet_proposed_command``.
        - Roles - Check mode ends with the summary of a plan.
      release_summary: Missing input no longer removes rules, and a rollback changes
        only the collection's own rules. A run can refuse losses, which are changes
        that break working connections.
      security_fixes:
        - Input - A string such as ``"false"`` in a kubeconfig's ``insecure-skip-tls-verify``
          no longer switches verification off.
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
        - All - Step 1. Run ``site.yml --check --diff`` or ``plan``, which names each
          value that is now an error.
        - All - Step 2. On nodes with nft 1.1.2 or later and rules in nftables, run
          the role or ``apply`` before kube-proxy or Felix starts, to repair sets
          that crash images with nft 1.0.6.
        - Change windows (preview) - Refusing ``losses`` also refuses effects that
          are unknown for lack of Pods, Calico's objects or the previous manifest,
          so complete the input or use ``nodenet_accept``.
        - Change windows (rollback) - The check for later changes can miss those that
          an earlier release made without a guard.
        - Change windows (rollback) - The playbook fails if it would also undo later
          changes of a role or task, unless ``nodenet_rollback_run`` names the run.
        - Change windows - Give ``plan`` and ``apply`` the same ``node_persistence``,
          ``*_remember`` and ``node_state_dir``, or ``apply`` refuses the plan.
        - Change windows - Scripts should read ``entries`` or ``groups`` in ``plan.json``,
          because ``changes`` is reworded and the terminal no longer shows the table
          of chains.
        - General - An empty string is an error in ``nodenet_dir``, ``nodenet_cluster_file``,
          ``nodenet_reports`` and ``follow_state_dir``.
        - General - An unknown effect, such as ``loss`` for ``losses``, is an error
          in each ``*_refuse`` variable.
        - 'General - Playbooks refuse a variable with a wrong type or value, even
          an unused one, such as ``nodenet_serial: false`` or ``nodenet_pod_deadline:
          0``.'
        - General - ``nodenet_reports`` must be a flat list of paths, and ``nodenet_saves``
          a single path.
        - Modules (service_loop_block) - A range with host bits, such as ``203.0.113.1/24``,
          is an error in ``cidrs`` and ``bgp_configuration``.
        - Modules - A value that becomes null or an empty string fails the run if
          that changes a rule or lifts a restriction, so write ``[]`` or omit the
          variable or field.
        - Modules - With nft 1.1.2 or later, creating nftables sets or maps needs
          ``CAP_SYS_ADMIN`` and a ``user.max_net_namespaces`` above 0.
        - Molecule - If your ``ansible.cfg`` sets ``collections_path``, add it to
          the ``molecule.yml`` of an existing scenario.
        - Roles - Remove fields that are null or an empty string from inline entries,
          because they can stop the first run on a node without a last-applied configuration.
        - Roles - Replace null with ``[]`` in variables with a suffix, such as ``calico_nat_masq_pools__lab``,
          or the first run after an upgrade or reboot refuses to remove entries.
        - Roles - ``losses`` in ``kube_nat_refuse`` or ``calico_nat_refuse`` covers
          all modules of the host, also in ``plan``, so name intended losses in ``node_accept``.
      bugfixes:
        - Change windows - A misspelled effect in ``nodenet_refuse`` no longer lets
          a loss pass.
        - Change windows - In nftables mode, a plan shows the losses of changed ``nodeport_addresses``.
        - Change windows - More than 100 other changes no longer hide the loss of
          a floating IP.
        - Change windows - Pointing a working floating IP at an address without a
          pod is a loss.
        - Change windows - ``rollback`` no longer silently undoes later changes of
          a role or task.
        - Change windows - ``systemctl daemon-reload`` no longer delays a guard's
          rollback.
        - Diagnosis - With ``nodenet_connect``, a Yes needs 20 working connections,
          and a firewall that drops a pod's connection makes the node ``broken``.
        - General - With ansible-core 2.18, a lookup sees the variables of its own
          host instead of the first host's.
        - Modules - Check mode works on a node that does not have iptables, ipset
          or nft yet.
        - Modules - Sets written with nft 1.1.2 or later no longer crash nft 1.0.6
          in older images of kube-proxy and Calico.
      minor_changes:
        - Change windows (preview) - A preview evaluates Ingresses, Gateway API routes,
          webhooks, APIServices and network policies.
        - Change windows - The summary lists each edit with its old value, new value
          and effects, and ``plan.json`` has one ``verdict`` for all hosts.
        - Change windows - ``nodenet_accept``, ``node_accept`` and, in CI, the commit
          trailer ``Accept-Loss`` accept intended losses by name.
        - General - Runs are faster, because each node caches the collection's code
          in ``/run/nodenet-code`` and checks all modules at once.
        - 'Roles - A first play with ``tasks_from: review`` checks all hosts before
          any batch writes.'
        - Roles - Check mode saves its summary in ``nodenet_dir``.
      release_summary: An accidentally empty value no longer removes rules, intended
        losses can be accepted by name, and runs without changes are faster.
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
        - Change windows - ``plan`` fails on each effect that ``apply`` would refuse.
        - Change windows - ``remove`` obeys ``nodenet_refuse``, so add ``-e 'nodenet_accept=*'``
          if you refuse losses.
        - Diagnosis - Run ``collect`` again to audit ``nodenet-follow``, because older
          archives do not show whether a node has it.
        - Follow - If you have replaced a token by deleting its Secret and running
          ``follow``, replace it again, because the cluster may have issued the same
          token.
        - Follow - Run ``metal.nodenet.follow`` before the first plan, which otherwise
          warns and uses the controller's objects instead of the node's.
        - Follow - The user of the playbook ``follow`` must be allowed to list Secrets
          in ``kube-system``.
        - Input - With Python 3.13 or later or macOS on the controller, the first
          run with ``remember`` reports a change although no rule changes.
        - Modules - A restriction that becomes null, such as ``allowed_external_ips``,
          fails the run even if it blocks nothing today, so remove the variable or
          field to lift it.
        - Modules - Remove ``kube_nat_allow_empty`` and ``nodenet_allow_empty`` from
          your inventory, because they switch off the check for vanished Services.
        - Modules - To remove ``default/kubernetes`` or the last Service of ``kube-system``
          from a node, even by a takeover or ``nodenet_select``, run once with ``allow_empty``,
          ``kube_nat_allow_empty`` or ``nodenet_allow_empty``.
        - Molecule - To get the corrected CI jobs, move your CI file away and run
          ``molecule_init`` again.
        - Roles - The roles obey all effects in ``nodenet_refuse``.
        - Roles - ``nodenet_plan``, set with ``-e`` or in the play, now limits the
          role to that plan instead of being ignored.
      bugfixes:
        - Change windows (preview) - A preview no longer misses the loss of a manually
          scaled Service, or of a host name that an Ingress or route serves.
        - Change windows - After a refused run or an early failure of ``apply``, ``rollback``
          no longer undoes the good run before it.
        - Change windows - The summary shows each changed field of a Service, even
          while endpoints move.
        - Diagnosis - Audits report a stopped or outdated ``nodenet-follow`` instead
          of blaming kube-proxy.
        - Diagnosis - Test connections no longer lock a node out of an OpenSSH server,
          and are spread over time to catch short outages.
        - Follow - The playbook installs the newest token, so you can deploy it before
          you revoke the old one.
        - Follow - ``apply``, a rollback and an outdated ``nodenet-follow`` no longer
          overwrite newer endpoints.
        - Modules - An export made without ``-A`` fails the run instead of removing
          the rules of the cluster's DNS.
        - 'Modules - ``diff: false`` hides the diff in a run with ``--diff``.'
        - Molecule - A merged ``Accept-Loss`` no longer fails the CI job ``plan``
          on later pushes.
        - Roles - A host that fails before the role makes the verdict unknown.
        - Roles - After a refusal, no host writes, even with the strategy ``free``
          or in a later play.
        - Roles - Variables are evaluated once, so a lookup cannot change between
          check and write.
      minor_changes:
        - Change windows - A refusal prints a name that accepts only the losses that
          it has shown.
        - Change windows - The summary warns about edits that lift a restriction,
          such as wider source ranges.
        - Follow - Endpoint updates need far less CPU time on nodes with many UDP
          flows.
        - Follow - On a followed node, runs change only options, and runs and reboots
          use the objects of ``nodenet-follow``.
        - Roles - Check mode saves ``review.json`` as a plan, which the role and ``apply``
          take in ``nodenet_plan``.
      release_summary: A role can be pinned to its review, so that it writes only
        what was reviewed. Runs no longer take a node with ``nodenet-follow`` back
        to older endpoints.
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
        - Change windows (preview) - Each Gateway is compared separately, so a host
          name that one Gateway loses can be refused although another serves it.
        - Change windows - A plan that moves a floating IP no longer permits its loss,
          so include the new node in the run.
        - Change windows - Plan again after you add ``node_expect``, because a plan
          of an older release does not pin expectations.
        - Change windows - Scripts that read a module's ``traffic`` after a role or
          playbook now get its share of the combined effect of all modules.
        - Change windows - ``plan.json`` and ``review.json`` have format 8, which
          older releases cannot read, so upgrade each controller that applies them.
        - Follow - A Service's health check now fails in an address family in which
          the node has no endpoint.
        - Follow - An export no longer updates a node whose ``nodenet-follow`` is
          stopped or outdated, so start the service or let ``apply`` read from the
          API.
        - Follow - Repeat a run that fails because ``nodenet-follow`` started or stopped
          between check and write.
        - Follow - Start ``nodenet-follow`` before a run if it was killed or kube-proxy
          has run since, because the run fails if the rules may be newer than the
          saved objects.
        - Follow - The role ``follow`` fails if the API server refuses the nodes'
          token, so replace an invalid one.
        - Follow - To replace kube-proxy, now run ``apply`` first and stop kube-proxy
          last, as ``docs/follow.md`` describes.
        - Input - A malformed annotation ``floatingIPs`` no longer stops a run, so
          its pod loses its floating IPs unless you refuse ``losses``.
        - Input - Review the first run if your export has a ``KubeProxyConfiguration``,
          or kube-proxy's ConfigMap with a non-standard key, because these now affect
          the rules.
        - 'Modules - With Calico 3.32.4 or later and ``nftablesMode: Auto``, review
          the first run, because ``nftablesMarkMask`` now applies.'
        - Molecule - The scenario fails if ``nodeport_addresses`` matches no address
          of a node, so add that node's network.
        - Molecule - The scenario fails if a floating IP leads to a pod of another
          node, so assign it to the pod's node.
        - Molecule - The scenario fails if a node's pods are in no pool, so correct
          the pools.
        - Molecule - To get the corrected CI jobs, move your CI files away and run
          ``molecule_init`` again.
        - Roles - A pinned run saves no review and no longer overwrites its own plan,
          so make a new review without ``nodenet_plan``.
        - Roles - Check mode saves no plan if a playbook runs one module twice on
          a host with different changes, so review these changes separately.
        - Roles - If a playbook uses both ``kube_nat`` and ``calico_nat``, pin it
          to ``review.json``, which now covers all plays and roles.
        - Roles - ``nodenet_plan`` in a play now pins the role even if the inventory
          has the same value, so remove it from plays that should run without a plan.
      bugfixes:
        - Change windows (preview) - The routes of a service mesh no longer count
          as routes of a Gateway.
        - Change windows - A plan still works if its directory has moved or its file
          has a byte order mark.
        - Change windows - A run says so if it leaves a floating IP on no node.
        - Change windows - Blocking the range of a pool for load balancers is no longer
          a loss, nor is adding a pool with an interface filter for the only uplink.
        - Change windows - Each effect is listed under the edit that causes it, even
          among many edits.
        - Change windows - ``rollback`` no longer reports a refused run of the role
          after a later one has succeeded.
        - Diagnosis (verify) - An audit reports a ``nodenet-follow`` that keeps crashing
          at its start.
        - Follow - An error of a Calico module no longer delays Services or fails
          their health checks.
        - Follow - An export no longer replaces newer endpoints while the API is down.
        - Follow - An upgrade restarts ``nodenet-follow`` only once.
        - Follow - ``nodenet-follow`` reads the cluster again after a restore of etcd,
          and adjusts its watches when options change.
        - Input - An invalid port in an exported EndpointSlice affects only its Service
          instead of stopping the run.
        - Modules (calico_masq) - Unanswered UDP flows that began without masquerading
          are deleted, so that they recover.
        - Molecule - The CI jobs use your image variables and run in a merge queue,
          and GitHub no longer cancels a waiting job ``plan``.
        - Molecule - The scenario finds your filter plugins, and tests hosts in other
          subnets and load balancers whose clients are in a blocked range.
        - Roles - A refusal names what the run has already written.
        - Roles - A second play no longer replaces the review of the first.
        - Roles - Your own variables that begin with ``node_`` keep their types.
      major_changes:
        - Molecule - The scenario tests ``node_expect`` with real packets, and can
          run your own playbook with the settings ``playbook``, ``tags`` and ``skip_tags``.
        - Roles - ``node_expect`` lists expectations, which are connections that must
          work or must not, and the role, ``plan`` and ``apply`` refuse a run that
          breaks one.
      minor_changes:
        - Change windows - Blocking a range without cluster IPs gives a warning that
          other hosts in it become unreachable.
        - Change windows - Removing all rules of a node is one edit in the summary,
          and one name in ``nodenet_accept`` accepts its losses.
        - Change windows - The summary lists a changed option once, even if each host
          has its own value.
        - Change windows - The summary shows rules that were changed by hand, and
          does not count them as edits.
        - Follow - ``apply`` can store the options while kube-proxy runs, so that
          ``nodenet-follow`` takes over as soon as kube-proxy ends.
        - Input - A warning names pools of an Installation and floating IPs of a workload
          that produce no rules.
        - Modules - A warning names saved firewall files that contain the collection's
          rules, because they can break the firewall at boot.
        - Molecule - ``molecule_init`` takes the inventory from ``ansible.cfg``, or
          writes one scenario for each inventory in ``nodenet_inventories``.
        - Roles - A refused review prints the ``nodenet_accept`` and ``nodenet_plan``
          options for the real run.
        - Roles - A review needs less CPU time, and also writes a JUnit file.
        - Roles - Runs warn about pods in no pool, a floating IP on the wrong node,
          ``nodeport_addresses`` that match no address, and a load balancer that needs
          ``detect_local``.
      release_summary: You can list the connections that must work, and each review
        and Molecule check them. One command saves one review for all its plays, and
        a node with ``nodenet-follow`` keeps its newest endpoints.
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
        - All (can change rules) - Modules with inline data, such as ``calico_nat_masq_pools``,
          now take version, dataplane, node name and configuration from the export,
          so set the variable of any old value that you want to keep.
        - All (can change rules) - Services in ``kube_nat_services`` now get the endpoints
          of the export, unless you set ``kube_nat_endpoint_slices``, for example
          to ``[]``.
        - All (can change rules) - The ``podSubnet`` of a kubeadm file in your input
          now counts as the cluster CIDR, which can change masquerading unless you
          set ``kube_nat_detect_local``.
        - All (can change rules) - The periodic check of the role ``persistence``
          now also restores emptied chains and maps of Services, and opens node ports
          on a new address within ``nodeport_addresses``, such as a virtual IP.
        - All - Step 1. Run ``site.yml --check --diff`` or ``plan`` before you write,
          and read the changed options and the ``BREAK`` and ``UNMET`` lines.
        - All - Step 2. Upgrade each controller that applies plans, because older
          releases cannot read format 9 of ``plan.json`` and ``review.json``.
        - All - Step 3. Confirm or roll back each run whose guard is still armed,
          because older guards cannot read format 8 of a node's last-applied configuration.
        - Change windows - A run with ``nodenet_plan`` is refused if its objects are
          older than those of a node's last run and the plan did not show that, so
          export and plan again.
        - Follow - Rolling back a handover after kube-proxy has ended leaves ``nodenet-follow``
          in charge, until you start kube-proxy yourself.
        - General - The first plan can show a changed ``configuration`` without changed
          rules, because nodes store the new format.
        - General - To downgrade a node that has the new format, first run ``metal.nodenet.remove``
          with this release.
        - Molecule - A node that masquerades with another node's address no longer
          gets replies, so correct ``calico_nat_masq_nat_outgoing_address`` if its
          checks fail.
        - Molecule - Lookups and inventory scripts can no longer use ``ssh``, so give
          the scenario their data in files.
        - Molecule - Tasks can no longer use ``ssh``, and tasks on localhost cannot
          connect to any socket, so tag such tasks with ``molecule-notest``.
        - Molecule - Tasks with the tag ``molecule-notest`` or ``notest`` are now
          skipped, so remove the tag from those that the scenario needs.
        - Molecule - The first run builds a new container image, so it needs access
          to Debian's packages.
        - 'Molecule - The scenario fails for ``node_state: absent`` on a node with
          ready endpoints, unless you add ``"HOST: removal"`` to the setting ``skip``.'
        - Molecule - With your own playbook, hosts that differ in plays, groups or
          other variables get separate containers, which the settings ``hosts`` and
          ``max_hosts`` limit.
        - Roles (node_expect) - A connection must now also pass the tunnel and the
          receiving node, so a change on one host can be refused for another host's
          expectation.
        - Roles (node_expect) - Correct unknown hosts and groups in ``via``, which
          now make the expectation ``UNMET``.
        - 'Roles (node_expect) - For a Service with the traffic policy ``Local``,
          set ``frontend: load_balancer`` unless each node has an endpoint, and include
          a node with an endpoint in any ``via``.'
        - Roles (node_expect) - Removing an expected port or address of a Service
          is refused, until you update the expectation or accept the printed name.
        - 'Roles (node_expect) - ``works: false`` now requires that the request is
          dropped or rejected at each address and uplink, or that the Service is not
          exposed there.'
        - Roles (review) - Taking over a port on which a process of the node listens
          is now a loss, so name an intended Service or floating IP in ``nodenet_accept``.
        - Roles (review) - Use the printed ``nodenet_accept`` only together with ``nodenet_plan``.
          Alone, it accepts every loss of its subjects. For a run without a plan,
          take the names in the plan's ``verdict.accept``.
        - Roles - A broken expectation or refused loss in one play now fails the review
          even if a later play passes.
        - Roles - An interrupted or failed review has an unknown result for the hosts
          that it did not reach, so repeat it before you write.
        - Roles - If you have followed the recipe "Add a pool", replace the two networks
          in ``kube_nat_detect_local`` with one that covers both.
        - Roles - The roles and ``apply`` refuse a run if a Service or floating IP
          takes over the port of Ansible's connection, or if the effect on that port
          cannot be computed, until the printed name is in ``nodenet_accept``.
        - Roles - ``--check`` now overwrites the saved review even if a later play
          names it in ``nodenet_plan``, so copy a plan that you still need.
        - Roles - ``review.md`` is cut to 60,000 characters to fit a GitHub comment,
          so scripts should read ``review.json``.
      bugfixes:
        - Change windows - A guard's timer no longer wakes just before its deadline
          and records the rollback as requested by the user.
        - Follow - A restore of etcd is noticed even if the API servers restart one
          after the other.
        - Follow - An upgrade or restart during an outage of the API no longer fails
          the health checks.
        - Follow - Rolling back a handover from kube-proxy no longer silently ends
          the updates of endpoints.
        - Modules - A rule comment that is not UTF-8 no longer stops a run.
        - Modules - A warning names the networks in ``detect_local`` that are ignored
          because only the first of each family counts.
        - Modules - The warning about saved nftables rules says that the host may
          start without its firewall.
        - Molecule - Plays for a group that the inventory lacks are skipped.
        - Molecule - ``package`` and ``apt`` succeed for installed packages.
        - Roles (node_expect) - Missing or unready pods and disabled pools no longer
          stop a node's first write or a repair after a flush.
        - Roles (prerequisites) - The role warns about a sysctl file that switches
          forwarding off through ``conf.default``.
        - Roles (review) - An effect that one edit undoes and a later edit causes
          again is listed under the later edit.
        - Roles (review) - Plans and reviews warn about an export that is older than
          that of a node's last run, which could bring back a deleted endpoint.
        - Roles (review) - Removing the node ports of an address that has left the
          node is no longer a loss.
        - 'Roles (review) - ``mode: node_cidr`` in ``detect_local`` is shown as you
          typed it, and no longer gives false losses.'
        - Roles - A review that is cut short names the hosts that it did not reach,
          instead of reporting "no loss".
        - Roles - A second play no longer doubles the statistics for AWX.
        - Roles - In a node's first review, the Calico modules no longer report the
          new Services as their own effects.
        - Roles - With inline data and an export of an older Calico, two modules no
          longer rewrite each other's jump in each run.
      minor_changes:
        - Change windows - If an unreachable node stops a run with ``nodenet_plan``,
          the message gives the ``--limit`` for the other nodes.
        - Modules - A review warns if the rules of Services bypass your own DROP or
          REJECT rule for certain clients, now or after a restore.
        - Modules - A task can combine ``cluster`` with inline data, which replaces
          only the objects of its own kind.
        - Molecule - A file ``packages`` beside ``settings.yml`` adds Debian packages
          to the image.
        - Roles (node_expect) - An expectation can name networks, ``NODE:PORT``, ``nodes:PORT``
          and headless Services.
        - Roles (node_expect) - An unmet expectation names its client and the responsible
          pool, blocked range or setting.
        - Roles (review) - A warning that differs only in each host's own value is
          listed once.
        - Roles (review) - Each loss names its reason, such as the blocked range that
          drops the connections.
        - Roles (review) - Each loss says how many tracked connections use it and
          from which pods, and losses in use come first.
        - Roles (review) - Plans and reviews are faster with many Services.
        - Roles (review) - The HTML report marks warnings, and shows a floating IP
          without a pod in red.
        - Roles (review) - The summary names the floating IPs and endpoints inside
          a blocked range.
        - Roles - A review reads each node only once, however long the other nodes
          take.
        - Roles - ``review.md`` and ``review.html`` show the command that writes the
          reviewed change.
      release_summary: Expectations are checked across all nodes of a run, and each
        loss shows its reason and who uses the connections. Runs refuse to lock Ansible
        out of a node, and notice an outdated export. Inline data works together with
        an export, reviews of large clusters are faster, and Molecule runs an ordinary
        ``site.yml``. Nodes restore emptied chains, and ``nodenet-follow`` keeps working
        after rollbacks and upgrades.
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
  0.10.0:
    changes:
      breaking_changes:
        - All (can change rules) - Runs and healing now repair a member with ``nomatch``
          in a set of the collection, so an exception that you have added by hand
          ends.
        - All (can change rules) - ``calico_host_ips`` no longer adds or removes the
          link-local addresses of veths on a bridge.
        - All - Step 1. Run ``site.yml --check --diff`` or ``plan`` before you write,
          and read the ``LOSS``, ``BREAK`` and ``UNMET`` lines.
        - All - Step 2. Upgrade each controller that applies plans, because older
          releases cannot read format 10 of ``plan.json`` and ``review.json``.
        - All - Step 3. Confirm or roll back each run whose guard is still armed,
          because older guards cannot read format 9 of a node's last-applied configuration.
        - Change windows - A pinned ``apply`` stops if it lacks ``nodenet_strict``,
          a probe or a setting of the guard that the play of the review had. Move
          these variables to the inventory.
        - Molecule - A task of your playbook now fails after 30 minutes. Give a longer
          one the keyword ``timeout``.
      bugfixes:
        - Change windows - A failed probe shows its real error, and names the proxy
          that it has used.
        - Change windows - A refusal of ``apply`` names the variables that only the
          play of the review had.
        - Follow - A kind of Calico that the cluster has never had no longer counts
          as outdated.
        - Follow - An export in which only pods have moved is no change for Calico
          modules with inline data.
        - Follow - The steps back to kube-proxy keep what restores masquerading and
          floating IPs. A removal of the node agent warns if it has such configurations.
        - Modules - A member with ``nomatch`` in a set of the collection is repaired,
          and no longer stops runs and healing.
        - Modules - Chains that a kubelet has left in the old iptables backend give
          a warning, and no longer stop a write.
        - Modules - To restore the rules of the last run is no loss for a process
          that listens on a port of a Service.
        - Modules - ``calico_host_ips`` neither adds nor removes the link-local addresses
          of veths on a bridge, so a replaced pod is no change and voids no plan.
        - Modules - ``calico_masq`` deletes the UDP flows with an earlier ``nat_outgoing_address``
          that has left the node.
        - Modules - ``kube_nat_chains`` warns if it removes the rule that protects
          a node with ``route_localnet``.
        - Molecule - A task can edit ``/etc/hosts``, and a port of the image's sshd
          does not stop ``create``.
        - Molecule - An endpoint on the host network is behind the firewall of its
          host, or is named as untested.
        - Molecule - An expectation that must not work fails if its packets loop,
          or if an unused address replies.
        - Molecule - ``converge`` fails if the playbook flushes the rules after they
          were written.
        - Roles (node_expect) - An expectation for an address without a pod is not
          met.
        - Roles (node_expect) - An export without Nodes lifts no ``BREAK``, and an
          entry that a later play lacks is unknown.
        - Roles (node_expect) - An input that takes a Service from its running pod
          is a ``BREAK``, unless an EndpointSlice says that no pod is ready. So is
          an entry that fails for more addresses.
        - Roles (node_expect) - Results are right for NodeLocal DNSCache, a port that
          a cluster IP lacks, ``nodeport_addresses``, and bridges without hairpin
          mode or netfilter.
        - Roles (node_expect) - Retiring a node without pods breaks no expectation
          of pods.
        - Roles (review) - A floating IP on a link of its new node is no longer said
          to be stopped by a rule.
        - Roles (review) - A lockout is also found behind a ``REDIRECT`` of the node,
          and its refusal stops the whole batch.
        - Roles (review) - An endpoint that another program's nftables table drops
          is a loss. No NAT address is promised if an earlier rule masquerades.
        - Roles (review) - Beside a running kube-proxy, a review offers no write that
          must fail. Review and refusal name the handover, and the refused run changes
          no sysctl.
        - Roles (review) - The use of a loss counts the clients in a blocked range,
          and is unknown for untracked packets.
        - Roles - A review that fails or is interrupted while it prints its last summary
          ends with exit code 2, not 0.
        - Roles - An invalid choice, number or boolean for a later module stops a
          node before its first write.
        - Roles - The units for restoring, healing, guards and ``nodenet-follow``
          find a Python at each start, so they survive an upgrade of the distribution.
          Run the roles ``node`` and ``follow`` once before such an upgrade. The units
          log with the identifier ``nodenet``.
        - Roles - ``node``, ``kube_nat`` and ``calico_nat`` take all their variables
          as role parameters, also with a suffix.
      major_changes:
        - 'Roles (node_expect) - With ``node_probe_expectations: true``, ``apply``
          and the role ``node`` open the connections of ``node_expect`` before and
          after a write, and roll back a batch that breaks one. The role then has
          a guard and probes, and the canary of ``apply`` is a node that changes.'
      minor_changes:
        - Modules - A mapping of ``floating_ip`` can name its pod in ``endpoint``
          and leave out ``internal``. The rule then follows the pod with each run,
          and at once with the role ``follow``.
        - Modules - Each run warns about a mapping whose ``internal`` no pod has,
          or whose pod has another address. With mappings, the playbooks also list
          the Pods of an API server.
        - Modules - ``node_agent`` returns ``launcher`` for your own systemd units.
          Its result ``python`` names ``python3`` if that is the same interpreter.
        - Molecule - A failed check names the host and the rule that stop it. Failures
          with one cause are shown once.
        - Molecule - With a git revision in ``NODENET_BASE``, the scenario reviews
          the change on containers, and saves ``review.md`` and ``review.html``. New
          CI files do that for each pull request, and install the roles of ``requirements.yml``.
          To get them, move yours away and run ``molecule_init`` again.
        - Roles (review) - A warning says which source address hosts outside the cluster
          will see, and who uses them. A first pool that covers the nodes' network
          gets one, too.
        - Roles (review) - The headline counts broken, unmet and unknown expectations
          separately. The count ``not met before either`` now reads ``not met before
          or after this run``. A port that a process loses is shown with the node's
          address.
        - Roles (review) - The summary names the pod of a new or changed floating
          IP.
        - Roles (review) - The use of a blocked range names its busiest destinations.
      release_summary: A write can try the real connections, and undoes itself if
        it breaks one. A floating IP can follow its pod by name, and Molecule reviews
        a change against a git revision.
    fragments:
      - 0.10.0.yml
      - excuses.yml
      - exit-hook.yml
      - named-pods.yml
      - task-limit.yml
      - transition.yml
      - trials.yml
      - upkeep-agent.yml
      - upkeep-rules.yml
      - upkeep.yml
    release_date: '2027-01-03'
  0.11.0:
    changes:
      breaking_changes:
        - Change windows - The default batches of ``apply`` have no more nodes than
          Ansible has forks. For larger ones, raise ``--forks`` or set ``nodenet_serial``.
          The old and the new node of a floating IP share a batch, whatever its size.
        - Follow - If the export has kube-proxy's ConfigMap, the follower sets the
          timeouts of connection tracking that kube-proxy would set with it. By default,
          these are 86,400 seconds for established TCP connections, and 3,600 in the
          state CLOSE_WAIT. The role left them alone before. To keep your own values,
          set their keys in ``follow_conntrack_timeouts`` to 0.
        - 'Molecule - If the variables refuse losses, a change without a review fails.
          So does one whose playbook no longer reaches a host. Accept them with ``Accept-Loss:
          no-review`` or with the host''s name. To get the roles of the base installed,
          delete the CI file and run ``molecule_init`` again.'
        - Roles - A real run fails on a node with the armed guard of another run,
          even if it has nothing to change. If your play arms that guard itself, name
          it in ``node_guard``.
        - 'Roles - With ``node_probe_expectations``, one play is no longer one batch.
          To write all its nodes at once, set ``nodenet_serial: 100%``. The role now
          reads that variable, and its review pins it. A ``site.yml`` with a review
          play and ``serial`` keeps working, and you can remove both.'
      bugfixes:
        - Change windows (preview) - With the Pods of only some namespaces, a Service
          in another one seemed to have no endpoints.
        - Change windows (real connections) - A DNS server that only said SERVFAIL
          after the write counted as working.
        - Change windows (real connections) - A broken write was confirmed if its
          source pod had ended. Another pod now takes its place.
        - Change windows (real connections) - A connection that a new sysctl had broken
          counted as failing before the write.
        - Change windows (real connections) - A floating IP that moved to a dead pod
          was confirmed.
        - Change windows (real connections) - A write was confirmed although it had
          cut pods off, if they were then no longer ready.
        - Change windows (real connections) - An entry that the review called ``UNMET``
          counted as working if another pod answered.
        - Change windows (real connections) - The connections could trip ``ufw limit``,
          undo a harmless write, and lock out a pod or Ansible.
        - Change windows (remove) - It failed if ``node_cluster`` was a list or a
          directory.
        - Change windows - A floating IP that moved to a node in a later batch was
          down between the two batches.
        - Change windows - With more nodes in a batch than forks, guards could expire
          during a harmless write.
        - Follow - After the handover and a reboot, a large server had a quarter of
          kube-proxy's table of connections.
        - Follow - Without the right to read Pods, a floating IP kept its old address
          without a warning. Runs, reviews, audits and the log now name ``nodenet_follow_floating_ips``.
        - Modules (floating_ip) - After an export with a selector, with only some
          namespaces or of an earlier time, a running pod lost its floating IP, and
          the run succeeded. The node now keeps the rule, and the error says what
          to export.
        - Modules - a null for a restriction, such as ``nodeport_addresses``, passed
          on a node that detects the same value, as after a handover from kube-proxy.
          That node reported a change while the others refused, and no longer had
          a restriction of its own. It now refuses, too.
        - Modules - after a reboot or a rollback, a null for ``enabled`` of ``floating_ip``,
          or for ``workload_prefixes`` or ``exclude_interfaces`` of ``calico_host_ips``,
          lifted the restriction if Felix's configuration had another value. If you
          set one of them, the first run of this version can report a changed configuration,
          which records that.
        - Modules - the error for a mapping of ``floating_ip`` whose ``internal``
          is null named neither the variable nor the item.
        - Molecule - A branch that was behind ``NODENET_BASE`` got a false loss. It
          is now compared with the merge base.
        - Molecule - A pull request that dropped a Galaxy role passed with a lost
          Service.
        - Molecule - A role in one of Ansible's default directories, or a missing
          one, gave a syntax error in a template.
        - Molecule - A task of your playbook failed after 30 minutes.
        - Molecule - On GitLab, a branch pipeline compared a merge request with the
          default branch instead of its target.
        - Roles (review) - A Service could take a port from a container of Docker
          or from a host port without a loss.
        - Roles (review) - A pod of the node counted as reached although a routing
          rule sent its packets into a VPN.
        - Roles (review) - An expectation that a sysctl of the run would break was
          ``UNMET``, which stopped no write. It is now a ``BREAK``.
        - Roles (review) - ``bridge-nf-call-iptables`` could cut off the node's virtual
          machines without a loss in the review.
        - Roles - A run after a cancelled job succeeded without changes, and the guard
          of that job then removed the rules.
        - Roles - If all changing hosts of a batch became unreachable, the next batch
          was still written.
        - Roles - The canary could be a node without changes, so that the first real
          write broke a whole batch.
      major_changes:
        - 'Roles - With ``node_probe_expectations``, ``site.yml`` needs only one ordinary
          play. The role judges all nodes once, and writes those that change: first
          a canary, if possible one with pods, and then batches that fit the forks.'
      minor_changes:
        - Change windows (AWX) - A review sets the statistic ``nodenet_review_plan``,
          which ``nodenet_plan`` accepts in place of a path. A write sets ``nodenet_write_run``
          and ``nodenet_write_hosts``. In a job of AWX, the printed advice names these
          variables.
        - Change windows (real connections) - A client opens one connection before
          the write and one after it, unless the run changes the endpoints of its
          Service or the source that they see.
        - Change windows (real connections) - The result says that only the TCP handshake
          was tried, and names the entries whose source changes.
        - Change windows - A guarded run of the role ends with the table of ``apply``.
          Both add the command that undoes the run, and save ``result.md`` and ``result.json``
          in ``nodenet_dir``.
        - Change windows - A review or a guarded run warns if it repeats a change
          that was rolled back, and says when and why.
        - Change windows - The rollback of an unconfirmed write restores the sysctls
          that it has changed, and their file.
        - Change windows - ``nodenet_accept`` can have a name in each line, and ``nodenet_rollback_run``
          can be ``none``.
        - Follow - It logs which floating IP has lost or regained its pod, and no
          longer calls that rule missing.
        - Follow - It raises ``nf_conntrack_max`` as kube-proxy does, and takes the
          section ``conntrack`` of kube-proxy's configuration from the export. ``follow_conntrack``
          overrides that.
        - Modules (floating_ip) - A mapping that names a pod of a Deployment, DaemonSet
          or Job gets a warning.
        - Modules - In ``ansible-doc``, internal modules and options begin with "Internal".
        - Molecule - ``review.md`` begins with the verdict and the result of verify.
          It names other tasks that change, removed expectations, refusals that are
          switched off, and another version of the collection.
        - Roles (review) - The review warns if ``serial`` separates the old and the
          new node of a floating IP.
        - Roles - A changing node needs five executions instead of eleven, and a pin
          adds none.
        - Roles - Notes of the steps ``prerequisites`` and ``persistence`` are printed
          once for all hosts, after the recap.
      release_summary: The role runs the whole rollout in one play, and ends with
        one result. Change windows can run in AWX.
    fragments:
      - 0.11.0.yml
      - awx.yml
      - docs.yml
      - evidence.yml
      - molecule-review.yml
      - neighbours.yml
      - null-limits.yml
      - pods.yml
      - rollout.yml
    release_date: '2027-01-03'
  0.12.0:
    changes:
      breaking_changes:
        - Change windows (AWX) - If your workflow rolls a failed write back, end it
          with a job that fails after the rollback, as ``docs/awx.md`` shows. Otherwise
          a failed window stays green.
        - Change windows - A node whose packages, sysctls, files, units or agent would
          change counts as changing, also for ``nodenet_fail_on``. A pinned run stops
          for such a change that its plan did not show. ``plan.json`` has format 11,
          and older plans pin as before.
        - Change windows - After a refusal, or a batch that is not confirmed, no later
          play or role of the same command writes, also if the play has rescued or
          ignored the failure. To try again, start a new command.
        - Change windows - If you have copied the example inventory, remove ``nodenet_serial``
          and ``nodenet_commit_confirm_timeout`` from your copy. Even with their default
          values, they switch off the limit of the batches and the longer guard.
        - Change windows - No node of a batch of ``apply`` is written or confirmed
          if another one has failed. Before, that held only with ``node_probe_expectations``.
          Leave out a node that is down with ``--limit``.
        - Change windows - With ``node_probe_expectations``, ``--check`` fails if
          the real run would refuse to write, as with the strategy ``free``.
        - Change windows - ``remove`` no longer fails beside a running kube-proxy
          or Felix. It takes the collection's files and units, and leaves the rules
          to that program. To remove the rules, too, stop the program or set ``node_takeover``.
        - Change windows - ``rollback``, and ``commit_guard`` with ``state=rolled_back``,
          no longer restore the rules of a running kube-proxy or Felix. They put dead
          endpoints into its tables. To restore these rules anyway, run the playbook
          with ``-e node_takeover=true``, or give the module ``takeover=true``.
        - Diagnosis - A node is ``broken`` if a floating IP leads to one of its addresses
          that no pod has.
        - Diagnosis - With ``node_kube_nat`` set to false, an audit still compares
          the rules of a running kube-proxy, so it can now fail for them.
        - Molecule - On GitLab, move your CI files away and run ``molecule_init``
          again. Only the new jobs check that a trial merge is of their own commit.
        - Roles - A batch that is not confirmed ends the play for all hosts, so their
          handlers do not run. Put ``flush_handlers`` before the role. If you remove
          ``serial``, a drain in ``pre_tasks`` covers all nodes at once.
      bugfixes:
        - Change windows - A change of ``ipMode`` from ``VIP`` to ``Proxy`` is no
          loss if the Service has a node port. An expectation with ``frontend=load_balancer``
          then checks that port.
        - Change windows - A floating IP could end on no node if its new node failed.
        - Change windows - A line below a pool states only effects that the traces
          have found.
        - Change windows - A node that was interrupted during its write was reported
          as not reached.
        - Change windows - A rollback restores no rules of a module that has only
          stored its configuration.
        - Change windows - A run that only sets sysctls offers no undo, and a ``rollback``
          without an id does not pass over it.
        - Change windows - A run that only stores newer objects no longer takes away
          the rollback of the last change.
        - Change windows - A stale pin is reported as refused, in the role as in ``apply``.
        - Change windows - An address or a rule that appears on a node during its
          review no longer puts a loss under the wrong edit. The link-local address
          of a starting pod was enough.
        - Change windows - An expectation counted as met although a floating IP had
          taken the cluster IP of its Service.
        - Change windows - Expectations were traced with the new sysctls although
          tags had left out the prerequisites.
        - Change windows - For an expectation, a pod in the network of its node is
          found again if only an endpoint names it.
        - Change windows - Healing removes the temporary file of a rollback that was
          killed in its first write.
        - Change windows - In nftables mode, a review sees that an external IP on
          the node's address replaces a node port.
        - Change windows - It is a loss if a floating IP or a Service takes an address
          and port that another one still has, or if a new floating IP has the address
          of another node.
        - Change windows - The example inventory set ``nodenet_serial`` and ``nodenet_commit_confirm_timeout``
          to their defaults, which switched off the limit of the batches and the longer
          guard.
        - Change windows - The printed undo command of the role contacts only the
          hosts that the run has written. It repeats the state directory and the login
          if the play sets them.
        - Change windows - ``apply`` could run a file from the working directory,
          such as ``probes.yml``, instead of its own tasks.
        - Change windows - ``nodenet_plan`` accepts a value or a path that was pasted
          with its quotes. A text that is too long for a path is refused with a short
          excerpt.
        - Diagnosis (explain) - If ``ansible_host`` or another setting of the connection
          was computed from ``inventory_hostname``, it read the first host in place
          of each other node.
        - Diagnosis - Advice named a BGPConfiguration that the cluster did not have.
        - Diagnosis - An audit did not warn about a stopped follower beside kube-proxy.
        - Diagnosis - An audit reported a difference if kube-proxy had put its jumps
          above Calico's, as after a flush.
        - Diagnosis - ``explain`` blamed a blocked range or a firewall's policy if
          the rule of a Service was missing.
        - Follow - A ``min`` above 1,048,576 for the table of connections was ignored
          on a node with more than 32 CPUs.
        - Follow - A follower that only moves floating IPs overwrote the timeouts
          of connection tracking that kube-proxy had set.
        - Follow - It raises the number of hash buckets also if the table of connections
          is already large enough.
        - General - AWX lists the whole review, result and audit, and the names to
          accept. It showed only the first 1,024 characters of each.
        - Input - A list that was typed with brackets or quotes, such as ``-e nodenet_serial=[1,50%]``,
          is read as that list. If a space has cut it off, the error says so.
        - Molecule - A new export in which the pod of a floating IP has restarted
          or moved no longer fails the review. The containers have the pods of the
          base while its rules are written, and those of the change afterwards.
        - Molecule - A playbook that fails is reported with its task and message.
          It gets advice only if the cause is known, and ``Accept-Loss`` is no longer
          offered where it cannot help.
        - Molecule - An expectation to a Service no longer fails on a host that keeps
          kube-proxy.
        - Molecule - in a branch pipeline of GitLab, the jobs molecule and preview
          use GitLab's trial merge only if it is of the job's commit, and a fork fetches
          it from the project that has the merge request. The job preview compares
          with the target of the request, not always with the default branch.
        - Roles - A second use of the role in one command took the undo command out
          of the result.
        - Roles - An export that one node had found to be partial or old was still
          written on the other nodes.
      minor_changes:
        - Change windows - A review names a range and its exceptions, such as ``10.96.0.0/12
          except the addresses of Services``, instead of its fragments. Plans and
          accepted names stay valid, because the new result ``traffic.changes.key_texts``
          has the texts that identify such a change.
        - Change windows - A review that finds kube-proxy running says how to keep
          it, and how to replace it.
        - Change windows - If no connection has worked on the canary before its write,
          the next node is written alone, too.
        - Change windows - Reports and results name no module that only stores its
          configuration.
        - Change windows - The result gives the reason for each node, and names the
          handlers that have not run.
        - Change windows - The summary and the reports list the changes of each host
          besides its rules, and the expectations that a sysctl repairs.
        - Change windows - With ``node_probe_expectations``, ``rollback`` tries the
          expected connections after it has restored all nodes, and names those that
          fail.
        - Change windows - ``met as far as traced`` names the Nodes that were not
          traced.
        - Change windows - ``plan`` warns if ``apply`` would refuse its variables.
        - Change windows - ``result.md`` and ``result.json`` are saved when a run
          begins and with each batch, so a cancelled job leaves true ones. ``rollback``
          and ``remove`` replace them. ``result.json`` has format 2.
        - Diagnosis - An audit names each part that it leaves out, and the file with
          which it has compared the nodes. It prints the fix for differences, and
          names the addresses that Calico's differing rules affect.
        - Diagnosis - An audit warns about endpoints on a bridge that no pod of the
          node has.
        - Modules (commit_guard) - The new result ``wrote`` says what a run has written.
        - Molecule - The scenario checks the Services of a host whose ``node_kube_nat``
          is false. Its container gets kube-proxy's rules from the export as a stand-in,
          so a floating IP or a blocked range that breaks a Service now fails.
        - Molecule - The scenario uses the vault password files that ``ansible.cfg``
          names.
        - Molecule - The scenario warns if two hosts of the inventory can be the same
          machine, in its output and in ``review.md``.
        - Molecule - ``review.md`` begins with the result of the whole run, its first
          cause and a way out. It is also written for bad input. If a connection arrives
          at the wrong pod, verify names the floating IP, Service or rule that took
          it.
        - Roles (review) - The review of a role, ``plan`` and ``apply`` warn if two
          hosts can be the same machine, or if the ``ansible_host`` of a host belongs
          to another Node. Hosts with different ports or jump hosts get no warning.
        - Roles (review) - The review warns if ``nodenet_serial`` writes all nodes
          at once.
        - Roles - A warning that the summary has is no longer repeated by the task
          of its module, or in that task's result. The warning about a running kube-proxy
          or Felix appears once for all nodes. Your own tasks keep their warnings.
        - Roles - With ``node_probe_expectations``, a run that sets sysctls without
          a guard warns about that.
      release_summary: A rollback undoes only what its run wrote, and a review shows
        all that its write does. Nodes can keep kube-proxy and use the rest.
    fragments:
      - 0.12.0.yml
      - awx-and-gitlab.yml
      - causes.yml
      - explain.yml
      - heal.yml
      - journal.yml
      - kept-proxy.yml
      - manual.yml
      - molecule-kept-proxy.yml
      - molecule-required-check.yml
      - same-machine.yml
      - shorter-review.yml
      - undo.yml
      - verdicts.yml
      - whole-review.yml
    release_date: '2027-01-04'
  0.13.0:
    changes:
      breaking_changes:
        - All (can change rules) - A NAT address or port range that the CNI's own
          masquerading has overruled starts to work, because Calico's jump moves above
          that rule. Servers outside then see the address in your inventory. Run the
          review first, which shows this. To keep the old source, remove the NAT address.
          To keep the jump at the end, set ``insert_mode`` to ``append``.
        - All (can change rules) - Hand-written objects get two more defaults of the
          API server. A port of an EndpointSlice without a name has the empty name,
          and is no longer ignored. A Service with two ``clusterIPs`` and without
          ``ipFamilies`` gets rules in both families.
        - Diagnosis (verify) - a node is ``broken`` if it stops all clients of a floating
          IP (``floating-ip-unreachable``), or if another node has that address (``floating-ip-taken``).
          To accept that, add the code to ``nodenet_ignore``.
        - Diagnosis (verify) - a node is ``broken`` if no rule leads a host port to
          its running pod, as after a flush. To accept that, add ``host-port-missing``
          to ``nodenet_ignore``.
        - Diagnosis (verify) - with ``node_kube_nat`` set to false, the rules of a
          kube-proxy that is down are compared, so the audit fails if they are stale
          or flushed. With correct rules, it is the warning ``agent-gone``.
        - Modules - A task fails before it writes, also in check mode, if a misspelling
          that it recognises would remove or redirect a rule of the node. This applies
          to inline objects and to files, and to the name of a pod that the export
          lacks while its floating IP leads to a pod that runs. Earlier releases warned
          and removed the rule. Correct the input, or set ``allow_empty`` to write
          it as it is.
        - Roles (review) - It is a loss if a run takes the effect from an entry that
          the inventory still has. For example, a blocked range covers a floating
          IP of another node, or the pod of a floating IP is now on a node that lacks
          the mapping. To accept that, add the address to ``nodenet_accept``.
        - 'Roles - with ``node_kube_nat: false``, a node on which kube-proxy runs
          forgets the Services that an earlier run has stored, and says so. Healing
          wrote their old endpoints whenever kube-proxy was down. To leave out the
          Services for one run and keep them stored, use ``--skip-tags kube_nat``.'
      bugfixes:
        - Change windows - A guard restores the sysctls of its run if kube-proxy or
          Felix has only restarted. If they stay because that program is new, ``not_restored``
          says so.
        - Change windows - A refused job, a mistyped command or a rollback with nothing
          to do hid an unfinished window.
        - Change windows - After ``write || rollback``, ``result.json`` said ``complete``
          and had lost the cause of the failure.
        - Change windows - The guard of a run with ``takeover`` restores its rules,
          also if kube-proxy or Felix has restarted. A readiness probe of Felix no
          longer makes any rollback of such a run leave its rules.
        - Change windows - The refusal to undo an older run advised ``--limit`` although
          no other node had that run. It now names the later run, and a way on.
        - Change windows - The summary of ``remove`` lists the files, the units and
          the agent that it deletes, and no longer what a write would install.
        - Change windows - a floating IP that returned to a node with an old rule
          for it was not tried, as if its pod were gone. The result now says that
          it still needs its route.
        - Change windows - a harmless write was undone if the test of a moving floating
          IP from another client ran out of time, as on a controller that was suspended.
        - Change windows - a rollback or write that cannot reach a node keeps its
          armed guard in ``result.md`` and ``result.json``.
        - 'Change windows - a rollback reads a large table of nftables mode back before
          it reports success. On a followed node, it also verifies the rules of a
          module that had ``verify: false``.'
        - Diagnosis (explain) - a drop in a prerouting chain of nftables is named
          as the cause. The answer said that no rule translates the request.
        - Diagnosis (explain) - a packet that circles between a node and its router
          got a Yes. It now gets a No with the code ``routing-loop``, and the range
          to add to ``calico_nat_service_loop_block_cidrs``. An unused port of a load
          balancer IP no longer gets a Yes when its packets leave the node.
        - Diagnosis (verify) - If a floating IP names a pod, a live audit reports
          differing rules. The node only got the verdict ``failed``, without a cause.
        - Diagnosis (verify) - ``floating-ip-dead`` was reported for a living pod
          in an archive of a node with Cilium or Open vSwitch, and for a pod that
          was restarting.
        - Diagnosis (verify) - a node whose Services are not compared was ``broken``
          if its only pod was an endpoint.
        - Diagnosis (verify) - an address that comes to a node or leaves it, such
          as a virtual IP, is only the note ``addresses-moved`` while no connection
          depends on it. The node was reported as ``differs``.
        - Diagnosis (verify) - an export that is older than the rules of an up-to-date
          kube-proxy no longer fails the audit. The warning ``export-old`` names the
          Services that were not compared. For a floating IP that the follower has
          moved, the warning is ``pod-moved``.
        - Diagnosis (verify) - with ``node_kube_nat`` set to false, an export without
          Services passes again, with a note.
        - General - A variable that resembles one of the collection gets no warning
          and stops nothing if the playbook, one of its roles or one of its templates
          uses it. Molecule accepts it, too.
        - General - with enforcing SELinux, the guard, the restore at boot and healing
          could not use iptables, ipset or nft. After a reboot, the node had no rules.
        - Modules - A diff and the counts in ``plan`` no longer have the rules whose
          only change is Felix's id in their comment. The written rules are the same.
        - Modules - On a node without Felix, a jump to Calico's chains is no longer
          drift in a place with the same effect. A run could move it behind the CNI's
          masquerading, and so end a working NAT address.
        - Modules - With a stored ``takeover``, healing and the follower also move
          a misplaced jump while Felix runs.
        - Modules - ``calico_masq`` accepts an empty list of pools on a node that
          has none.
        - Modules - a newer export that gives Calico's modules the same rules is no
          change, and arms no guard.
        - Modules - a tool that succeeds without its output is an error. It counted
          as an empty rule set, so the rollback of a first write could report success
          and leave the rules.
        - Molecule - A floating IP fails if its pod runs on a host that lacks the
          mapping. No node got its rule, and the scenario passed.
        - Molecule - A floating IP that two entries or Pods of a host give to different
          pods fails in either order, also on a host without a container. The failure
          names both, and says what to do.
        - Molecule - The base has kube-proxy's rules where its own variables keep
          kube-proxy. A change that took the Services over showed all of them as new,
          and their expectations as repaired.
        - Roles (review) - A pinned run is refused if it would leave a sysctl, a file,
          a unit, a package or the node agent in another state than reviewed. In 0.12.0,
          a reviewed change of a unit allowed any other change of it, including its
          removal.
        - Roles (review) - A plan pins the end state of the host instead of the names
          of its changes. A pinned run repairs drift that its review did not show,
          such as ``ip_forward=0`` from an earlier task. In 0.12.0 it was refused,
          and left the pods cut off.
        - Roles (review) - A review shows that br_netfilter is loaded if a missing
          package may bring it.
        - Roles (review) - A sysctl is said to repair an expectation only if it concerns
          forwarding or bridges in that address family, and if the node has stopped
          the packets before.
        - Roles (review) - If a new pool masquerades connections that kept their source,
          for example those that ip-masq-agent exempts, the summary names their destinations.
          It did so only while such a connection was open.
        - Roles (review) - the reason of an unmet expectation named the last node
          of the path, also for a rule of the first one.
        - Roles - After a refusal that a play has rescued or ignored, later uses of
          a role are judged on their own again, as in 0.11.0. A batch that is not
          confirmed still stops the whole command.
        - Roles - Registered results have their ``warnings`` again, as in 0.11.0.
        - Roles - a Calico module that has neither input nor rules is left out. It
          failed after the earlier modules had written. A module that lacks its input
          or its pools now stops the role before its first write.
        - Roles - installing packages no longer lets ``needrestart`` restart other
          services.
      minor_changes:
        - Change windows - A rollback that leaves rules to a running kube-proxy or
          Felix has the outcome ``rules left``, and is not ``complete``.
        - Change windows - A run stays undoable while it has rules that its rollback
          has left to kube-proxy or Felix. A second rollback restores them, with ``takeover``
          or after that program has stopped. ``commit_guard`` returns the outcome
          ``rules_left`` for such a run.
        - Change windows - Each command that writes keeps its result in ``runs/``
          under its run id. ``result.md`` and ``result.json`` also have each earlier
          window that is unfinished or can be undone. ``result.json`` has format 4.
        - Change windows - The result of a write names the nodes that its undo leaves
          without rules, and what the undo does not take back.
        - Change windows - ``commit_guard`` returns ``reason`` if the node has already
          rolled back because of a broken connection, and the result of the write
          says so.
        - Change windows - ``commit_guard`` returns ``rules_before``, the modules
          that had rules before the run.
        - Change windows - before its first guard with a new agent or interpreter,
          a node starts the agent as the timer would, and lets it read the rules.
          If that fails, the node gets no rules, and the error names the cause.
        - Change windows - the result has a command for the console of each node whose
          guard stays armed. ``result.json`` has format 3, whose guards also have
          ``controller``, ``state_dir`` and ``python``.
        - 'Change windows - with ``node_kube_nat: false``, a pin holds while each
          node makes the planned changes and has no other losses, whatever else changes
          in the cluster. ``plan.json`` has format 12. Older plans pin all objects.'
        - Change windows - with ``node_probe_expectations``, a node undoes a write
          that has broken one of its own expected connections within 15 seconds, also
          if the controller is killed, frozen or locked out. It does not wait for
          slow probes. A connection that depends on another node of the batch still
          waits for the controller or the timer.
        - Diagnosis (explain) - follows the floating IPs of the inventory and of the
          nodes' rules to their pods, also without ``nodenet_via``. It reports a rule
          that is missing or leads elsewhere, and replies that bypass the rule. To
          find a floating IP that only rules show, it can read nodes that are not
          on the path, up to ``nodenet_max_nodes``.
        - Diagnosis (verify) - in IPVS mode, whole Services that a node lacks or still
          has are ``stale``, as in the other modes. They were ``missing`` or ``left-over``.
        - Diagnosis (verify) - warns of a pool, floating IP or blocked range that
          is without effect, and of pods that cannot reach the floating IP of another
          node (``without-effect``).
        - Input - if no host manages Services, ``nodenet_max_service_loss_percent``
          applies only if it is set.
        - Modules - A removal that leaves rules to kube-proxy or Felix warns if the
          node also has them in another backend or in nftables.
        - Modules - More misspellings get a warning, such as those of short keys and
          kinds, of ``ipMode``, of the name of a node, and in one of several EndpointSlices
          of a Service.
        - Modules - The options that only the collection sets are now the one option
          ``internal``. Tasks can still use their old names.
        - Modules - Values inside entries and objects get Ansible's conversions, so
          that ``"yes"`` is true and ``"8080"`` is a number.
        - Modules - ``ansible-doc`` shows less than 600 lines for each module that
          writes rules, and begins with what a task needs and replaces. The manual
          has the long explanations, and the fields of the results.
        - Modules - ``calico_masq``, ``floating_ip`` and ``service_loop_block`` warn
          about each entry that is without effect, and name the rule that wins and
          its program. The result ``entry_effects`` has the state of each entry.
        - Modules - ``floating_ip`` removes a single floating IP by its ``external``
          address alone.
        - Molecule - A red ``review.md`` begins with the edit that causes it and with
          the ways out. Longer traces are folded.
        - Molecule - The files of ``molecule_init`` pass the production profile of
          ansible-lint. New scenarios have their settings in ``config/settings.yml``.
          A ``settings.yml`` beside ``molecule.yml`` still works.
        - Molecule - ``review.md`` begins with a warning if the change sets or loses
          ``node_kube_nat`` with the value false.
        - Roles (persistence) - healing and the follower move a jump to Calico's chains
          if another program's rule above it has taken the effect from an entry.
        - Roles (review) - If a run takes the Services from kube-proxy or leaves them
          to it, the summary of the role and of ``plan`` begins with that, and names
          ``node_kube_nat``. In ``plan.json``, the entry has the kind ``writer of
          Services``.
        - Roles (review) - The Markdown of a refused plan names the refused edits
          before the command that accepts them.
        - Roles (review) - The refusal of a stale pin says whether the node or the
          input has changed. It names the Services that differ, those with other endpoints,
          and the runs that have written on the node since the review.
        - Roles (review) - The summary says once if a new pool changes nothing, because
          the CNI already does the same. A NAT address that starts to work because
          Calico's jump moves has its own line, with the source that servers will
          see.
        - Roles (review) - The summary, its files and JUnit warn about each pool,
          floating IP and blocked range that is without effect, also if nothing changes.
          They name the rule that wins, its node and its program. A real run without
          a summary prints the warnings of each node.
        - Roles (review) - ``plan.json`` has format 13. Plans of older releases pin
          as before.
        - Roles - the installation of the units makes the same check as a guard, and
          warns if they cannot read the rules. The node agent has the new command
          ``check`` for this.
        - Roles - the units at boot also precede k3s, RKE2, k0s and MicroK8s, and
          all units start through ``/usr/bin/env``. The first run rewrites the units,
          and restarts ``nodenet-follow``.
      release_summary: Each pool, floating IP and blocked range has its effect, or
        the collection says why not. Beside kube-proxy, a nightly run or audit reports
        only real changes and outages. A node rolls back a broken write without the
        controller, also with SELinux.
    fragments:
      - 0.13.0.yml
      - effects-audit.yml
      - effects-modules.yml
      - effects-review.yml
      - explain-floating-ips.yml
      - left-rules.yml
      - module-pages.yml
      - molecule-repository.yml
      - nights-audit.yml
      - nights-review.yml
      - nights-runs.yml
      - own-input.yml
      - own-trials.yml
      - pinned-end-state.yml
      - selinux.yml
      - tried-guard.yml
      - window-record.yml
    release_date: '2027-01-04'
  0.14.0:
    changes:
      release_summary: One engine conducts each change, and the steps that only the
        collection uses are private.
    fragments:
      - 0.14.0.yml
    release_date: '2027-01-05'
