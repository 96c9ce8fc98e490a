---
# The samples in RETURN of the Calico modules, from check mode on a node without rules, and shortened. plugin_docs.py
# puts them in place of those of kube_nat_chains. A value that a module lacks here gets no sample.
calico_masq:
  diff:
    - before_header: ipv4 sets
      after_header: ipv4 sets
      before: "# set cali40network-ip-pools\n…"
      after: "# set cali40network-ip-pools\n…\nadd cali40network-ip-pools 10.244.0.0/16\n…"
  detected: {exclusions: {value: pools, source: default}, insert_mode: {value: insert, source: default}}
  differences: {missing: {count: 5, names: [cali-nat-outgoing, cali40masq-ipam-pools, …]}}
  traffic:
    count: 1
    losses: 0
    effects: {masqueraded: 1}
    changes:
      - subject: pods of the pool 10.244.0.0/16 to the outside
        loss: false
        text: "pods of the pool 10.244.0.0/16 to the outside: source kept → masqueraded"
floating_ip:
  diff:
    - {before_header: ipv4 nat, after_header: ipv4 nat, before: "…\n# cali-fip-dnat\n…",
       after: "…\n:cali-fip-dnat - [0:0]\n…"}
  detected: {enabled: {value: true, source: default}, insert_mode: {value: insert, source: default}}
  differences: {missing: {count: 8, names: [cali-fip-dnat, cali-fip-snat, …]}}
  traffic:
    count: 1
    losses: 0
    effects: {delivered: 1}
    changes:
      - subject: floating IP 198.51.100.10
        loss: false
        text: "floating IP 198.51.100.10 from anywhere: not translated → 10.244.1.5 100 %"
service_loop_block:
  diff:
    - {before_header: ipv4 filter, after_header: ipv4 filter, before: "…\n# cali-cidr-block\n",
       after: "…\n-A cali-cidr-block -d 203.0.113.0/24 … -j DROP\n"}
  detected: {action: {value: drop, source: default}, insert_mode: {value: insert, source: default}}
  differences: {missing: {count: 3, names: [cali-FORWARD, cali-cidr-block, …]}}
  traffic:
    count: 1
    losses: 1
    effects: {dropped: 1}
    changes:
      - subject: blocked range 203.0.113.0/24
        loss: true
        text: "blocked range 203.0.113.0/24 from other hosts: forwarded → dropped"
calico_host_ips: {}
