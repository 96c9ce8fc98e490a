---
proxy_mode: nftables
# By default, this mode accepts node ports only on the primary address.
all_nodeport_addresses: [0.0.0.0/0, "::/0"]
checks_file: ../kube_nat/vars/checks.yml
