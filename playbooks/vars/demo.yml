---
demo_detect_local:
  mode: cluster_cidr
  cidrs: [10.244.0.0/16, "fd00:10:244::/48"]

# Requests that the demo sends, and the replies that it expects:
#   from     network namespace of the client
#   url      address of the service
#   expect   arguments of files/service_client.py

# Without the collection's rules, no service is reachable.
demo_checks_unreachable:
  - name: a cluster IP
    from: nodenet-demo-client
    url: "http://10.96.0.80:80"
    expect: [--unreachable, --times, "1", --timeout, "1"]
  - name: a node port
    from: nodenet-demo-client
    url: "http://192.0.2.10:30080"
    expect: [--unreachable, --times, "1", --timeout, "1"]
  - name: a load-balancer IP
    from: nodenet-demo-client
    url: "http://203.0.113.5:80"
    expect: [--unreachable, --times, "1", --timeout, "1"]

demo_checks_applied:
  # Requests from outside to cluster IPs and node ports are masqueraded: the pod sees an address of the node.
  - name: a cluster IP, from the client
    from: nodenet-demo-client
    url: "http://10.96.0.80:80"
    expect: [--pods, "web-1,web-2", --sources, 10.244.1.1]
  - name: a cluster IP, from the client, IPv6
    from: nodenet-demo-client
    url: "http://[fd00:10:96::80]:80"
    expect: [--pods, "web-1,web-2", --sources, "fd00:10:244:1::1"]
  - name: a node port
    from: nodenet-demo-client
    url: "http://192.0.2.10:30080"
    expect: [--pods, "web-1,web-2", --sources, 10.244.1.1]
  - name: a node port, IPv6
    from: nodenet-demo-client
    url: "http://[2001:db8::10]:30080"
    expect: [--pods, "web-1,web-2", --sources, "fd00:10:244:1::1"]
  # externalTrafficPolicy Local: only the pod on this node replies, not gateway-2 on the other one. It sees the client.
  - name: a load-balancer IP with the policy Local
    from: nodenet-demo-client
    url: "http://203.0.113.5:80"
    expect: [--pods, gateway-1, --sources, 192.0.2.100]
  - name: a load-balancer IP with the policy Local, IPv6
    from: nodenet-demo-client
    url: "http://[2001:db8:5::5]:80"
    expect: [--pods, gateway-1, --sources, "2001:db8::100"]
  - name: a cluster IP over UDP
    from: nodenet-demo-client
    url: "udp://10.96.0.10:53"
    expect: [--pods, dns-1, --sources, 10.244.1.1]
  - name: a service without endpoints
    from: nodenet-demo-client
    url: "http://10.96.0.99:80"
    expect: [--refused, --times, "3"]
  # Requests from pods keep their source address, except if the pod is connected to itself (hairpin).
  - name: a cluster IP, from a pod
    from: nodenet-demo-gateway-1
    url: "http://10.96.0.80:80"
    expect: [--pods, "web-1,web-2", --sources, 10.244.1.13]
  - name: a cluster IP, from a pod of this service
    from: nodenet-demo-web-1
    url: "http://10.96.0.80:80"
    expect: [--pods, "web-1,web-2", --sources, "10.244.1.11,10.244.1.1"]
  - name: a node port on 127.0.0.1, from the node
    from: nodenet-demo-node
    url: "http://127.0.0.1:30080"
    expect: [--pods, "web-1,web-2", --sources, 10.244.1.1]

# After files/cluster-scaled.yml is applied: the pod web-2 was deleted.
demo_checks_scaled:
  - name: a cluster IP, from the client
    from: nodenet-demo-client
    url: "http://10.96.0.80:80"
    expect: [--pods, web-1, --sources, 10.244.1.1]
  - name: a cluster IP, from the client, IPv6
    from: nodenet-demo-client
    url: "http://[fd00:10:96::80]:80"
    expect: [--pods, web-1, --sources, "fd00:10:244:1::1"]
  - name: a node port
    from: nodenet-demo-client
    url: "http://192.0.2.10:30080"
    expect: [--pods, web-1, --sources, 10.244.1.1]
  - name: a load-balancer IP with the policy Local
    from: nodenet-demo-client
    url: "http://203.0.113.5:80"
    expect: [--pods, gateway-1, --sources, 192.0.2.100]

# The outage.
demo_bad_rule: [FORWARD, -d, 10.244.0.0/16, -m, comment, --comment, "site: hardening", -j, DROP]
demo_checks_outage:
  - name: a cluster IP, from a pod
    from: nodenet-demo-gateway-1
    url: "http://10.96.0.80:80"
    expect: [--unreachable, --times, "1", --timeout, "1"]
