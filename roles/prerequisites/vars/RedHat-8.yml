---
# The package iptables has the nft backend on this release.
prerequisites_family_packages:
  iptables-save: iptables
  ipset: ipset
  nft: nftables
  modprobe: kmod
  sysctl: procps-ng
