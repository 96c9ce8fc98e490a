---
# Faults that scenarios and tests must detect. "make mutations" applies one at a time to a copy of the checkout: it
# replaces the text "old", which occurs once in "file", by "new". Then it runs "scenario", or the function "test"
# of the file "tests".
- what: A pod that connects to itself through a service is not masqueraded
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/service_chains.py
  old: 'f"-s {endpoint.ip}/{bits} {note}{_MASQ}",'
  new: ""
- what: Endpoints have different probabilities
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/service_chains.py
  old: "{probability(left)} -j"
  new: "{probability(left + 1)} -j"
- what: Session affinity is checked but never stored
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/service_chains.py
  old: 'recent = f"-m recent --set --name {name} --mask {context.recent_mask} --rsource "'
  new: 'recent = ""'
- what: Traffic from outside to a cluster IP is not masqueraded
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/service_chains.py
  old: "if context.if_local is None:\n            return []"
  new: "if True:\n            return []"
- what: Traffic from pods to a cluster IP is masqueraded
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/service_chains.py
  old: "if not context.options.masquerade_all:"
  new: "if False:"
- what: Traffic from outside to external addresses is not masqueraded
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/service_chains.py
  old: "rules = [f\"{comment(f'masquerade traffic for {destinations}')} {_MASQ}\"]"
  new: "rules = []"
- what: The external policy Local applies to pods of the cluster
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/service_chains.py
  old: "rules.insert(0, f\"{context.if_local}{comment(f'pod traffic for {destinations}')} {target}\")"
  new: "pass"
- what: The external policy Local has the effect of Cluster
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/context.py
  old: "external_policy_chain=local_policy_chain if port.external_policy_local else cluster_policy_chain,"
  new: "external_policy_chain=cluster_policy_chain,"
- what: The internal policy Local has the effect of Cluster
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/context.py
  old: "internal_policy_chain=local_policy_chain if port.internal_policy_local else cluster_policy_chain,"
  new: "internal_policy_chain=cluster_policy_chain,"
- what: Source ranges are ignored
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/context.py
  old: "uses_firewall_chain=has_any and"
  new: "uses_firewall_chain=False and"
- what: Traffic from outside of the source ranges is accepted
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/frontends.py
  old: 'rules.proxy_firewall.append(f"{match} -j DROP")'
  new: 'rules.proxy_firewall.append(f"{match} -j ACCEPT")'
- what: Policy Local without a local pod rejects packets instead of dropping them
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/frontends.py
  old: 'return "has no local endpoints", "-j DROP"'
  new: 'return "has no local endpoints", context.reject'
- what: A service without endpoints does not reject connections to its cluster IP
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/frontends.py
  old: "rules.services.append(_refuse(chains, context, port.cluster_ip))"
  new: "pass"
- what: A service without endpoints drops packets instead of rejecting them
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/context.py
  old: "reject=f\"-j REJECT --reject-with {'icmp' if family == IPV4 else 'icmp6'}-port-unreachable\","
  new: 'reject="-j DROP",'
- what: External IPs have no rules
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/frontends.py
  old: "    _external_ips(chains, context, rules)\n"
  new: ""
- what: Masquerading ignores the mark
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/fixed_chains.py
  old: 'f"-m mark ! --mark {mark}/{mark} -j RETURN",'
  new: 'f"-m mark --mark {mark}/{mark} -j RETURN",'
- what: Packets to masquerade are marked with the wrong bit
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/fixed_chains.py
  old: '(f"-j MARK --set-xmark {mark}/{mark}",)'
  new: '("-j MARK --set-xmark 0x100/0x100",)'
- what: Node ports accept connections on all addresses, not only on selected ones
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/fixed_chains.py
  old: "if options.nodeport_networks(family):"
  new: "if False:"
- what: UDP flows to a removed endpoint are not deleted
  tests: tests/integration/write/kube_nat_chains/test_flows.py
  test: test_f077_only_flows_to_a_removed_pod_are_deleted
  file: plugins/module_utils/kube_proxy/stale_flows.py
  old: "if keep or old:"
  new: "if False:"
- what: The set of all pools lacks a pool
  scenario: calico_masq
  file: plugins/module_utils/felix/masquerade/chains.py
  old: "all_pools = [pool.network for pool in pools if not"
  new: "all_pools = [pool.network for pool in pools[1:] if not"
- what: Pools without natOutgoing are masqueraded
  scenario: calico_masq
  file: plugins/module_utils/felix/masquerade/chains.py
  old: "masquerading = [pool.network for pool in pools if pool.masquerade]"
  new: "masquerading = [pool.network for pool in pools]"
- what: Traffic between pools is masqueraded
  scenario: calico_masq
  file: plugins/module_utils/felix/masquerade/chains.py
  old: "negated=True) for set_id in excluded))"
  new: "negated=True) for set_id in excluded[:0]))"
- what: The fixed source address is ignored
  tests: tests/integration/write/calico_masq/test_calico_masq.py
  test: test_f094_ipv4_source_address_is_not_used_for_ipv6
  file: plugins/module_utils/felix/masquerade/chains.py
  old: "if options.nat_outgoing_address and family == IPV4:"
  new: "if False:"
- what: The CNI masquerades the connections that are to keep their source
  scenario: egress_nat
  file: plugins/module_utils/netfilter/nftables/egress_rules.py
  old: 'words.append(f"snat to {ip} saddr")'
  new: 'words.append("accept")'
- what: The last entry that matches decides the source address
  scenario: egress_nat
  file: plugins/module_utils/netfilter/nftables/egress_rules.py
  old: "has_set) for rule in rules)"
  new: "has_set) for rule in rules[::-1])"
- what: An egress entry translates the connections to a Service
  scenario: egress_nat
  file: plugins/module_utils/netfilter/nftables/own_table.py
  old: '["ct status dnat return", '
  new: "["
- what: The ingress filter comes after the translation of node ports
  scenario: ingress_filter
  file: plugins/module_utils/netfilter/nftables/ingress_rules.py
  old: "_PRIORITY = -130"
  new: "_PRIORITY = -90"
- what: The last ingress entry that matches decides
  scenario: ingress_filter
  file: plugins/module_utils/netfilter/nftables/ingress_rules.py
  old: "    for rule in rules:\n"
  new: "    for rule in rules[::-1]:\n"
- what: An ingress entry keeps other nodes out
  scenario: ingress_filter
  file: plugins/module_utils/netfilter/nftables/ingress_rules.py
  old: 'f"{ip} saddr @{INGRESS_NODES} return"'
  new: 'f"{ip} daddr @{INGRESS_NODES} udp dport 9 return"'
- what: An ingress entry without an address also closes the ports of pods
  scenario: ingress_filter
  file: plugins/module_utils/netfilter/nftables/ingress_rules.py
  old: "else ports + without_address"
  new: "else ports"
- what: A floating IP with ports has all its ports open
  tests: tests/integration/write/floating_ip/test_mapping_keys.py
  test: test_the_address_works_in_both_directions_and_no_flush_opens_it
  file: plugins/module_utils/own_table/floating_rules.py
  old: 'yield f"{ip} daddr {floating.external.text} drop"'
  new: 'yield f"{ip} daddr {floating.external.text} dnat to {floating.internal.text}"'
- what: A pod does not leave with its floating IP
  tests: tests/integration/write/floating_ip/test_mapping_keys.py
  test: test_the_address_works_in_both_directions_and_no_flush_opens_it
  file: plugins/module_utils/own_table/floating_rules.py
  old: 'snat.append(f"jump {own_table.FIP_OUTGOING}")'
  new: "pass"
- what: The restore at boot writes the chains of a Felix that has not started yet
  tests: tests/integration/write/floating_ip/test_beside_felix.py
  test: test_healing_and_the_restore_write_no_chain_before_felix_has_started
  file: plugins/module_utils/felix/options.py
  old: "beside_felix=bool(kept.get(BESIDE_FELIX))"
  new: "beside_felix=False"
- what: An empty key of an entry opens everything
  tests: tests/integration/write/floating_ip/test_entry_checks.py
  test: test_an_empty_key_is_refused_and_a_missing_one_is_not
  file: plugins/module_utils/own_table/entry_checks.py
  old: "for blank in read_blanks(options.blanks):"
  new: "for blank in read_blanks(None):"
- what: A node cannot connect to a floating IP
  scenario: floating_ip
  file: plugins/module_utils/felix/floating_ips/chains.py
  old: "{shared_chains.OUTPUT_FIP: to_dnat}"
  new: "{shared_chains.OUTPUT_FIP: None}"
- what: For a floating IP of two pods, the address that sorts last is used
  scenario: floating_ip
  file: plugins/module_utils/felix/floating_ips/chains.py
  old: "dnat[external] = min(internal, dnat.get(external, internal))"
  new: "dnat[external] = max(internal, dnat.get(external, internal))"
- what: A pod cannot connect to itself through its floating IP
  scenario: floating_ip
  file: plugins/module_utils/felix/floating_ips/chains.py
  old: "{shared_chains.POSTROUTING_FIP: to_snat}"
  new: "{shared_chains.POSTROUTING_FIP: None}"
- what: Flows of a moved floating IP are not deleted
  tests: tests/integration/write/floating_ip/test_calico_floating.py
  test: test_only_flows_of_changed_floating_ips_are_deleted
  file: plugins/module_utils/felix/floating_ips/module.py
  old: "if not options.conntrack_cleanup:"
  new: "if True:"
- what: The chain that blocks service loops has no jump
  scenario: service_loop_block
  file: plugins/module_utils/felix/service_loops/chains.py
  old: "{shared_chains.FORWARD_BLOCK: rule.jump(chain.name)}"
  new: "{shared_chains.FORWARD_BLOCK: None}"
- what: Only the first range is blocked
  scenario: service_loop_block
  file: plugins/module_utils/felix/service_loops/chains.py
  old: "for cidr in blocked]"
  new: "for cidr in blocked[:1]]"
- what: The set of the node's own addresses contains those of pod interfaces
  scenario: calico_host_ips
  file: plugins/module_utils/felix/options.py
  old: "if name.startswith(tuple(self.workload_prefixes)):"
  new: "if False:"
- what: The set of the node's own addresses lacks an address
  scenario: calico_host_ips
  file: plugins/module_utils/felix/host_ips/chains.py
  old: "members = frozenset(address for address, interface in read_addresses(addresses, family)"
  new: "members = frozenset(address for address, interface in list(read_addresses(addresses, family))[1:]"
- what: Only the first endpoint is used
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/service_chains.py
  old: "targets = [endpoint_chains[endpoint.text] for endpoint in endpoints]"
  new: "targets = [endpoint_chains[endpoint.text] for endpoint in endpoints][:1]"
- what: Policy Local uses endpoints of other nodes
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/topology.py
  old: "local = _local(ready, options) or _local(terminating, options)"
  new: "local = ready"
- what: Node ports have no rules
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/frontends.py
  old: "if port.node_port and context.serves_node_ports:"
  new: "if False:"
- what: The jump from OUTPUT in nat is missing
  scenario: kube_nat
  file: plugins/module_utils/kube_proxy/iptables/jumps.py
  old: '    _jump("OUTPUT", chain_names.SERVICES, _PORTALS),'
  new: ""
- what: Chains of deleted services are not removed
  tests: tests/integration/write/other_programs/test_foreign.py
  test: test_f021_a_stale_chain_that_a_foreign_rule_uses_is_emptied_with_a_warning
  file: plugins/module_utils/kube_proxy/iptables/ownership.py
  old: "return name.startswith(chain_names.SERVICE_PREFIXES) or name in fixed"
  new: "return name in fixed"
- what: All chains whose names begin with KUBE are owned
  scenario: coexistence
  file: plugins/module_utils/kube_proxy/iptables/ownership.py
  old: "return name.startswith(chain_names.SERVICE_PREFIXES) or name in fixed"
  new: 'return name.startswith("KUBE") or name in fixed'
- what: Healing restores nothing
  scenario: persistence
  file: plugins/module_utils/agent/healing/heal.py
  old: "if is_flushed:"
  new: "if False:"
- what: The kubelet starts before the rules are restored
  scenario: persistence
  file: plugins/module_utils/system/unit_texts.py
  old: "Before=kubelet.service"
  new: ""
- what: Rules are restored before other services load whole tables
  scenario: persistence
  file: plugins/module_utils/system/unit_texts.py
  old: " netfilter-persistent.service"
  new: ""
- what: A failed probe does not roll the node back
  scenario: commit_confirm
  file: plugins/plugin_utils/change/write/undo.py
  old: "if member.may_be_armed else {}, error)"
  new: "if False else {}, error)"
- what: The timer of a guard expires too late
  scenario: commit_confirm
  file: plugins/module_utils/agent/commit_confirm/timer.py
  old: "max(armed.remaining, 0)"
  new: "86400"
- what: A reload of systemd moves the deadline of a guard
  scenario: commit_confirm
  file: plugins/module_utils/agent/commit_confirm/timer.py
  old: "--on-startup={_seconds_after_startup(remaining)}"
  new: "--on-startup=86400"
- what: A guard is lost when the node restarts
  scenario: commit_confirm
  file: plugins/module_utils/agent/commit_confirm/timer.py
  old: "        _write_boot_unit(state_dir, armed.agent)\n"
  new: ""
- what: A run writes while the guard of another run is armed
  scenario: commit_confirm
  file: plugins/module_utils/agent/commit_confirm/writes.py
  old: "if armed.run_id != run_id:"
  new: "if False:"
- what: The role node does not save the configuration
  scenario: node
  file: roles/node/defaults/main.yml
  old: 'node_remember: "{{ node_persistence }}"'
  new: "node_remember: false"
- what: A rollback does not restore the rules
  scenario: node
  file: plugins/module_utils/agent/commit_confirm/rollback.py
  old: "[*_restore(state_dir, plan, log), *_describe_configurations(plan.configurations)]"
  new: "[]"
- what: All nodes are in one batch
  scenario: fleet
  file: plugins/plugin_utils/change/write/batches.py
  old: "if size <= 0:"
  new: "if True:"
- what: Nodes with the same changes do not share a group
  tests: tests/unit/plugin_utils/change/report/test_report.py
  test: test_hosts_with_equal_changes_share_a_line
  file: plugins/plugin_utils/common/report/groups.py
  old: "return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()"
  new: "return __import__('uuid').uuid4().hex"
- what: Changes of the cluster are ignored after the first update
  scenario: follow
  file: plugins/module_utils/agent/follow/updater.py
  old: "if not compare and pods is None and self._input == new_input:"
  new: "if not compare and pods is None and self._input:"
- what: systemd does not start the killed program again
  scenario: follow
  file: roles/follow/templates/nodenet-follow.service.j2
  old: "Restart=always"
  new: "Restart=no"
- what: The health check of a load balancer counts the pods of all nodes
  scenario: follow
  file: plugins/module_utils/kube_proxy/objects/cluster.py
  old: 'if one.ready and one.node_name == node_name != ""'
  new: "if one.ready"
- what: Source ranges of load balancers have no effect in nftables mode
  scenario: kube_nftables
  file: plugins/module_utils/kube_proxy/nftables/service_rules.py
  old: "{address_set(ranges)} drop"
  new: "{address_set(ranges)} return"
- what: Foreign rules in a chain with a jump are deleted
  tests: tests/integration/write/other_programs/test_foreign.py
  test: test_f020_f029_f041_foreign_rules_stay_after_apply_change_and_removal
  file: plugins/module_utils/netfilter/plan/jumps.py
  old: "return _STALE if target in ours else _FOREIGN"
  new: "return _STALE"
- what: Foreign chains whose names begin with KUBE are removed
  tests: tests/integration/write/other_programs/test_foreign.py
  test: test_foreign_chains_whose_names_begin_with_kube_stay
  file: plugins/module_utils/kube_proxy/iptables/ownership.py
  old: "return name.startswith(chain_names.SERVICE_PREFIXES) or name in fixed"
  new: 'return name.startswith("KUBE") or name in fixed'
- what: A failed run undoes only its last step
  tests: tests/integration/write/reconcile/test_failure.py
  test: test_f024_f025_a_refused_table_undoes_the_tables_before_it
  file: plugins/module_utils/reconcile/failure.py
  old: "in reversed(applied):"
  new: "in applied[-1:]:"
- what: A failed run is not undone after a bug
  tests: tests/integration/write/reconcile/test_failure.py
  test: test_a_run_is_undone_after_a_bug_in_this_program
  file: plugins/module_utils/reconcile/failure.py
  old: "except BaseException as error:"
  new: "except KeyboardInterrupt as error:"
- what: An undo does not restore the sets
  tests: tests/integration/write/calico/test_calico_failure.py
  test: test_failed_iptables_restore_also_undoes_the_sets
  file: plugins/module_utils/reconcile/iptables/apply.py
  old: "    _write_sets(state, sets, frozenset())\n"
  new: ""
- what: A run does not notice that the kernel has other rules than planned
  tests: tests/integration/write/reconcile/test_failure.py
  test: test_a_run_is_undone_if_the_verification_fails
  file: plugins/module_utils/reconcile/iptables/apply.py
  old: "    if differing:\n"
  new: "    if False:\n"
- what: A run writes beside a running kube-proxy
  tests: tests/integration/write/reconcile/test_failure.py
  test: test_a_run_beside_kube_proxy_needs_takeover
  file: plugins/module_utils/reconcile/reconcile.py
  old: "owner = owner_of(other_programs, options.takeover)"
  new: "owner = owner_of(other_programs, True)"
- what: Check mode writes
  tests: tests/integration/write/kube_nat_chains/test_states.py
  test: test_the_diff_shows_only_changed_rules_and_names_their_service
  file: plugins/module_utils/reconcile/reconcile.py
  old: "writes = changed and not options.check_mode"
  new: "writes = changed"
- what: A module ignores the guard of another run
  tests: tests/integration/change/guard/test_guard.py
  test: test_a_guard_refuses_all_other_runs
  file: plugins/module_utils/agent/commit_confirm/writes.py
  old: "if armed.run_id != run_id:"
  new: "if False:"
- what: A rollback restores nothing
  tests: tests/integration/change/guard/test_guard.py
  test: test_a_confirmed_run_can_still_be_rolled_back
  file: plugins/module_utils/agent/commit_confirm/rollback.py
  old: "[*_restore(state_dir, plan, log), *_describe_configurations(plan.configurations)]"
  new: "[]"
- what: A confirmation discards the snapshot
  tests: tests/integration/change/guard/test_guard.py
  test: test_a_confirmed_run_can_still_be_rolled_back
  file: plugins/module_utils/agent/commit_confirm/runs.py
  old: "state_dir.link(tuple(run.snapshot), path)"
  new: "pass"
- what: The playbook does not roll back after a failed probe
  tests: tests/integration/change/window/test_fleet_apply.py
  test: test_a_failed_probe_rolls_the_node_back_and_stops_the_run
  file: plugins/plugin_utils/change/write/undo.py
  old: "if member.may_be_armed else {}, error)"
  new: "if False else {}, error)"
- what: The healer does not notice a flush
  tests: tests/integration/write/healing/test_heal.py
  test: test_heal_restores_what_was_flushed_and_keeps_foreign_rules
  file: plugins/module_utils/agent/healing/heal.py
  old: "if is_flushed:"
  new: "if False:"
- what: Flows to a removed endpoint stay
  tests: tests/integration/write/kube_nat_chains/test_flows.py
  test: test_f077_only_flows_to_a_removed_pod_are_deleted
  file: plugins/module_utils/kube_proxy/stale_flows.py
  old: "if keep or old:"
  new: "if False:"
- what: A shared chain is edited with the handles of a table that has been replaced
  tests: tests/integration/write/calico/test_shared_table.py
  test: test_a_new_table_with_the_same_handles_loses_no_rule
  file: plugins/module_utils/reconcile/shared_table/apply.py
  old: "if _essence(plans, self._handles(parts)) != _essence(plans, handles):"
  new: "if False:"
- what: The foreign rules of a shared chain are written again
  tests: tests/integration/write/calico/test_shared_table.py
  test: test_foreign_content_keeps_its_handles_and_counters
  file: plugins/module_utils/netfilter/nftables/part_plan.py
  old: "kept = dict(zip(new, old))"
  new: "kept = {}"
- what: A set or chain of a shared table is deleted although a foreign rule uses it
  tests: tests/integration/write/calico/test_shared_table.py
  test: test_what_foreign_rules_refer_to_stays
  file: plugins/module_utils/netfilter/nftables/part_target.py
  old: "self._users(stale, with_owned=True).items()"
  new: "()"
- what: A pinned run writes on a node whose changes differ from the plan
  tests: tests/integration/change/window/test_protections.py
  test: test_the_role_writes_only_its_plan
  file: plugins/plugin_utils/change/look/node_plan.py
  old: "if plan.results or window.settings.play.is_only_use:"
  new: "if False:"
- what: An exact name accepts other connections of its subject
  tests: tests/unit/plugin_utils/change/judge/test_accepted_names.py
  test: test_an_exact_name_has_a_subject_connections_and_hosts
  file: plugins/module_utils/harms/accepted_names.py
  old: "if group.is_among(name.codes) and ("
  new: "if ("
- what: A null in place of an earlier value counts as no loss
  tests: tests/integration/write/input/test_lost_values.py
  test: test_each_value_at_each_depth_can_be_lost
  file: plugins/module_utils/blanks.py
  old: "    if len(blanks[0].path) == depth:\n        return earlier, list(blanks)"
  new: "    if len(blanks[0].path) == depth:\n        return value, []"
- what: A rollback after a refused run undoes the run before it
  tests: tests/integration/change/window/test_failed_attempts.py
  test: test_only_the_id_undoes_the_run_before_a_refusal
  file: plugins/plugin_utils/change/write/last_command.py
  old: "    if not last.runs:\n"
  new: "    if not last.runs:\n        return fleet.newest()\n"
- what: The path of an expectation ends at its first node
  tests: tests/integration/change/expectations/test_expectation_paths.py
  test: test_each_node_and_address_of_a_path_counts
  file: plugins/plugin_utils/common/expected/paths.py
  old: "if handover is None:"
  new: "if True:"
- what: An expectation shrinks with its Service
  tests: tests/integration/change/expectations/test_expectation_paths.py
  test: test_a_break_is_what_was_met_and_the_run_ends
  file: plugins/module_utils/expectations/node_check.py
  old: "self._old = ConnectionFinder(old, self._view)"
  new: "pass"
- what: A forbidden port is checked only at the first address of a node
  tests: tests/unit/plugin_utils/common/expected/test_expected_connections.py
  test: test_the_destinations
  file: plugins/module_utils/expectations/connections.py
  old: " if works else addresses"
  new: ""
- what: A node port is taken to have a health check
  tests: tests/unit/plugin_utils/common/expected/test_expected_connections.py
  test: test_the_destinations
  file: plugins/module_utils/expectations/connections.py
  old: "frontend.kind == LOAD_BALANCER and "
  new: ""
- what: "Owners: a running program does not own its rules"
  tests: tests/integration/change/guard/test_owners.py
  test: test_no_way_changes_the_rules_of_a_running_program
  file: plugins/module_utils/reconcile/owner.py
  old: "programs = () if takeover else find_programs()"
  new: "programs = ()"
- what: "Owners: the takeover of a confirmed run also covers a process that has started since"
  tests: tests/integration/change/guard/test_owners.py
  test: test_the_takeover_of_a_run_covers_its_rollback_beside_the_same_process
  file: plugins/module_utils/agent/commit_confirm/scope.py
  old: "takeover or has_taken_over,"
  new: "takeover or module in run.takeovers,"
- what: "Journal: a later play writes after a stop"
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/journal/permission.py
  old: "if stop := stop_of(entries, host):"
  new: "if stop := {}:"
- what: "Journal: a host is confirmed although another one of its batch has failed"
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/journal/permission.py
  old: "else other.is_checked)]"
  new: "else member.is_checked)]"
- what: "Pin: a write may have less protection than its plan"
  tests: tests/unit/plugin_utils/common/variables/test_resolver.py
  test: test_a_plan_pins_each_protection
  file: plugins/plugin_utils/common/variables/protections.py
  old: "return bool(planned and not current)"
  new: "return False"
- what: "Guard: a rollback restores the rules of a module that has only stored options"
  tests: tests/integration/change/guard/test_written_runs.py
  test: test_a_rollback_restores_no_rules_of_a_module_that_has_only_stored_options
  file: plugins/module_utils/agent/commit_confirm/scope.py
  old: " if run.modules.get(module) == RULES]"
  new: "]"
- what: "Trials: a connection that was not tried again counts as working"
  tests: tests/unit/plugin_utils/change/write/test_trial_evidence.py
  test: test_unknown_is_no_excuse
  file: plugins/plugin_utils/change/write/trials/results.py
  old: 'return "" if trial.after.is_excused else trial.after.gap'
  new: 'return ""'
- what: "Trials: unknown endpoints excuse a broken connection"
  tests: tests/unit/plugin_utils/change/write/test_trial_evidence.py
  test: test_only_deleted_and_terminating_endpoints_excuse_a_failure
  file: plugins/module_utils/expectations/trials/decision.py
  old: "not in endpoints:\n            return False"
  new: "not in endpoints:\n            return True"
- what: "Base: a change is compared with the tip of its target"
  tests: tests/integration/change/ci/test_base_checkout.py
  test: test_the_base_is_the_merge_base_and_knows_the_first_use
  file: plugins/plugin_utils/molecule/base.py
  old: '"merge-base", named, "HEAD")'
  new: '"rev-parse", named)'
- what: "Base: a pod leaves its container although nothing shows that it has ended"
  tests: tests/integration/change/ci/test_new_exports.py
  test: test_what_leaves_the_export_with_its_pods_is_still_a_loss
  file: plugins/plugin_utils/molecule/earlier.py
  old: "if not is_known(address, *names)]"
  new: "if False]"
- what: A batch is confirmed before its trials
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/conductor/transaction.py
  old: "    if batch.has_trials:\n        yield Round(BatchStep.TRY_AFTER"
  new: "    if False:\n        yield Round(BatchStep.TRY_AFTER"
- what: A batch is written before its trials
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/conductor/transaction.py
  old: "        yield Round(BatchStep.TRY_BEFORE, batch.senders)\n"
  new: ""
- what: The trials after a write are not judged
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/conductor/transaction.py
  old: "        yield Round(BatchStep.ALLOW_CONFIRM, _CONTROLLER)\n"
  new: ""
- what: A batch is confirmed without its probes
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/conductor/transaction.py
  old: "if turn.has_probes])"
  new: "if False])"
- what: The old node of a floating IP is confirmed with the new one
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/conductor/transaction.py
  old: "batch.begun.confirmations or [list(turns)]"
  new: "[list(turns)]"
- what: Only the host that has failed is rolled back
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/conductor/transaction.py
  old: "for host in batch.unconfirmed if"
  new: "for host in batch.failed_hosts if"
- what: A confirmed node is not taken back for its floating IP
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/conductor/transaction.py
  old: "if batch.stranded_partners(host)]"
  new: "if False]"
- what: A stop of the command does not end the running batch
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_a_stop_of_the_command_takes_a_written_batch_back
  file: plugins/plugin_utils/change/conductor/transaction.py
  old: "bool(batch.failed_hosts or _stop_reason(entries, batch))\n"
  new: "bool(batch.failed_hosts)\n"
- what: A host that has left the play does not count as failed
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/journal/permission.py
  old: "member.failure or host in missed"
  new: "member.failure"
- what: Only the first host of a task gets its round
  tests: tests/unit/plugin_utils/change/conductor/test_batch_histories.py
  test: test_each_history_keeps_the_rules_and_has_a_true_result_at_each_moment
  file: plugins/plugin_utils/change/conductor/rounds.py
  old: "and last.task == task:"
  new: "and False:"
