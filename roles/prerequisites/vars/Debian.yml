---
# The package of each command. RedHat-10.yml also has the package of the kernel modules.
prerequisites_family_packages:
  iptables-save: iptables
  ipset: ipset
  nft: nftables
  modprobe: kmod
  sysctl: procps
