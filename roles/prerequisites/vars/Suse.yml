---
# The package iptables uses the legacy backend, unless this one is installed.
prerequisites_family_packages:
  iptables-save: iptables-backend-nft
  ipset: ipset
  nft: nftables
  modprobe: kmod
  sysctl: procps
