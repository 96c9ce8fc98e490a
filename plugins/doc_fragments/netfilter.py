# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Documentation of the options and return values that all modules that manage rules share."""

from __future__ import annotations


class ModuleDocFragment:
    """Options of ``RunOptions`` in ``module_utils/reconcile/states.py``, and return values."""

    DOCUMENTATION = r"""
options:
  state:
    description:
      - V(present) creates, changes and removes chains, rules and sets until the node matches the desired state.
      - V(absent) removes all chains, rules and sets of this module.
      - V(rendered) returns the desired state as text in RV(rendered). It reads and changes nothing on the node, and
        needs neither root nor iptables.
      - V(gathered) returns the current chains, rules and sets of this module in RV(gathered).
    type: str
    choices: [present, absent, rendered, gathered]
    default: present
  families:
    description:
      - The address families to manage.
      - By default, all families that the node supports. IPv6 is skipped if the kernel has it disabled, and, with a
        warning, if C(ip6tables) is not installed. C(ingress_filter) has IPv6 whenever the kernel supports it.
    type: list
    elements: str
    choices: [ipv4, ipv6]
  backend:
    description:
      - The iptables backend to use. V(auto) selects, for each family, the backend that already has C(KUBE-) or C(cali-)
        chains. If there are none, it selects the backend of the default C(iptables) command.
    type: str
    choices: [auto, nft, legacy]
    default: auto
  lock_timeout:
    description:
      - Seconds to wait for the xtables lock while another program holds it.
    type: int
    default: 10
  takeover:
    description:
      - Write rules even if another program that manages the same rules is running on the node, such as kube-proxy or
        Felix. By default, the module fails, because the two programs would undo each other's changes.
      - Check mode does not need this option.
    type: bool
    default: false
  verify:
    description:
      - Read the rules again after writing them. If they differ from the desired state, the module restores the previous
        state and fails.
    type: bool
    default: true
  diff_limit:
    description:
      - Maximum number of lines in the diff of one table. RV(diff) has a summary with counts for a table that exceeds
        it, so that the first run for a large cluster does not return megabytes.
      - V(0) removes the limit.
    type: int
    default: 5000
  state_dir:
    description:
      - Directory on the node for data that the collection keeps between runs.
    type: path
    default: /var/lib/nodenet
  remember:
    description:
      - Save the options and the input in O(state_dir), so that the node agent can restore the rules after a reboot or a
        flush.
      - If the node already has a saved configuration of this module, each task updates it, also with V(false).
    type: bool
    default: false
  guard:
    description:
      - The run id of a guard that M(metal.nodenet.commit_guard) armed on the node. The module writes only while this
        guard is armed. A configuration saved with O(remember) becomes valid when the run is confirmed.
    type: str
  expect_plan:
    description:
      - The RV(plan_sha256) of an earlier run in check mode. If the module would now change anything else, it fails
        before it writes, and in check mode too. Use it to apply exactly the changes that were reviewed.
    type: str
  refuse:
    description:
      - Effects on new connections that a run must not have. For example, with V(losses) the task fails before it writes
        if connections would fail that could work before.
      - By default, a task refuses to remove an entry that a role has written, to block the pods, a routed network or a
        host that connections use, and to let more clients through an ingress entry. A list replaces that default.
        With V(losses), the task refuses what a role refuses with C(node_refuse=losses) on this host. Unless the list
        is empty, a task also refuses to take the address and port of Ansible's connection, and an address for which
        another machine answers. V([]) refuses only an ingress entry that locks Ansible out.
    type: list
    elements: str
    choices: [dropped, rejected, untranslated, unknown, unmasqueraded, unblocked, masqueraded, endpoints, affinity,
              delivered, refused, losses]
  saves:
    description:
      - Compare saved rules instead of those of this machine, in check mode. The value is the path of the files without
        their suffixes.
    type: path
  internal:
    description:
      - Internal. The collection sets it.
    type: dict
    version_added: 0.13.0
attributes:
  check_mode:
    support: full
    details: It can store a cluster file and cached results in O(state_dir).
  diff_mode:
    support: full
  platform:
    platforms: linux
  async:
    description: Supports being used with the C(async) keyword.
    support: none
notes:
  - Null means not set, and C([]) is an empty list. A task fails if a null or an empty string would remove or change a
    rule.
requirements:
  - Python 3.9 or later on the node
  - C(iptables) 1.8.7 or later and C(ipset), or C(nft) for rules in nftables
  - root
"""

    # ansible-core 2.19 does not support fragments for RETURN. tests/tools/plugin_docs.py copies the first sentence of
    # each value into the modules, and all of it into the manual.
    RETURN = r"""
diff:
  description: The differences between the current and the desired state, one entry for each family and table, and one
    for the sets of each family. Comments name the service ports of chains that have a hash in their name.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: dict
  sample:
    - before_header: ipv4 nat
      after_header: ipv4 nat
      before: "# KUBE-SVC-4HWD6WD2BXF6N7ZC: default/web:p80 (tcp)\n…"
      after: "# KUBE-SVC-4HWD6WD2BXF6N7ZC: default/web:p80 (tcp)\n…"
detected:
  description: Value and source of each option that the module detected because the task did not set it. The source is
    V(default) if no other one was found.
  returned: for O(state=present) and O(state=rendered)
  type: dict
  sample: {masquerade_bit: {value: 14, source: running kube-proxy}, insert_mode: {value: insert, source: default}}
entry_effects:
  description: Whether packets do what each pool, floating IP, blocked range, ingress or egress entry asks for. An item
    has C(kind), C(entry), C(family) and C(state), which is V(in_effect), V(without_effect) or V(unknown). C(reason)
    explains the last two.
  returned: by a task of a module with such entries, for O(state=present) without O(saves)
  type: list
  elements: dict
  version_added: 0.13.0
ingress_edits:
  description: The ingress entries that change. An item has C(entry), C(kind), C(change), and as texts its C(harms) and
    its other C(effects). It takes the place of RV(traffic).
  returned: by a task of C(ingress_filter) in check mode, if something changes
  type: list
  elements: dict
  version_added: 0.15.0
exposure_changes:
  description: The ways in that more or fewer clients outside the cluster reach. An item has C(change), which is
    V(OPENS) or V(CLOSES), C(address), C(port), C(leads_to), C(addresses_before) and C(addresses_after), which are null
    for everybody, and in C(others) the open ways to the same pods.
  returned: in check mode, if a way in changes
  type: list
  elements: dict
  version_added: 0.16.0
findings:
  description: The differences and warnings as findings, as M(metal.nodenet.node_audit) returns them.
  returned: in check mode
  type: list
  elements: dict
differences:
  description:
    - What differs, by name. Rules of a Service have the name of its service port, other rules the name of their chain.
    - The keys are C(missing), C(changed) and C(left_over), each with C(count) and the first C(names).
    - C(stale) replaces them if the rules are those that kube-proxy wrote for an older state of the cluster. Then,
      C(last_sync) is the time of kube-proxy's last successful update, or C(proxy) says why it is unknown. With
      O(saves), both are missing.
    - C(cause) is there if an option, another version of kube-proxy, or a flushed table explains differences.
  returned: in check mode, if something differs
  type: dict
  sample: {cause: 'masquerade_bit: 14 is set, but the rules on the node use 20',
           changed: {count: 2, names: [KUBE-MARK-MASQ, KUBE-POSTROUTING]}}
notes:
  description: What is unusual on the node but right, so that the module changes nothing because of it.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: str
  sample: ['ipv4 nat: 18 chains are no longer used. …']
not_compared:
  description: Why the module did not compare the rules of this node.
  returned: in check mode, if there is nothing to compare, for example because kube-proxy runs in IPVS mode
  type: str
option_changes:
  description:
    - The options that change, each with C(name), C(before) and C(after). The mode and the backend come first.
    - An option is listed only if its old value is known. It comes from the rules on the node, from a running
      kube-proxy or from the last run. C(before) is null if that run did not set the option. In a role, C(variable) is
      the variable of the option. C(source) names the object or file from which the new value was detected.
      C(typed_before) and C(typed_after) are the values as they were given, where the rules show others.
  returned: in check mode without O(saves), if such an option changes
  type: list
  elements: dict
  sample: [{name: mode, before: nftables, after: iptables}]
plan:
  description: Number of chains, rules, set members and connection-tracking flows that are added, changed and removed.
  returned: for O(state=present) and O(state=absent)
  type: dict
  sample: {chains: {added: 4, changed: 2, removed: 0}, rules: {added: 9, changed: 1, removed: 0},
           set_members: {added: 0, changed: 0, removed: 0}, flows: {added: 0, changed: 0, removed: 3}}
plan_sha256:
  description: Checksum of all changes and of the rules that they replace. It is the same on nodes that change in the
    same way, and empty if nothing changes. Pass it to O(expect_plan) to apply exactly these changes.
  returned: for O(state=present) and O(state=absent)
  type: str
stale_flows:
  description: Connection-tracking flows that the module deletes, except flows to one of the C(kept_endpoints). Either
    the change makes them invalid, or an earlier run has left them, because it was interrupted or because an endpoint
    was still terminating.
  returned: for O(state=present) and O(state=absent)
  type: list
  elements: dict
  sample: [{family: ipv4, protocol: udp, destinations: [10.96.0.10], port: 53, service: 'kube-system/dns:dns',
            reason: 'endpoints removed: 10.244.1.5 port 5353', kept_endpoints: ['10.244.2.7:5353']}]
is_node:
  description: V(false). The host gets rules only with O(node_name) or O(remote_src), as a node without pods.
  returned: if O(cluster) has Nodes, and none of them is this host
  type: bool
followed:
  description:
    - True if the run has used the objects of C(nodenet-follow) instead of O(cluster), and changes only options.
  returned: on a node on which the role C(metal.nodenet.follow) keeps the rules of this module up to date
  type: bool
  version_added: 0.7.0
left_to:
  description: The running program that keeps the rules.
  returned: if the playbook C(metal.nodenet.remove) has found kube-proxy or Felix
  type: str
  version_added: 0.12.0
remembered:
  description: Whether the configuration that is saved on the node has changed.
  returned: with O(remember=true), if the node has a saved configuration, or if entries that name pods change
  type: bool
traffic:
  description: What the plan changes for new connections, with the number of C(losses) and the C(changes), each with its
    C(text). Computed from all rules on the node, also those of other programs.
  returned: in check mode, if something changes
  type: dict
  contains:
    count:
      description: The number of changes. It is 0 if only the form of the rules changes.
      type: int
    effects:
      description: The number of changes by effect, see O(refuse).
      type: dict
    losses:
      description: The number of changes with C(loss).
      type: int
    complete:
      description: False if there may be more changes, also if C(count) is 0.
      type: bool
    unfinished:
      description: Why the comparison is not complete. The plan affects more than 200 destinations, the budget is used
        up, or too many rules cannot be evaluated.
      type: str
    unlisted:
      description: The losses, unknown effects, changes for floating IPs and changes with C(other_networks) or C(lifts)
        that C(changes) has no room for, without their chains. It is missing if there are none.
      type: list
      elements: dict
    changes:
      description: The first 100 changes, the losses first. A key that does not apply to a change can be missing.
      type: list
      elements: dict
      contains:
        subject:
          description: The service, or a string such as C(floating IP 203.0.113.7) or C(pods of the pool default to the
            outside).
          type: str
        text:
          description: The change as one line.
          type: str
        loss:
          description: Whether connections fail that could work before.
          type: bool
        before:
          description: What happens to the connections now. C(masqueraded) is true if all of them get a new source
            address. If only some do, C(masqueraded_from) names their clients. C(source) is the new address, unless it
            is that of the node. C(affinity) is true if clients keep their endpoint.
          type: list
          elements: dict
        after:
          description: What happens to them after the run, with the keys of C(before).
          type: list
          elements: dict
        unused:
          description: True for the addresses and ports of a range that no Service has.
          type: bool
        entries:
          description: The changed floating IPs, pools and blocked ranges that the change is about.
          type: list
          elements: str
        foreign_sources:
          description: New source addresses that the node does not have.
          type: list
          elements: str
        addresses:
          description: The addresses of a Service's frontend. A node port has none.
          type: list
          elements: str
        port:
          description: The port of that frontend.
          type: int
        frontend:
          description: Whether that frontend is V(added), V(removed) or V(kept).
          type: str
        node_addresses:
          description: The addresses of the node on which a node port opens or closes.
          type: list
          elements: str
        stopped_addresses:
          description: Replaces C(node_addresses) if a rule stops the connections that are not translated.
          type: list
          elements: str
        interfaces:
          description: The interfaces on which a filter ends or begins masquerading.
          type: list
          elements: str
        failure:
          description: How connections fail afterwards. It is V(stopped), V(unserved), V(unmasqueraded), V(remote-pod),
            V(no-pod), V(foreign-source), V(other-source) or V(displaced).
          type: str
        failing_clients:
          description: The kinds of clients that fail.
          type: list
          elements: str
        reason:
          description: What stops the connections, or why they are not masqueraded.
          type: str
        covered_hosts:
          description: The hosts in new pools that pods lose.
          type: list
        routed_networks:
          description: The networks with a route that a blocked range of Services cuts off.
          type: str
        tracked_hosts:
          description: The other hosts in such a range that tracked connections use.
          type: str
        only_tracked:
          description: Whether only these connections show the loss.
          type: bool
        key_texts:
          description: The texts by which a plan identifies the change, for the fields in which they differ.
          type: dict
        host_ports:
          description: The ports of the node's own processes that no longer get the connections.
          type: list
        at_added_address:
          description: Whether they lose them only at an address that a program such as keepalived may have added.
          type: bool
        floating_ip:
          description: The floating IP that the connections go to.
          type: str
        only_from_node:
          description: True if only the node opens the connections.
          type: bool
        other_networks:
          description: Each C(network) of the node in which the connections begin to use a fixed C(source) from another
            network, and the C(services) with endpoints there. Its hosts may have no route to that address.
          type: list
          elements: dict
        lifts:
          description: What kept the clients out before. It is V(source-ranges), V(blocked-range), V(node-addresses) for
            a node port that was closed on these addresses, or V(no-frontend) for an address that the Service did not
            have. It is missing for other changes, such as a Service that gets endpoints, and for the first rules of a
            node.
          type: str
  sample:
    complete: true
    unfinished: ''
    count: 1
    losses: 0
    effects: {endpoints: 1}
    changes:
      - subject: default/web:http
        service: default/web:http
        protocol: tcp
        destination: 10.96.0.80:80
        source: anywhere
        effects: [endpoints]
        loss: false
        before:
          - {result: delivered, endpoint: '10.244.1.5:80', percent: 100.0, masqueraded: false, chains: [KUBE-SVC-…]}
        after:
          - {result: delivered, endpoint: '10.244.2.7:80', percent: 100.0, masqueraded: false, chains: [KUBE-SVC-…]}
        text: 'default/web:http 10.96.0.80:80 from anywhere: 10.244.1.5:80 100 % → 10.244.2.7:80 100 %'
timings:
  description: Duration of each phase in seconds.
  returned: when the module has read the node's rules
  type: dict
  sample: {read: 0.012, render: 0.003, plan: 0.002, difference: 0.001, flows: 0.0, apply: 0.02, verify: 0.011}
rendered:
  description: The desired state in C(iptables-save) format, or as C(nft list table) prints it, by family and table. The
    key C(sets) has the IP sets.
  returned: for O(state=rendered)
  type: dict
  sample: {ipv4: {nat: "*nat\n…"}, sets: {cali40masq-ipam-pools: "create …"}}
gathered:
  description: The current chains, rules and sets of this module, in the format of RV(rendered).
  returned: for O(state=gathered)
  type: dict
rolled_back:
  description: Whether the module restored the previous state.
  returned: when writing failed
  type: bool
applied_tables:
  description: Tables that were written before the failure and then restored, for example V(ipv4 filter).
  returned: when writing failed
  type: list
  elements: str
failed_command:
  description: The command that failed, with its exit code, its error message and the input lines that it refers to.
  returned: when a command failed to write
  type: dict
"""
