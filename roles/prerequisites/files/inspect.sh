# shellcheck shell=sh
# Prints as YAML what the node has. Changes nothing. Arguments: the required commands; the names of sysctls;
# "rules" to read the service rules.
PATH="$PATH:/usr/sbin:/sbin"
echo "missing: ["
for command in $1; do
  command -v "$command" >/dev/null || echo "  $command,"
  # The module xt_comment stands for those that iptables needs. A container has no directory with modules.
  if [ "$command" = iptables-save ] && [ -d "/lib/modules/$(uname -r)" ] && [ ! -d /sys/module/xt_comment ] &&
    command -v modprobe >/dev/null; then
    modprobe --dry-run --quiet xt_comment >/dev/null || echo "  xt_comment.ko,"
  fi
done
echo "  ]"
if [ -e /sys/module/br_netfilter/initstate ]; then
  echo "br_netfilter: loaded"
elif [ -e /proc/sys/net/bridge/bridge-nf-call-iptables ]; then
  echo "br_netfilter: builtin"
elif modprobe --dry-run --quiet br_netfilter >/dev/null 2>&1; then
  echo "br_netfilter: available"
else
  echo "br_netfilter: missing"
fi
echo "sysctls: {"
for name in $2; do
  value=$(cat "/proc/sys/$(echo "$name" | tr . /)" 2>/dev/null) && echo "  $name: $value,"
done
echo "  }"

# Succeeds if ifupdown sets accept_ra to 1 when it starts this interface, which is its default for the method dhcp.
ifupdown_sets_1() {
  [ -e /etc/network/interfaces ] && cat /etc/network/interfaces /etc/network/interfaces.d/* 2>/dev/null |
    awk -v name="$1" '
      $1 == "iface" { inside = $2 == name && $3 == "inet6"; if (inside && $4 == "dhcp") value = 1 }
      inside && $1 ~ /^accept[-_]ra$/ { value = $2 }
      END { exit value != 1 }'
}
# The interfaces on which the kernel accepts router advertisements and has routes from them. Such routes have the flag
# RTF_ADDRCONF, 0x40000. Those that a network manager has made from advertisements do not, and forwarding keeps them.
echo "advertised: ["
sed -nE 's/.* [0-9a-f]{3}[4-7c-f][0-9a-f]{4} +([^ ]+)$/\1/p' /proc/net/ipv6_route 2>/dev/null | sort -u |
  while read -r interface; do
    settings="/proc/sys/net/ipv6/conf/$interface"
    case "$(cat "$settings/accept_ra") $(cat "$settings/forwarding")" in
      "1 0") if ifupdown_sets_1 "$interface"; then is_reset=true; else is_reset=false; fi ;;
      "2 "*) is_reset=false ;;
      *) continue ;;
    esac
    echo "  {name: '$(echo "$interface" | sed "s/'/''/g")', is_reset: $is_reset},"
  done
echo "  ]"

# Prints the chain KUBE-SERVICES of both backends. Asking the legacy backend for a table would create that table.
services_chain() {
  tools="iptables-nft iptables-legacy"
  command -v iptables-nft >/dev/null || tools=iptables
  for tool in $tools; do
    if "$tool" --version | grep -q nf_tables || grep -qx nat /proc/net/ip_tables_names; then
      "$tool" -w 10 -t nat -S KUBE-SERVICES
    fi
  done 2>/dev/null
}
if [ "$3" = rules ]; then
  chain=$(services_chain | grep -E '^-N | -j KUBE-NODEPORTS$')
  # A jump for all local addresses, or for one of loopback. IPVS mode has the chain, but no such jump.
  if echo "$chain" | grep -qE '^-A KUBE-SERVICES (-m |-d 127\.)'; then
    echo "service_rules: with_localhost"
  elif [ -n "$chain" ] || nft list tables ip 2>/dev/null | grep -qx 'table ip kube-proxy'; then
    echo "service_rules: without_localhost"
  else
    echo "service_rules: missing"
  fi
fi
