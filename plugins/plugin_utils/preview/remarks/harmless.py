# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The kinds and fields that are known not to affect traffic, or whose effect a preview computes. All else is open."""

from __future__ import annotations

import re
from collections.abc import Callable
from fnmatch import translate

from ....module_utils.felix.options import FELIX_OPTIONS
from ..manifests.schemas import SERVER_METADATA


def _any_of(*patterns: str) -> Callable[[str], object]:
    """Return a test for texts. In a pattern, only ``*`` is special."""
    return re.compile("|".join(translate(pattern.replace("[", "[[]")) for pattern in patterns)).match


#: For ``<API group>/<kind>``. These count only if they belong to a network component.
is_harmless_kind = _any_of(
    "/ConfigMap", "/Secret", "/ServiceAccount", "/PersistentVolume*", "/LimitRange", "/ResourceQuota",
    "rbac.authorization.k8s.io/*", "*storage.k8s.io/*", "scheduling.k8s.io/*", "autoscaling*/*",
    "policy/PodDisruptionBudget", "cert-manager.io/*", "external-secrets.io/*", "bitnami.com/SealedSecret")
#: These never count.
is_monitoring_kind = _any_of("monitoring.coreos.com/*")

_DESCRIPTIVE_LABELS = ("helm.sh/chart", "chart", "heritage", "app.kubernetes.io/version",
                       "app.kubernetes.io/managed-by", "*.toolkit.fluxcd.io/name*", "argocd.argoproj.io/instance")
_DESCRIPTIVE_ANNOTATIONS = (
    "kubectl.kubernetes.io/*", "kubernetes.io/change-cause", "deployment.kubernetes.io/*", "*description",
    "meta.helm.sh/*", "argocd.argoproj.io/*", "*config.kubernetes.io/*", "prometheus.io/*", "*.kubebuilder.io/*")
#: For the path of a field of any kind, also within a pod template.
is_harmless_field = _any_of(
    "apiVersion", "kind", "status", "status.*", "metadata.name", "metadata.namespace", "*metadata.labels",
    "*metadata.annotations", "metadata.finalizers", "metadata.ownerReferences*",
    "metadata.labels.app.kubernetes.io/*", "metadata.labels.version", "metadata.annotations.helm.sh/*",
    *(f"metadata.{name}*" for name in SERVER_METADATA), *(f"*metadata.labels.{key}" for key in _DESCRIPTIVE_LABELS),
    *(f"*metadata.annotations.{key}" for key in _DESCRIPTIVE_ANNOTATIONS))

_SERVICE_FIELDS = (
    "spec.type", "spec.selector*", "spec.ports", *(f"spec.ports[*].{name}" for name in (
        "name", "port", "protocol", "nodePort", "targetPort")),
    "spec.clusterIP*", "spec.ipFamil*", "spec.externalIPs", "spec.sessionAffinity*", "spec.*TrafficPolicy",
    "spec.healthCheckNodePort", "spec.loadBalancerSourceRanges", "spec.allocateLoadBalancerNodePorts",
    "spec.publishNotReadyAddresses", "spec.trafficDistribution",
    "metadata.annotations.service.kubernetes.io/topology-*", "metadata.labels.*/service-proxy-name")
_PROXY_FIELDS = ("apiVersion", "kind", "mode", "clusterCIDR", "detectLocal*", "nodePortAddresses", "*.masqueradeAll",
                 "*.masqueradeBit", "*.localhostNodePorts", "logging.*")
#: An option with a sign is about rules that a preview compares. The last two select whole sets of such rules.
_FELIX_FIELDS = (*(entry.parameter.field for entry in FELIX_OPTIONS if entry.parameter and entry.sign),
                 "floatingIPs", "nftablesMode")
#: For the path of a field, by evaluated kind: the rules show its whole effect.
EVALUATED_FIELDS = {
    "Service": _any_of(*_SERVICE_FIELDS),
    "Node": _any_of("spec.podCIDR*", "metadata.labels.topology.kubernetes.io/zone"),
    "ConfigMap": _any_of("metadata.*", *(f"data.config.conf.{name}" for name in _PROXY_FIELDS)),
    "IPPool": _any_of("spec.cidr", "spec.natOutgoing"),
    "BGPConfiguration": _any_of("spec"),
    "FelixConfiguration": _any_of("spec", *(f"spec.{field}" for field in _FELIX_FIELDS)),
    "WorkloadEndpoint": _any_of("spec.ipNATs*"),
}

#: The fields of pods that a preview does not follow, although they decide whether pods get or find connections.
is_open_pod_field = _any_of(*(f"*.readinessProbe.{probe}.*" for probe in ("httpGet", "tcpSocket", "grpc", "exec")),
                            "*.readinessGates*", "*spec.dnsPolicy", "*spec.dnsConfig*", "*istio.io/*", "*linkerd.io/*")

#: Finds the name of a program that carries, balances or resolves traffic.
network_component = re.compile(
    r"(?<![a-z])(?:calico|projectcalico|tigera|typha|canal|cilium|flannel|weave-net|antrea|ovn|multus|cni|kube-proxy|"
    r"kube-router|kube-vip|metallb|purelb|openelb|loxilb|frr|keepalived|ip-masq-agent|coredns|kube-dns|node-local-dns|"
    r"nodelocaldns|external-dns|ingress-nginx|nginx-ingress|haproxy-ingress|ingress-controller|traefik|projectcontour|"
    r"envoy-gateway|istiod?|linkerd|konnectivity)(?![a-z])").search
#: Finds the API group of such a program in the name of a CustomResourceDefinition, if it lacks the program's name.
network_api = re.compile(r"(?:\w+\.)?networking\.(?:x-)?k8s\.io$|envoyproxy\.io$|konghq\.com$|nginx\.org$").search
