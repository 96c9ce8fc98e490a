---
prerequisites_family_packages:
  iptables-save: iptables
  ipset: ipset
  nft: nftables
  modprobe: kmod
  sysctl: procps-ng
