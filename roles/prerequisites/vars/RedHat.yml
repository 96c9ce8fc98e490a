---
prerequisites_family_packages:
  iptables-save: iptables-nft
  ipset: ipset
  nft: nftables
  modprobe: kmod
  sysctl: procps-ng
