# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""A host name and path that had a working backend must still have one, whichever object serves them."""

from __future__ import annotations

import pytest
from support.drivers.proposals import compared, manifest, proposed
from support.samples.running_workloads import export, service, workload

GATEWAY, HOST = "gateway.networking.k8s.io/v1", "shop.example.com"
RUNNING = [service(), service("cart"), workload()]


def backend(name="shop", port=80):
    return {"service": {"name": name, "port": {"number": port}}}


def ingress(name="front", host=HOST, path="/", path_type="Prefix", to="shop", port=80):
    return manifest("Ingress", name, "networking.k8s.io/v1", spec={"rules": [{"host": host, "http": {"paths": [
        {"path": path, "pathType": path_type, "backend": backend(to, port)}]}}]})


def default(name="rest", to="shop", port=80):
    return manifest("Ingress", name, "networking.k8s.io/v1", spec={"defaultBackend": backend(to, port)})


def route(name="next", host=HOST, kind="HTTPRoute", parent=None, space="default", rule=None, **reference):
    return manifest(kind, name, GATEWAY, {"namespace": space}, spec={
        "parentRefs": [{"name": "edge", **(parent or {})}], "hostnames": [host] if host else [],
        "rules": [{"backendRefs": [{"name": "shop", "port": 80, **reference}], **(rule or {})}]})


def matching(value, path_type="PathPrefix", **more):
    return {"matches": [{"path": {"type": path_type, "value": value}, **more}]}


def gateway(**listener):
    return manifest("Gateway", "edge", GATEWAY, spec={"listeners": [
        {"name": "web", "port": 80, "protocol": "HTTP", **listener}]})


def grant(space="other"):
    return manifest("ReferenceGrant", "routes", GATEWAY, spec={
        "from": [{"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "namespace": space}],
        "to": [{"group": "", "kind": "Service"}]})


def levels(proposal):
    return " ".join(remark.level for remark in proposal.remarks if remark.warning.startswith("requests for"))


def redirect(**target):
    return route("redirect", rule={"backendRefs": [], "filters": [
        {"type": "RequestRedirect", "requestRedirect": target}]})


FOREIGN = route(space="other", namespace="default")
REDIRECT = redirect(scheme="https")
CANARY = {"backendRefs": [{"name": "shop", "port": 80}, {"name": "gone", "port": 80}]}
TCP = route(kind="TCPRoute", parent={"sectionName": "db"})
INTERNAL, MESH = {"name": "internal"}, {"group": "", "kind": "Service", "name": "shop"}
CASES = {
    "other Gateway": ([route(), route("b", parent=INTERNAL)], [route("b", parent=INTERNAL)], "loss"),
    "other Gateway for all hosts": ([route(), route("b", "", parent=INTERNAL)], [route("b", "", parent=INTERNAL)],
                                    "loss"),
    "broken at another Gateway": ([route()], [route(), route("b", parent=INTERNAL, port=81)], ""),
    "back to an Ingress": ([route()], [ingress()], ""),
    "deleted in a mesh": ([route(parent=MESH)], [], ""),
    "a mesh replaces no Gateway": ([route()], [route(parent=MESH)], "loss"),
    "renamed": ([ingress()], [ingress("new")], ""),
    "renamed and misspelled": ([ingress()], [ingress("new", to="shpo")], "loss"),
    "deleted": ([ingress()], [], "loss"),
    "deleted, but broken": ([ingress(port=81)], [], ""),
    "other host": ([ingress()], [ingress(host="www.example.com")], "loss"),
    "migrated": ([ingress()], [route(), gateway(), REDIRECT], ""),
    "wrong port": ([ingress()], [route(port=8080), REDIRECT], "loss"),
    "weight 0": ([route()], [route(weight=0)], "loss"),
    "no backend": ([route()], [route(rule={"backendRefs": []})], "loss"),
    "broken canary": ([route()], [route(rule=CANARY)], "loss"),
    "still broken canary": ([route(rule=CANARY)], [route("new", rule=CANARY)], ""),
    "only a redirection is left": ([route(), REDIRECT], [REDIRECT], "loss"),
    "becomes a redirection": ([route()], [redirect(hostname="www.example.com")], "unknown"),
    "misspelled host": ([ingress()], [route(host="shpo.example.com"), REDIRECT], "loss"),
    "wider rule with a wrong port": ([ingress(path="/api")], [route(port=81), redirect(hostname="a.org")], "loss"),
    "adopted Gateway": ([route()], [route(), gateway(hostname="a.org")], "loss"),
    "wildcard": ([ingress()], [route(host="*.com")], ""),
    "wildcard of one label": ([ingress()], [ingress(host="*.com")], "loss"),
    "wildcard is narrowed": ([ingress(host="*.example.com")], [ingress()], "loss"),
    "wider prefix": ([ingress(path="/api/v1")], [route(rule=matching("/api/"))], ""),
    "prefix of a segment": ([ingress(path="/apis")], [ingress(path="/api")], "loss"),
    "prefix becomes exact": ([ingress()], [ingress(path_type="Exact")], "loss"),
    "new condition": ([ingress()], [route(rule=matching("/", method="GET"))], "loss"),
    "broken rule takes a path": ([ingress()], [ingress(), ingress("api", path="/api", port=81)], "loss"),
    "pattern becomes prefix": ([ingress(path="/api(/|$)(.*)")], [route(rule=matching("/api"))], ""),
    "prefix becomes pattern": ([ingress(path="/api")], [route(rule=matching("/a.*", "RegularExpression"))], "unknown"),
    "default takes over": ([ingress()], [default()], ""),
    "default of another Service": ([ingress(), default(to="cart")], [default(to="cart")], "unknown"),
    "default hides nothing": ([ingress(), default()], [ingress(port=81), default()], "loss"),
    "one of two defaults": ([default(), default("b", "cart")], [default(port=81), default("b", "cart")], "loss"),
    "twin is deleted": ([ingress(), route()], [route()], ""),
    "twin breaks": ([ingress(), route()], [ingress(port=81), route()], "unknown"),
    "other kind": ([ingress()], [manifest("Route", "shop", "route.openshift.io/v1", spec={"host": HOST})], "unknown"),
    "unrelated kind": ([ingress()], [manifest("Route", "shop", "route.openshift.io/v1")], "loss"),
    "missing listener": ([ingress()], [route(parent={"sectionName": "wbe"}), gateway()], "loss"),
    "renamed listener": ([route(parent={"sectionName": "web"}), gateway()],
                         [route(parent={"sectionName": "web"}), gateway(name="http")], "loss"),
    "listener for other hosts": ([ingress()], [route(), gateway(hostname="*.example.org")], "loss"),
    "listener gives the host": ([ingress()], [route(host=""), gateway(hostname=HOST)], ""),
    "listener for TCP": ([ingress()], [route(), gateway(protocol="TCP")], "loss"),
    "listener of one namespace": ([ingress()], [route(space="other", namespace="default", parent={
        "namespace": "default"}), grant(), gateway()], "loss"),
    "deleted Gateway": ([route(), gateway()], [route()], "loss"),
    "granted": ([ingress()], [FOREIGN, grant()], ""),
    "no grant": ([ingress()], [FOREIGN], "loss"),
    "grant for others": ([FOREIGN, grant()], [FOREIGN, grant("third")], "loss"),
    "grant outside of the input": ([FOREIGN], [route("new", space="other", namespace="default")], ""),
    "renamed TCPRoute": ([TCP], [route("new", kind="TCPRoute", parent={"sectionName": "db"})], ""),
    "deleted TCPRoute": ([TCP, route()], [route()], "loss")}


@pytest.mark.parametrize(("base", "head", "expected"), CASES.values(), ids=list(CASES))
def test_requests_are_judged_by_host_name_and_path(tmp_path, base, head, expected):
    assert levels(compared(tmp_path, export(*RUNNING), [service(), *base], [service(), *head])) == expected


@pytest.mark.parametrize(("exported", "base", "head", "expected"), [
    ([route()], [ingress()], [], ""), ([ingress()], [], [ingress(port=81)], "loss"),
    ([gateway()], [ingress()], [route(parent={"port": 81})], "loss"), ([grant()], [ingress()], [FOREIGN], "")])
def test_objects_of_the_export_count(tmp_path, exported, base, head, expected):
    assert levels(compared(tmp_path, [*export(*RUNNING), *exported], base, head)) == expected


@pytest.mark.parametrize(("base", "head"), [
    (route(), route(parent=INTERNAL)), (route(), route(parent={"kind": "ListenerSet"})), (gateway(), gateway(port=81)),
    (REDIRECT, redirect(scheme="http")),
    [manifest("ListenerSet", "more", GATEWAY, spec={"listeners": [{"port": port}]}) for port in (80, 81)]])
def test_other_changes_of_the_gateway_api_are_unknown(tmp_path, base, head):
    proposal = compared(tmp_path, export(*RUNNING), [service(), base], [service(), head])
    assert [remark.level for remark in proposal.remarks] == ["unknown"]


def test_a_grant_can_be_in_a_namespace_without_manifests(tmp_path):
    local = manifest("Service", "shop", metadata={"namespace": "other"}, spec={"type": "ExternalName"})
    assert levels(compared(tmp_path, [*export(*RUNNING), local], [route(space="other")], [FOREIGN])) == "unknown"


def test_an_object_that_is_deleted_and_applied_stays(tmp_path):
    assert levels(proposed(tmp_path, export(*RUNNING), ingress(), deleted=[ingress()])) == ""
    assert levels(proposed(tmp_path, export(*RUNNING), route(port=81), deleted=[ingress()])) == "loss"


def test_a_loss_names_the_requests_and_is_accepted_by_its_service(tmp_path):
    proposal = compared(tmp_path, export(*RUNNING), [service(), ingress(path="/api")], [service()])
    assert [(remark.warning, remark.subjects) for remark in proposal.remarks if remark.level == "loss"] == [
        ("requests for shop.example.com/api through Ingress default/front fail", ("default/shop",))]
