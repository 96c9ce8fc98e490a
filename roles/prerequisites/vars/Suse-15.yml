---
# With the legacy backend, because not all products of this release have iptables-backend-nft.
prerequisites_family_packages:
  iptables-save: iptables
  ipset: ipset
  nft: nftables
  modprobe: kmod
  sysctl: procps
