---
argument_specs:
  main:
    short_description: Install the packages, kernel module and sysctls that service and pod NAT needs
    description:
      - Installs iptables and ipset or nft, loads the kernel module C(br_netfilter), and sets the sysctls for
        forwarding. All changes persist across reboots.
      - Does not write iptables rules.
    author:
      - The metal.nodenet authors
    options:
      prerequisites_install:
        description:
          - Install the packages.
        type: bool
        default: true
      prerequisites_packages:
        description:
          - Names of the packages to install. By default, the role selects them for the distribution, and installs
            nothing if the node already has all required commands.
        type: list
        elements: str
      prerequisites_iptables:
        description:
          - Install iptables and ipset. By default, they are left out only if all rules go to nftables. For that,
            C(kube_nat_mode) must be V(nftables) if the node gets service rules, and C(calico_nat_dataplane) if it gets
            rules of Calico.
        type: bool
      prerequisites_nftables:
        description:
          - Install nft. That is the default if C(kube_nat_mode) or C(calico_nat_dataplane) is V(nftables),
            and for a host with entries in C(node_egress) or C(node_ingress), or with a floating IP that has
            C(announce), C(outgoing) or C(ports).
            Set V(true) if a node lacks nft and you leave both to detection.
        type: bool
      prerequisites_br_netfilter:
        description:
          - Load the kernel module C(br_netfilter) now and at boot, if the kernel has it as a module. With this module,
            iptables sees packets between pods on the same bridge.
        type: bool
        default: true
      prerequisites_ip_forward:
        description:
          - Set C(net.ipv4.ip_forward) to 1.
        type: bool
        default: true
      prerequisites_ipv6_forwarding:
        description:
          - Set C(net.ipv6.conf.all.forwarding) to 1, if the node has IPv6. Interfaces on which the kernel has routes
            from router advertisements first get C(accept_ra=2), so that they keep them.
          - By default, only if the cluster has IPv6.
        type: bool
      prerequisites_bridge_nf_call:
        description:
          - Set C(net.bridge.bridge-nf-call-iptables) and C(net.bridge.bridge-nf-call-ip6tables) to 1, if they exist.
        type: bool
        default: true
      prerequisites_route_localnet:
        description:
          - Whether to set C(net.ipv4.conf.all.route_localnet) to 1 while the service rules have node ports on
            localhost, and the DROP that makes it safe. V(auto) does so if such node ports are set or detected.
            V(always) also does so if they are only kube-proxy's default.
        type: str
        choices: [auto, always, never]
        default: auto
      prerequisites_layout:
        description:
          - Replaces C(kube_nat_layout) for O(prerequisites_route_localnet=auto). V(auto) stands for the newest version.
        type: str
      prerequisites_nodeport_addresses:
        description:
          - Replaces C(kube_nat_nodeport_addresses) for O(prerequisites_route_localnet=auto).
        type: list
        elements: str
      prerequisites_localhost_nodeports:
        description:
          - Replaces C(kube_nat_localhost_nodeports) for O(prerequisites_route_localnet=auto).
        type: bool
      prerequisites_sysctl_file: &prerequisites_sysctl_file
        description:
          - File with the sysctls to set at boot.
        type: path
        default: /etc/sysctl.d/90-nodenet.conf
      prerequisites_modules_file: &prerequisites_modules_file
        description:
          - File with the name of the kernel module to load at boot.
        type: path
        default: /etc/modules-load.d/nodenet.conf
  remove:
    short_description: Remove the files that the role wrote
    description:
      - Removes the sysctl file and the module file. Packages, the loaded kernel module and the current values of the
        sysctls do not change, because other programs may need them.
    author:
      - The metal.nodenet authors
    options:
      prerequisites_sysctl_file: *prerequisites_sysctl_file
      prerequisites_modules_file: *prerequisites_modules_file
