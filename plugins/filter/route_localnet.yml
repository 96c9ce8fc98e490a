---
DOCUMENTATION:
  name: route_localnet
  short_description: Check whether kube-proxy sets the sysctl route_localnet
  version_added: 0.1.0
  author:
    - the metal.nodenet authors
  description:
    - Returns whether kube-proxy enables the sysctl C(net.ipv4.conf.all.route_localnet) for the given options. The
      kernel needs it to forward connections from loopback addresses to node ports.
  positional: _input, nodeport_addresses, localhost_nodeports
  options:
    _input:
      description:
        - The kube-proxy version, like the option O(metal.nodenet.kube_nat_chains#module:layout). V(auto) stands for the
          newest one.
      type: str
      required: true
      choices: [auto, '1.24', '1.25', '1.26', '1.27', '1.28', '1.29', '1.30', '1.31', '1.32', '1.33.0-5', '1.33',
                '1.34', '1.35', '1.36', '1.37', '1.38']
    nodeport_addresses:
      description: CIDRs of addresses that accept connections to node ports, or V(primary). By default, all addresses.
      type: list
      elements: str
      default: []
    localhost_nodeports:
      description: Whether loopback addresses accept connections to node ports. Ignored for V(1.24) and V(1.25).
      type: bool
      default: true

EXAMPLES: |
  - name: Print whether the sysctl is needed
    ansible.builtin.debug:
      msg: "{{ '1.36' | metal.nodenet.route_localnet(['192.0.2.0/24']) }}"

RETURN:
  _value:
    description: Whether kube-proxy enables the sysctl.
    type: bool
