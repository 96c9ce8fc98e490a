---
ancestor: null
releases:
  0.1.0:
    changes:
      breaking_changes:
        - All (can change rules) - An option that you no longer pass loses its value,
          so put each one into the inventory. Variables such as ``kube_nat_cluster``
          win over those of the role ``node``. Floating IPs of Pods follow Felix's
          setting, unless you set ``calico_nat_floating_ip_enabled``.
        - Follow - Delete any ``follow.kubeconfig``, in which all users can read the
          administrator's key. In queries of metrics, allow for the label ``ip_family``.
        - 'Input - Remove old exports from a cluster directory, because ``.txt`` and
          UTF-16 files count. If ``KUBECONFIG`` lists several files, the first current
          context wins: check which cluster you read.'
  0.2.0:
    changes:
      breaking_changes:
        - All (can change rules) - A node without Felix follows ``nftablesMode`` of
          the FelixConfiguration. To stay on iptables, set ``dataplane=iptables``.
        - Roles - If a node has lost an IPv6 route from router advertisements, set
          ``accept_ra=2`` on that interface, wait for the route, and run ``prepare``.
  0.3.0:
    changes:
      breaking_changes:
        - Input - If you rely on ``ALL_PROXY``, or on ``NO_PROXY`` against a kubeconfig's
          ``proxy-url``, set the option ``proxy`` or ``no_proxy``. For a slow login,
          raise ``timeout``.
  0.4.0:
    changes:
      breaking_changes:
        - All (can change rules) - With ``exclusions=pools_and_hosts`` on Calico 3.31
          and 3.32, packets to a Node without Calico's address annotations are masqueraded.
          To prevent that, list its addresses in ``hosts``.
        - Change windows - Keep ``group_vars`` and ``host_vars`` beside the inventory.
          If a probe takes longer than ``nodenet_node_timeout``, raise that. If a
          slice of a job can have no host, set ``nodenet_slice=true``.
  0.5.0:
    changes:
      breaking_changes:
        - 'All (can change rules) - Options of kube-proxy that you do not set follow
          its ConfigMap, and a change of ``mode`` keeps the old options. Set each
          value that must stay, such as ``nodeport_addresses: []``.'
        - All (can change rules) - ``[]`` means no addresses in ``kube_nat_allowed_external_ips``,
          ``kube_nat_node_addresses`` and ``calico_nat_host_ips_addresses``. For the
          old result, remove the variable.
        - Input - Apply the ClusterRole in ``docs/security.md`` again, because the
          collection lists and watches more kinds.
        - 'Input - Credentials go only over TLS, unless you set ``api_key`` and an
          ``http://`` URL in ``host``. With ``ca_cert``, the server is verified unless
          you set ``validate_certs: false``. In a kubeconfig, write booleans without
          quotes, and remove empty keys. It must be writable to renew OIDC tokens.'
        - 'Modules - A new floating IP deletes untranslated UDP flows to it. To keep
          them, set ``conntrack_cleanup: false``.'
        - 'Modules - In a cluster with only IPv4, the Calico modules write IPv6 chains
          only with ``families: [ipv4, ipv6]``. Remove old ones with ``state: absent``
          and ``families: [ipv6]``.'
  0.6.0:
    changes:
      breaking_changes:
        - All (can change rules) - Remove host bits from blocked ranges, also in your
          BGPConfiguration. Like Felix, the module ignores such an object, and removes
          all blocks.
        - Change windows - The rollback of a run that an older version has made can
          miss later changes, entries set with ``exclusive=false``, and Calico's nftables
          tables. Audit the nodes afterwards.
        - 'Modules - Write once before kube-proxy or Felix starts again, because their
          tools can crash on the old sets. Where a stopped Felix has left its chains,
          that needs ``takeover: true``. With nft 1.1.2 or later, it needs ``CAP_SYS_ADMIN``,
          and ``user.max_net_namespaces`` above 0.'
        - 'Roles (review) - In ``nodenet_refuse``, replace ``dropped`` and ``rejected``
          with ``losses``, or you miss losses such as a deleted Service. A preview
          then also refuses effects that it cannot compute: complete its input, and
          give it the output of ``kustomize build``, not patches.'
  0.7.0:
    changes:
      breaking_changes:
        - Follow - If you have replaced a token by deleting its Secret, replace it
          again, because the cluster may have issued the same one.
        - Modules - Null, an empty string or an undefined variable fails a run instead
          of removing entries or lifting a restriction. Write ``[]``, or leave the
          variable out. If only some hosts define a value, write ``{{ name | default(none)
          }}``.
  0.8.0:
    changes:
      breaking_changes:
        - Follow - An export does not update a node whose follower is stopped. Start
          the follower, or read the cluster from the API.
  0.9.0:
    changes:
      breaking_changes:
        - 'All (can change rules) - Inline data takes what it lacks from the export:
          version, dataplane, node name, configuration, and the endpoints of ``kube_nat_services``.
          A ``KubeProxyConfiguration`` or a kubeadm file in the input counts, too.
          To keep an old value, set its variable, such as ``kube_nat_endpoint_slices:
          []`` or ``kube_nat_detect_local``.'
        - Follow - Run the playbook ``follow`` while the API is reachable, before
          the next review. Its user must be allowed to list Secrets in ``kube-system``.
          Run ``collect`` again to audit the follower from an archive.
        - 'Molecule - The scenario fails for wrong pools, NAT addresses, floating
          IPs and ``nodeport_addresses``: correct them. For an intended ``node_state:
          absent``, add ``"HOST: removal"`` to the setting ``skip``.'
        - 'Roles (review) - An expectation must work along its whole path, and a forbidden
          connection must fail at each address. For a Service with the traffic policy
          ``Local``, set ``frontend: load_balancer``, and have a node with an endpoint
          in ``via``.'
        - Roles (review) - In scripts, read ``entries`` or ``groups`` of the plan's
          JSON, not ``changes`` or the Markdown.
        - Roles - If ``kube_nat_detect_local`` has two networks of one family, replace
          them with one that covers both.
  0.10.0:
    changes:
      breaking_changes:
        - All (can change rules) - Healing and runs remove a member with ``nomatch``
          that you have added to one of the collection's sets. Put such an exception
          into the inventory.
        - Molecule - Tasks, lookups and inventory scripts cannot use ``ssh``, nor
          sockets on localhost. Tag such tasks with ``molecule-notest``, and give
          the scenario their data in files. Give a task of more than 30 minutes a
          ``timeout``. Add any ``collections_path`` to ``molecule.yml``.
        - Roles (review) - Each review replaces the saved plan, so copy one that you
          still need. Give the review and the write the same variables, best in the
          inventory, or the pinned write stops.
  0.11.0:
    changes:
      breaking_changes:
        - Follow - The follower sets kube-proxy's timeouts of connection tracking.
          To keep your own, set their keys in ``follow_conntrack_timeouts`` to 0.
        - 'Molecule - If losses are refused, a change fails if it has no review, or
          no longer reaches a host. Accept that with ``Accept-Loss: no-review``, or
          with the host''s name.'
        - Roles - A run fails on a node with the armed guard of another run. If your
          play arms that guard, name it in ``node_guard``.
  0.12.0:
    changes:
      breaking_changes:
        - Change windows - If an AWX workflow rolls a failed write back, end it with
          a job that fails. Otherwise it stays green.
        - Change windows - If you have copied the example inventory, remove ``nodenet_serial``
          and ``nodenet_commit_confirm_timeout``. Default batches have no more nodes
          than forks; for larger ones, raise ``--forks``.
        - Change windows - ``remove``, ``rollback`` and ``commit_guard`` leave the
          rules of a running kube-proxy or Felix alone. To change them anyway, set
          ``node_takeover``, or ``takeover`` in the task.
        - Molecule - Move your CI files away, run ``molecule_init`` again, and protect
          the job that reaches the cluster as ``docs/ci.md`` says. The old jobs have
          security faults.
        - Roles - A batch that fails ends the play for all hosts, and no later play
          of the command writes. Put ``flush_handlers`` before the role, and try again
          with a new command. Keep ``serial`` if your play drains nodes.
  0.13.0:
    changes:
      breaking_changes:
        - 'All (can change rules) - A NAT address that the CNI''s own masquerading
          has overruled starts to work, so servers outside see it. To keep the old
          source, remove the NAT address, or set ``insert_mode: append``.'
        - All (can change rules) - In hand-written objects, a port of an EndpointSlice
          without a name counts, and a Service with two ``clusterIPs`` gets rules
          in both families. Remove what you do not want.
        - 'Diagnosis (verify) - An audit also fails for floating IPs that are unreachable,
          taken or dead, for missing host ports, and for wrong rules of kube-proxy
          with ``node_kube_nat: false``. To accept a finding, add its code to ``nodenet_ignore``.'
        - Modules - A task fails if its input has a misspelling that would remove
          a rule, lacks a kind of object, or has lost ``default/kubernetes`` or all
          of ``kube-system``. Correct the input, or pass ``allow_empty`` for one run.
          Remove ``kube_nat_allow_empty`` and ``nodenet_allow_empty`` from the inventory,
          because they switch these checks off.
        - 'Roles - With ``node_kube_nat: false``, a node with kube-proxy forgets its
          stored Services. To leave them out for one run, use ``--skip-tags kube_nat``.'
  0.14.0:
    changes:
      breaking_changes:
        - 'All (can change rules) - Calico''s jump stays below a chain that gives
          some pods a source address of their own, and the run warns. To put it above,
          also after a flush, set ``insert_mode: overrule``.'
        - 'All (can change rules) - If neither the node nor kube-proxy''s ConfigMap
          shows ``detect_local``, it follows from the pools or podCIDRs. Other clients
          of cluster IPs are then masqueraded, and audits report a difference until
          the next write. For the old rules, set ``kube_nat_detect_local: {cidrs:
          []}``.'
        - All (can change rules) - If the export has Nodes, a host is the Node that
          has its name, or else its address. Any other host is skipped. To choose
          the Node, or for one that has not joined yet, write out its name in ``node_name``;
          ``{{ inventory_hostname }}`` is not enough. Clean a host that has got rules
          by mistake with ``metal.nodenet.remove``.
        - 'All (can change rules) - If the export lacks that ConfigMap, a new node
          takes kube-proxy''s options from other nodes, also beyond ``--limit``, and
          fails if they disagree. To get a default, set it, as in ``kube_nat_nodeport_addresses:
          []``.'
        - All (can change rules) - In the roles, ``nodenet_cluster_file``, ``nodenet_cluster_objects``,
          ``nodenet_cluster_api`` and the source of the inventory plugin win over
          ``node_cluster``. To keep your file, remove these, or pass ``node_cluster``
          with ``-e``.
        - All (can change rules) - The roles ``kube_nat``, ``calico_nat``, ``prerequisites``
          and ``persistence`` also read the variables ``node_*``, and ``prerequisites``
          follows options such as ``kube_nat_mode``. To keep another value, set the
          role's own variable, such as ``kube_nat_state`` or ``prerequisites_layout``.
        - 'All (can change rules) - ``route_localnet`` is set only if node ports on
          localhost are set or detected. If clients use node ports at ``127.0.0.1``,
          as for a local registry, set ``kube_nat_localhost_nodeports=true`` first.
          If another program needs the sysctl, set it in your own file in ``/etc/sysctl.d``:
          ``prerequisites_route_localnet=always`` no longer keeps it on.'
        - Change windows - A plain ``rollback`` undoes only the last command of its
          ``nodenet_dir``, and nothing if that has changed nothing, or if another
          controller or your own ``commit_guard`` task has made a later run. Then
          set ``nodenet_rollback_run`` to the id that it prints, or to ``last_per_node``.
        - Change windows - If a job keeps ``last-run.json``, ``failed-attempts.json``
          or ``rolled-back.json`` for a later one, keep ``log.json``, which replaces
          them.
        - Change windows - If a probe refers to the loop variable ``nodenet_probe``,
          write the value into the probe. Replace ``--wait`` of the agent's command
          ``roll-back`` with ``--deadline``.
        - Change windows - In scripts, read the saved reports, because ``plan``, ``apply
          --check`` and ``remove --check`` print other text. Read ``earlier`` from
          ``result.json``, because the files in ``runs`` lack it. ``complete`` is
          also false if your own task has failed; ``hosts`` has the outcome of the
          roles alone.
        - 'Change windows - Your own ``node_guard`` replaces the guard of ``apply``.
          To keep that guard, set ``nodenet_commit_confirm: true``.'
        - Change windows - ``apply`` and ``remove`` change no node if they cannot
          read one of their hosts. Leave that host out with ``--limit``.
        - Diagnosis (explain) - Replace the variable ``service`` with ``destination``.
        - Diagnosis (verify) - An audit fails if an entry of ``node_expect`` is not
          met, or if a foreign rule keeps pods from reaching themselves through a
          Service. To accept that, add ``expectation-fails``, ``forbidden-open`` or
          ``unmasqueraded`` to ``nodenet_ignore``. With ``nodenet_connect``, it opens
          the expected connections, also the forbidden ones.
        - Diagnosis (verify) - An audit fails if it cannot compare rules that a node
          uses. For the old behaviour, set ``nodenet_fail_on``, or ``fail_on`` of
          ``plan_report``, to ``[broken, differs, failed]``. If ``nodenet_ignore``
          has ``not-compared``, add ``unused-not-compared``.
        - Follow - Run the playbook ``follow`` again before you use ``announce``,
          because the follower needs the right to send ARP.
        - Follow - The follower opens the ports 10256 and 10249 only on a node whose
          Services it follows. To monitor it elsewhere, set ``follow_healthz_bind_address``
          and ``follow_metrics_bind_address`` to other ports.
        - Follow - The role ``follow`` needs ``follow_token``. If you have used it
          without one, run it with a token, or run the playbook ``follow``, on all
          these nodes. Then replace the credentials of your kubeconfig, because root
          on each node could read them.
        - General - The filters ``read_plan``, ``differing_hosts``, ``cluster_source``
          and ``route_localnet`` are gone. Pin a run with ``nodenet_plan``, and take
          ``differing_hosts`` from the result of ``plan_report``. The roles select
          the source and set the sysctl themselves.
        - General - The modules ``change_step``, ``collect_archive``, ``explain_step``,
          ``follow_configuration``, ``persist_rules``, ``prepare_node`` and ``run_code``,
          and the filter ``api_access``, are private. Use the roles ``persistence``,
          ``prerequisites`` and ``follow``, or the playbooks ``collect`` and ``explain``.
        - 'Input - Delete ``nodenet_max_service_loss_percent``, ``nodenet_overlaps``,
          ``nodenet_service_cidrs`` and ``nodenet_node_networks``, the options of
          ``cluster_snapshot`` with these names, and each use of its result ``lost_services``.
          A run of a role judges each loss instead. If your own task gives a snapshot
          to ``kube_nat_chains``, set ``refuse: [losses]`` there.'
        - Input - Quotes or brackets around a single path are removed. For a file
          that has them in its name, write ``./[name]``.
        - 'Modules - A task without ``refuse`` fails if it would lock Ansible out,
          block the pods, or block a network that the node routes to. ``kube_nat_chains``
          and ``calico_host_ips`` fail if their list comes from the item of a loop:
          put all entries into one task. For the old behaviour, set ``refuse: []``.'
        - 'Modules - A task without ``remember``, and the roles ``kube_nat`` and ``calico_nat``,
          update a last-applied configuration that the node has, so healing and a
          reboot keep their write. Such a task must cover all stored ``families``.
          To stop storing a module, run ``node_agent`` with ``state: forgotten``.'
        - 'Modules - Delete ``calico_nat_service_loop_block_strict``, and the option
          ``strict`` of ``service_loop_block``, because a range that blocks pods is
          refused by default. Delete the option ``details`` of ``plan_report``: its
          page and ``plan.json`` name the chains and sets.'
        - 'Modules - In a loop, also in one around an include, ``floating_ip``, ``calico_masq``
          and ``service_loop_block`` keep the entries that the task does not name.
          For the old behaviour, set ``exclusive: true``.'
        - Modules - ``kube_nat_chains`` fails if ``services`` would lose their endpoints
          because ``endpoint_slices`` is not set. To remove them, set it to ``[]``.
        - Molecule - Move a ``settings.yml`` beside ``molecule.yml`` to ``config/settings.yml``.
        - Roles (review) - A run is refused if a new blocked range contains a network
          that the node routes to, or if ``bridge-nf-call-iptables`` would cut off
          the guests of a bridge. If you intend that, add the range or the bridge
          to ``nodenet_accept``.
        - 'Roles (review) - A run is refused if it goes back to older objects, or
          lets in clients that a rule of the node blocks. For the old behaviour, set
          ``node_accept: [older-objects, blocked-clients]``.'
        - Roles (review) - A run is refused if two hosts are one machine, or if a
          host's ``ansible_host`` belongs to another Node. Correct the inventory,
          or set ``node_name``.
        - Roles (review) - Check mode and real runs create ``.nodenet`` beside the
          inventory. For another place, set ``nodenet_dir``.
        - 'Roles (review) - Losses of an edit or of a partial export are refused by
          default, and the refusal prints the ``nodenet_accept`` that lets them through.
          That includes a Service or floating IP that takes an address and port in
          use. For the old behaviour, set ``node_refuse: []``. If you have set that
          only to spell out the default, remove it.'
        - Roles (review) - The lists in ``nodenet_refuse``, ``node_refuse``, ``kube_nat_refuse``
          and ``calico_nat_refuse`` add up. To refuse an effect for one role only,
          name it only in that role's variable.
        - Roles (review) - ``plan`` ignores ``nodenet_planned_input``. To compare
          the nodes with the objects of a plan, run the write with ``--check`` and
          ``-e nodenet_plan=FILE``.
        - 'Roles - A write opens real connections: those of ``node_expect``, which
          ``rollback`` also tries, and from pods to the cluster''s DNS and API server.
          To send nothing, set ``node_probe_expectations: false``, in the review as
          in the write.'
        - 'Roles - At boot, the node agent switches IPv4 forwarding on again if another
          file has overridden it. To prevent that, set ``prerequisites_ip_forward:
          false``, and remove the line from ``/etc/sysctl.d/90-nodenet.conf``.'
        - 'Roles - Each write has a first node, batches and a guard, and installs
          the node agent. So has ``prepare``; a removal has no guard. To write all
          nodes at once without a guard, set ``nodenet_serial: 100%`` and ``nodenet_commit_confirm:
          false``. Use the strategy ``linear``: with ``free``, a write has neither,
          and is refused if you have asked for them.'
        - Roles - IPv6 forwarding is switched on only in a cluster with IPv6. For
          the old behaviour, set ``prerequisites_ipv6_forwarding=true``.
        - Roles - Replace ``calico_nat_masq_dataplane`` and ``calico_nat_floating_ip_dataplane``
          with ``calico_nat_dataplane``. Replace ``kube_nat_state_dir``, ``calico_nat_state_dir``
          and ``persistence_state_dir`` in extra variables with ``node_state_dir``.
        - Roles - Replace the entry point ``modules`` of ``node`` with ``--tags kube_nat,calico_nat``,
          and ``units`` of ``persistence`` with that role. The tasks have other names,
          so replace ``--start-at-task`` with tags.
        - Roles - Run the role ``node`` or ``prepare`` once on each node, also on
          those that you have cleaned with ``remove``. That closes a node whose ``127.0.0.1``
          is open to other hosts.
        - Roles - The results ``kube_nat_result`` and ``calico_nat_*_result`` are
          gone. Read ``review.json`` or ``result.json``, or register the module's
          result in your own task.
        - Roles - ``nodenet_probes``, ``nodenet_probe_tasks``, ``nodenet_strict``,
          ``nodenet_serial``, ``nodenet_plan``, and ``changes`` in ``nodenet_fail_on``
          also apply to the roles, so a strict role needs a plan. If they are meant
          only for ``plan`` or ``apply``, pass them with ``-e``.
  0.15.0:
    changes:
      breaking_changes:
        - All (can change rules) - A floating IP gets no rule for an exported pod
          that its node lacks. Export again.
        - 'All (can change rules) - Each of Calico''s modules runs if its list is
          set. To ignore these lists as before, set ``node_calico_nat: false``.'
        - All (can change rules) - Egress entries and ``outgoing`` skip multicast,
          broadcast and the pod networks that a node shows, but no longer disabled
          pools without pods. If a run fails for a pod outside all known networks,
          add that network, or such a pool, to ``node_pod_networks``.
        - Change windows - After ``include_role``, a rollback needs ``nodenet_rollback_run``.
          ``roles`` and ``import_role`` keep the plain rollback.
        - Change windows - The undo of an edit keeps the present endpoints and other
          modules. For older objects, write their export. A rollback fails if it leads
          to ended pods, and a second one writes nothing.
        - Change windows - ``remove``, and closing node ports on localhost, are refused
          while connections use them. Drain the node, or accept the printed name.
        - Follow - It watches no Pods for entries that name them. Unless floating
          IPs come from annotations, remove ``nodenet_follow_floating_ips``, and run
          ``follow`` again. Nodes with another ``podLogsDir`` and no CNI cache need
          an export and a run for each pod.
        - Input - ``ports`` and ``to`` without a value are refused. So are multicast
          addresses, and a subnet's network and broadcast address.
        - Modules - A task that names pods installs the node agent, and starts ``nodenet-pods``.
          To avoid that, give ``internal`` or a network.
        - 'Modules - A task that would replace all entries of an earlier task fails.
          Set ``exclusive``, or for ``egress_nat`` ``refuse: []``.'
        - Modules - Beside Felix, ``mappings`` go into the table ``nodenet``. To compare
          Felix's own floating IPs, give the Pods.
        - Molecule - A loss of a changed task needs ``Accept-Loss``. To run your playbook
          in an older scenario, set ``playbook`` in ``config/settings.yml``.
        - 'Molecule - A playbook that flushes kube-proxy''s rules fails. Without kube-proxy,
          set ``node_kube_nat: true``.'
        - Roles - A plain accepted name that stays in your variables covers only its
          first loss. To cover all, end it with ``*``.
        - Roles - A review fails where Felix would stop the write. Use the setting
          of Calico that it names.
        - Roles - A run fails if a node has entries without a variable. Set that list
          to ``[]``, or switch its module off.
        - 'Roles - A running kube-proxy keeps its Services, unless the follower is
          installed, and a run without a cluster no longer fails. For the old behaviour,
          set ``node_kube_nat: true``. It and ``node_calico_nat`` have no default
          for your templates.'
        - Roles - Accept these new losses with ``nodenet_accept``. They are an egress
          entry that overtakes another, ``keep`` without ``to`` or for connections
          in use, ``outgoing`` with an unanswered address, and another machine's address.
        - 'Roles - An empty ``nodenet_refuse`` no longer lifts the default gate. Use
          ``node_refuse: []``.'
  0.16.0:
    changes:
      breaking_changes:
        - All (1st step) - Before you upgrade, write the plans that you have reviewed,
          and confirm or roll back each run whose guard is armed. A new version refuses
          the plans of another one, and may be unable to write under its guard.
        - All (2nd step) - Upgrade all controllers. Review with ``--check --diff``
          before you write, and read the summary and the warnings. The review stops
          at each value that is no longer valid, and warns about each variable that
          no longer exists.
        - 'All (can change rules) - Ingress entries also close IPv6 where ``disable_ipv6``
          is set, because one interface can still have it. Allow your IPv6 clients,
          and write again. ``node_families: [ipv4]`` leaves IPv6 open.'
        - All (can change rules) - Ingress entries let in all addresses of nodes,
          the source addresses of pods, and DHCP replies. Write each node once. Until
          then, its audit fails.
        - 'All (can change rules) - The subnets of nodes, and pools that can give
          pods no addresses, no longer count as pods. Add such clients to ``allow``.
          Connections to them get the egress address, unless an entry has ``address:
          keep``. Those into a ``from`` around the podCIDRs keep their source.'
        - Change windows - A rollback that would lock Ansible out is refused. If you
          have a console, use the command that it prints.
        - Change windows - After a successful run without changes, a plain ``rollback``
          exits with 2. Name the run in ``nodenet_rollback_run``.
        - Diagnosis (audit) - ``verify`` fails if the pod of a floating IP stays on
          no node, or on two. If a pod may be absent, add ``floating-ip-without-pod``
          to ``nodenet_ignore``.
        - Input - If a route matches a secret, export again, and change the secret
          if it was committed.
        - 'Modules - A task fails if it would remove an entry that a role has written.
          Set ``exclusive: false``, or ``refuse: []``.'
        - 'Modules - An ingress edit is refused if it takes access from an allowed
          network or a connected client, or if its new entry protects nothing. Accept
          it, or set ``refuse: []`` in a task. Up to four small networks are added
          without a question, unless you set ``node_refuse: [losses]``.'
        - Modules - ``0.0.0.0`` and ``::`` are invalid in ingress entries. Add ``/0``
          in ``allow``, and leave out such an ``address``.
        - 'Modules - ``refuse: [losses]`` refuses the same losses as a role, and each
          list but ``[]`` refuses a lockout. For the old behaviour, set ``refuse:
          []``.'
        - Molecule - Earlier logs of the CI job can have decrypted values. Delete
          these logs, and change the secrets.
        - Molecule - Own tasks get the role's verdict, under ``node_refuse``. A deleted
          task and a floating IP that gets a made-up pod are losses. Accept them with
          ``Accept-Loss``.
        - Roles (review) - A review fails if an expectation names something that does
          not exist. Correct it, or accept its name.
        - Roles - A new floating IP in a pool of pods is refused, and so is a new
          pool that covers one. Choose another address, or accept it.
        - Roles - A null or misspelled ``node_ingress`` stops a run. Correct it, or
          write ``[]``.
        - Roles - A run with ingress entries fails if it cannot know a node, or if
          a node beyond ``--limit`` would drop a new source address. Put all nodes
          into the play, or gather their facts before your own task.
        - Roles - Run the role ``node`` once on each node with ingress entries, or
          ``follow`` if ``node_persistence`` is false. Until then, its ports are open
          during each boot.
        - Roles - ``nodenet-pods`` runs wherever stored entries have rules in the
          table ``nodenet``, and takes back changes by hand. To open a port, use ``open-filter``.
        - Roles - ``remove`` removes all that a node has stored, whatever the variables
          say. To keep a part, skip its tag in the role.
      bugfixes:
        - Modules - Healing restores single rules in Calico's chains, and starts ``nodenet-pods``.
          A damaged file stops only its own module.
        - Roles (review) - A misspelled pod is always a loss. A new node, a new pool
          or a reboot is no longer drift.
        - Roles - A write without an export also tries the cluster's DNS and API server.
      minor_changes:
        - Diagnosis (audit) - An audit without variables compares each node with what
          it has stored.
        - Diagnosis (audit) - ``verify`` lists each way into the nodes, and the clients
          that reach it.
        - Roles (review) - A review shows the ways in that open or close. An ingress
          entry can have a ``name``.
        - Roles - The node agent's command ``open-filter`` ends a lockout. The tags
          ``ingress`` and ``egress`` select these entries.
        - Roles - Writes are faster, and have half as many tasks, some with new names.
          One root process serves a node's write, and the controller keeps bytecode
          in ``~/.ansible/nodenet-code``.
      release_summary: A closed port stays closed, and an address stays with its pod.
        To upgrade, begin with the 1st and 2nd step below. Then follow the porting
        guide of each version after yours.
      security_fixes:
        - Input - An export has no values of the headers and query parameters that
          routes match. ``export`` replaces no file that is not an export.
        - Modules - A user of a node can no longer pass a namespace off as a pod,
          and take its floating IP.
        - Modules - Each change of the table ``nodenet`` is repaired, and the connections
          that got in meanwhile are ended.
        - Modules - Entries follow their pods while a run writes other modules, and
          while ``/run`` is full.
        - Molecule - The log and the reports have no diffs, loop items or output of
          your other tasks. With a vault password, they also lack error messages.
          ``NODENET_FULL_OUTPUT=true`` prints everything.
        - Roles - The new unit ``nodenet-filter.service`` loads the ingress filter
          at boot, before the network starts.
    fragments:
      - 0.16.0.yml
      - boot.yml
      - conductor.yml
      - exposure.yml
      - follower.yml
      - gate.yml
      - node.yml
      - plan.yml
      - pods.yml
      - pods.yml
      - publish.yml
      - roles.yml
      - service.yml
      - start.yml
    release_date: '2027-01-10'
