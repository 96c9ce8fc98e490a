---
release_summary: >-
  Audits, explains and writes the iptables, ipset and nftables state of kube-proxy and Calico's Felix, and audits IPVS
  mode. The entries name what differs from the releases e3e5924 and 947f4d8.
major_changes:
  - >-
    verify - is right while the cluster changes. Allow its user the verb ``watch`` beside ``list``.
  - >-
    verify - also finds rules of other programs, routes, sysctls and flows that break services. The new verdict
    ``broken`` fails the playbook. To fail only as before, set ``nodenet_fail_on`` to ``[differs, failed]``.
  - >-
    verify - audits IPVS mode, so such nodes can differ instead of being ``not compared``.
  - >-
    explain - a new playbook that says why a pod, a node or an address cannot reach a Service.
  - >-
    collect - a new playbook that saves cluster and nodes in one archive. ``verify`` and ``explain`` read it, and
    support bundles.
  - >-
    kube_nat_chains - supports nftables mode, and switches modes without failed connections. ``nftables_readiness``
    lists what changes before, and ``ipvs_cleanup`` removes what IPVS mode leaves.
  - >-
    follow - a role and a playbook for a service that keeps the rules up to date instead of kube-proxy.
minor_changes:
  - >-
    modules - detect the versions and options of kube-proxy and Felix. Floating IPs of Pods follow Felix's setting
    ``floatingIPs``. A node that got them by default keeps them; set ``enabled`` to end the warning.
  - >-
    plan, apply - show what changes for connections, and ``nodenet_refuse`` forbids effects. With
    ``nodenet_current_endpoints``, a plan stays valid while pods move.
  - >-
    apply, rollback, remove - end with a table of what happened on each node, and need no iptables in nftables mode.
  - >-
    verify - audits nodes that have chains in both iptables backends, instead of failing. A node differs if service
    rules of another mode or backend lead to other endpoints.
  - >-
    verify - writes ``verify.json``. The playbook ``merge_reports`` combines the slices of a job.
  - >-
    verify - with ``nodenet_saves``, a cluster without Services or EndpointSlices gives ``not compared`` instead of an
    error. To fail then, add this verdict to ``nodenet_fail_on``.
  - >-
    packet_trace - evaluates all nftables tables, IPVS, routes, sysctls and the reply.
  - >-
    files - can be UTF-16, compressed, or surrounded by prompts. In a cluster directory, ``.txt`` files with objects are
    read too, so remove old copies with that suffix.
  - >-
    playbooks - work with the inventory of kubespray, and leave out its bastion and hosts that only run etcd.
  - >-
    roles, playbooks - warn about misspelled variables, and accept versions such as ``v1.30.2+k3s1``.
  - >-
    kube_nat_chains - in nftables mode, drops traffic to unused addresses of the ServiceCIDR objects. For nodes that
    follow the cluster, apply ``rbac.yml`` again.
  - >-
    follow - metrics have kube-proxy's label ``ip_family`` for version 1.33 and later.
security_fixes:
  - >-
    follow - the commands that were documented left the administrator's key in ``follow.kubeconfig``, readable by all
    users. Delete that file, and use the playbook ``follow``, which gives nodes a token that can only read.
  - >-
    kubeconfigs - messages no longer quote tokens. With several files in ``KUBECONFIG``, the first current context
    counts, as in kubectl, and no longer the last. Check which cluster your jobs read.
  - >-
    diffs, traces, plan.md - show escape codes and line breaks in comments and pod names as text.
  - >-
    follow - idle connections to a health port no longer stop updates.
bugfixes:
  - >-
    stored files - those of all earlier releases open again. If an agent of 947f4d8 was installed on a node that e3e5924
    configured, run the role ``persistence`` now, because that agent restores nothing after a reboot.
  - >-
    ``calico_nat_masq_dataplane``, ``calico_nat_floating_ip_dataplane``, ``details`` of plan_report, ``roll-back
    --wait`` and cluster paths with a comma work again.
  - >-
    kube_nat_chains - an option that a task no longer sets is not taken from the rules of an earlier run. If you passed
    an option only once and want to keep it, add it to the inventory.
  - >-
    node - variables of the inner roles, such as ``kube_nat_refuse``, are no longer ignored. Remove those that you do
    not want.
  - >-
    cluster directories - a file in UTF-16 was skipped, so a run removed the rules of its Services.
  - >-
    modules - work with builds of Python that lack ``os.memfd_create``, such as those of conda.
  - >-
    Calico modules - recognise Felix 3.33, and do not write beside it.
  - >-
    verify - kube-proxy 1.33.0 to 1.33.5 in nftables mode is ``ok``, and a dormant table differs.
  - >-
    nftables_readiness - finds sets that crash the nft of kube-proxy, and names the Calico setting of the Tigera
    operator and of kubespray. Run it again before you switch.
  - >-
    follow - keeps updating after many Services were replaced, leaves an API server that hangs, and no longer grows in
    memory.
