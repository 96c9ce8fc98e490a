# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Describes an option that corresponds to Felix's configuration. ``options.py`` has the table of these options."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from ..option_table import Option


class Parameter(NamedTuple):
    """One parameter of Felix. Its values are those of the module option."""

    #: Its field in the spec of a FelixConfiguration; empty if it has none.
    field: str
    #: Converts the text. Raises ``ValueError`` for an invalid one.
    parse: Callable[[str], Any]
    default: Any
    #: The value for the text ``none``. None if Felix does not start with it.
    none: Any = None
    #: Felix does not start with an invalid value. Otherwise it uses the default then.
    required: bool = False
    #: Its name in lower case, if that is not the name of the field.
    other_name: str = ""

    @property
    def name(self) -> str:
        """Its name in lower case. Felix ignores the case."""
        return self.other_name or self.field.lower()


class Sign(NamedTuple):
    """Describes a rule by its chain, and by a text that it contains in each dataplane. The default fits any rule."""

    chain: str
    iptables: str = ""
    nftables: str = ""


class FelixOption(Option):
    """An option that is detected from Felix's configuration."""

    def __init__(self, kind: str, default: Any, spec: Mapping[str, Any], parameter: Parameter | None = None,
                 since: str = "", sign: Sign | None = None) -> None:
        """``parameter``: None if a function in ``detect/detect.py`` finds the value.

        ``since``: the first version of Calico that has the parameter, if a supported one lacks it.
        ``sign``: a rule that exists only if the option is set. A run that has not read the
        FelixConfiguration refuses to remove such rules.
        """
        super().__init__(kind, default, spec, is_detected=True)
        self.parameter, self.since, self.sign = parameter, since, sign


def felix_option(kind: str, parameter: Parameter, since: str = "", sign: Sign | None = None,
                 **spec: Any) -> Any:
    """Return the field for an option that has the value and the default of one parameter."""
    return FelixOption(kind, parameter.default, spec, parameter, since, sign).field()
