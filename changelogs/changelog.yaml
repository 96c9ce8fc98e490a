---
ancestor: null
releases:
  0.1.0:
    changes:
      major_changes:
        - calico_masq, floating_ip, service_loop_block - write Felix's rules for outgoing
          NAT, floating IPs and unused service addresses.
        - collect - saves cluster and nodes in one archive. ``verify`` and ``explain``
          read this archive and support bundles.
        - explain - says why a pod, a node or an address cannot reach a Service.
        - follow - installs a service that keeps the rules up to date instead of kube-proxy.
        - kube_nat_chains - writes the service rules of kube-proxy in iptables or
          nftables mode, and switches between the modes without failed connections.
        - nftables_readiness - lists what changes on a node when kube-proxy switches
          to nftables mode. ``ipvs_cleanup`` removes what IPVS mode leaves behind.
        - plan, apply, rollback, remove - show what a change does to connections,
          and apply it in batches. A node rolls itself back unless the change is confirmed.
        - verify - audits nodes in iptables, nftables or IPVS mode, also while the
          cluster changes. It also finds rules of other programs, routes, sysctls
          and flows that break services.
      minor_changes:
        - input files - can be UTF-16, compressed, or surrounded by shell prompts.
        - merge_reports - combines the ``verify.json`` files of several audits, such
          as the slices of a job.
        - modules - detect the versions and options of kube-proxy and Felix.
        - packet_trace - follows a packet and its reply through iptables, nftables,
          IPVS, routes and sysctls.
        - persistence - restores the rules after a reboot or a flush.
        - plan, apply - ``nodenet_refuse`` forbids effects on connections. With ``nodenet_current_endpoints``,
          a plan stays valid while pods move.
        - playbooks - work with the inventory of kubespray, and warn about misspelled
          variables.
      release_summary: Audits, explains and writes the iptables, ipset and nftables
        state of kube-proxy and Calico's Felix on bare-metal Kubernetes nodes, and
        audits IPVS mode. Several builds have this version number. This section describes
        the last one, and the porting guide of 0.2.0 has the steps for the earlier
        ones.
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
        - 'Early builds of 0.1.0 - the entries that begin with "Early builds" apply
          if your ``plan.json`` has ``"plan_format": 1``, or if the files in ``/var/lib/nodenet/applied``
          on a node have ``"version":1``. Those that begin with "First build" apply
          if these files also have the key ``witnesses``, or if the installed collection
          has no module ``packet_trace``.'
        - Early builds, cluster directories - ``.txt`` files with objects and files
          in UTF-16 are now read too. Remove old copies of exports from the directory.
        - Early builds, follow - metrics now have kube-proxy's label ``ip_family``
          for version 1.33 and later. Check your queries.
        - Early builds, follow - the documented commands left the administrator's
          key in ``follow.kubeconfig``, readable by all users. Delete that file, and
          use the playbook ``follow``, which gives nodes a token that can only read.
          If you manage their rights yourself, apply ``rbac.yml`` again, because nftables
          mode now reads ServiceCIDR objects.
        - Early builds, kube_nat_chains - if you remove an option from a task, the
          node no longer keeps its old value. Add options that you passed only once
          to the inventory. Early builds did not record which options a task has set,
          except the first build with ``remember``. So run the unchanged task once
          before you remove an option, or set the option to the value that you want.
        - Early builds, kubeconfigs - with several files in ``KUBECONFIG``, the first
          current context now counts, as in kubectl, instead of the last one. Check
          which cluster your jobs read.
        - Early builds, nftables_readiness - run it again before you switch modes.
          It now also finds sets that crash the nft of kube-proxy.
        - Early builds, role node - variables of the inner roles, such as ``kube_nat_refuse``
          or ``kube_nat_cluster``, were ignored. They now have precedence over the
          ``node_`` variables. Remove those that you do not want.
        - Early builds, verify - a node in IPVS mode can now differ instead of being
          ``not compared``. So can a node whose service rules of another mode or iptables
          backend lead to other endpoints.
        - Early builds, verify - allow its user the verb ``watch`` in addition to
          ``list``. The verdict ``broken`` now fails the playbook. To fail only as
          before, set ``nodenet_fail_on`` to ``[differs, failed]``.
        - Early builds, verify - with ``nodenet_saves``, a cluster without Services
          or EndpointSlices now gives ``not compared`` instead of an error. To fail
          in that case, add this verdict to ``nodenet_fail_on``.
        - First build, commit_guard - a guard that this build has armed cannot roll
          back nftables mode. Confirm that run or roll it back before you switch to
          that mode.
        - First build, floating_ip - floating IPs of Pods were enabled by default,
          and now follow Felix's setting ``floatingIPs``. A node that has them keeps
          them, with a warning, until you set ``enabled`` (in roles, ``calico_nat_floating_ip_enabled``).
          Without ``remember``, this holds only while no FelixConfiguration disables
          them.
        - First build, persistence - if another early build installed its agent on
          a node whose files have the key ``witnesses``, run the role ``persistence``
          now. That agent restores nothing after a reboot.
      minor_changes:
        - plan, verify - the version in ``plan.json``, ``verify.json`` and the reports
          identifies the release. Plans, reports and archives of 0.1.0 are still accepted.
      release_summary: Playbooks, inventories and stored files of 0.1.0 keep working,
        and nodes need no preparation. If you use an early build of 0.1.0, read the
        porting guide.
    fragments:
      - 0.2.0.yml
    release_date: '2026-12-26'
