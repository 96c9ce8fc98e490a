# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Keeps a survey from one task of the playbook to the next, in Ansible's private temporary directory.

Each host reads and writes only its own small file. All other work is done once for each round.
"""

from __future__ import annotations

import hashlib
import json
import pickle
from collections.abc import Mapping
from pathlib import Path
from uuid import UUID, uuid4

from ....module_utils.diagnosis.summary import NODE, Summary
from ....module_utils.probes.model import ProbeResponse
from ...common.report.results import results_folder
from .survey import Survey


class SurveyFiles:
    """The files of one survey. All methods raise ``OSError``."""

    def __init__(self, name: str = "") -> None:
        """``name``: that of an earlier instance. Raises ``ValueError``."""
        self.name = (UUID(name) if name else uuid4()).hex
        self._folder = results_folder(f"connections-{self.name}")
        self._folder.mkdir(mode=0o700, exist_ok=True)

    def begin(self, survey: Survey | None, hosts: Mapping[str, str], left_out: Mapping[str, Summary]) -> bool:
        """Write the first requests, and return whether there are any.

        ``hosts``: those of the survey, by node. ``left_out``: the summaries of the others, by host.
        """
        requests = survey.next_requests() if survey else {}
        for node, request in requests.items():
            self._file(hosts[node], "request").write_text(json.dumps(request))
        if requests:
            (self._folder / "survey").write_bytes(pickle.dumps((survey, hosts, left_out, list(requests))))
        else:
            measured = {hosts[node]: {NODE: node, **summary}
                        for node, summary in (survey.summaries() if survey else {}).items()}
            (self._folder / "summaries").write_text(json.dumps({**left_out, **measured}))
        return bool(requests)

    def advance(self) -> bool:
        """Read the responses, write the next requests, and return whether there are any."""
        survey, hosts, left_out, asked = pickle.loads((self._folder / "survey").read_bytes())
        survey.receive({node: self._take_response(hosts[node]) for node in asked})
        return self.begin(survey, hosts, left_out)

    def request_of(self, host: str) -> str:
        """Return the option ``request`` of ``connection_probe``; empty if the host has nothing to do in this round."""
        path = self._file(host, "request")
        return path.read_text() if path.exists() else ""

    def respond(self, host: str, response: str, problem: str = "") -> None:
        """Keep the module's result ``response``, or why there is none."""
        self._file(host, "response").write_text(json.dumps(problem) if problem else response)

    def summaries(self) -> dict[str, Summary]:
        """Return the results by host, after the last round."""
        return dict(json.loads((self._folder / "summaries").read_text()))

    def _take_response(self, host: str) -> ProbeResponse | str:
        self._file(host, "request").unlink()
        path = self._file(host, "response")
        if not path.exists():
            return "the host has left the play"
        response = json.loads(path.read_text())
        path.unlink()
        return response if isinstance(response, str) else ProbeResponse.from_json(response)

    def _file(self, host: str, kind: str) -> Path:
        return self._folder / f"{hashlib.sha256(host.encode(errors='replace')).hexdigest()}.{kind}"
