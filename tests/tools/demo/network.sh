#!/bin/sh
# Creates the network namespaces of the demo. run.py calls it in a mount namespace that has its own /run.
#
#   outside ---- router ---- node1 ---- pods web-1 and job
#                       \--- node2 ---- pod web-2
#
# The router sends the service addresses and a floating IP to node1. It has no route to pods.
set -eu

for name in outside router node1 node2 web-1 web-2 job; do
    ip netns add "$name"
    ip -n "$name" link set lo up
done
for name in router node1 node2; do
    ip netns exec "$name" sh -c 'echo 1 >/proc/sys/net/ipv4/ip_forward'
done

ip -n router -batch - <<END
link add lan up type bridge
address add 192.0.2.1/24 dev lan
link add wan up type veth peer name eth0 netns outside
address add 203.0.113.1/24 dev wan
link add node1 up master lan type veth peer name eth0 netns node1
link add node2 up master lan type veth peer name eth0 netns node2
route add 10.96.0.0/12 via 192.0.2.11
route add 198.51.100.11 via 192.0.2.11
END

# connect NAMESPACE ADDRESS GATEWAY
connect() {
    ip -n "$1" link set eth0 up
    ip -n "$1" address add "$2" dev eth0
    ip -n "$1" route add default via "$3" dev eth0 onlink
}
connect outside 203.0.113.10/24 203.0.113.1
connect node1 192.0.2.11/24 192.0.2.1
connect node2 192.0.2.12/24 192.0.2.1

# pod NAME ADDRESS NODE OTHER_NODE, with the numbers of the nodes
pod() {
    ip -n "node$3" link add "cali$1" up type veth peer name eth0 netns "$1"
    ip -n "node$3" address add 169.254.1.1/32 dev "cali$1" scope link
    ip -n "node$3" route add "$2" dev "cali$1"
    ip -n "node$4" route add "$2" via "192.0.2.1$3"
    connect "$1" "$2/32" 169.254.1.1
}
pod web-1 10.244.1.11 1 2
pod web-2 10.244.2.11 2 1
pod job 10.245.1.11 1 2
