---
prerequisites_install: true
prerequisites_packages: []
prerequisites_br_netfilter: true
prerequisites_ip_forward: true
prerequisites_bridge_nf_call: true
prerequisites_route_localnet: auto
prerequisites_sysctl_file: /etc/sysctl.d/90-nodenet.conf
prerequisites_modules_file: /etc/modules-load.d/nodenet.conf
