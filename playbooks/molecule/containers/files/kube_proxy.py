"""Writes the rules of kube-proxy in a container: kube_proxy.py PARAMETERS.

Unlike the module, this records nothing, so that the rules count as those of another program.
The package nodenet_utils is the collection's module_utils.
"""

from __future__ import annotations

import json
import sys
from functools import partial
from typing import Any

from nodenet_utils.agent.last_input import forget_params
from nodenet_utils.kube_proxy.module import KUBE_NAT_CHAINS
from nodenet_utils.netfilter.errors import NetfilterError
from nodenet_utils.reconcile.context import RunContext
from nodenet_utils.reconcile.definition import EarlierRuns
from nodenet_utils.reconcile.detection import detect_options
from nodenet_utils.reconcile.run import run


def write_rules(params: dict[str, Any]) -> None:
    options = KUBE_NAT_CHAINS.options.from_params(params)
    context = RunContext(options, KUBE_NAT_CHAINS.tables)
    detection = detect_options(KUBE_NAT_CHAINS, options, context, EarlierRuns())
    context = context.with_options(detection.run_options)
    run(context, partial(KUBE_NAT_CHAINS.build, detection.params, detection.objects, context))


def main(params: str) -> None:
    forget_params(KUBE_NAT_CHAINS.name)
    try:
        write_rules(json.loads(params))
    except (NetfilterError, ValueError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(*sys.argv[1:])
