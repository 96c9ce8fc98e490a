# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The cache of compiled templates changes no result."""

from __future__ import annotations

import jinja2


def test_the_result_of_a_filter_is_not_cached():
    class OlderAnsible(jinja2.Environment):
        """Calls a filter with constant arguments while it compiles."""

    jinja = OlderAnsible()
    for time in ("10:00", "10:01"):
        jinja.filters["strftime"] = lambda _format, time=time: time
        assert jinja.from_string("{{ '%R' | strftime }}").render() == time
