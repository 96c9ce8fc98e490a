# shellcheck shell=sh
# Prints as YAML what the node has. Changes nothing. Arguments: the required commands; the names of sysctls.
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
