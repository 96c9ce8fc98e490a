---
# The kernel modules of iptables, ipset and br_netfilter are in a package of their own. Without its version, the newest
# one would be installed, whose modules the running kernel cannot load.
prerequisites_family_packages:
  iptables-save: iptables-nft
  ipset: ipset
  nft: nftables
  modprobe: kmod
  sysctl: procps-ng
  xt_comment.ko: "kernel-modules-extra-{{ ansible_facts.kernel }}"
