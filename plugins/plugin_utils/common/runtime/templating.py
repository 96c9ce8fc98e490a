# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""What differs between the templates of ansible-core 2.18 and those of later versions.

In 2.18, each text is a template unless it is marked as unsafe, ``omit`` is a placeholder text, and an expression that
gives none becomes an empty text.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from typing import Any, TypeVar, cast

import ansible.errors
import ansible.template

_Value = TypeVar("_Value")
#: Whether only texts that are marked as trusted are templates, as since ansible-core 2.19.
HAS_TRUST = hasattr(ansible.template, "trust_as_template")
_expression = re.compile(r"\{\{(?!-)((?:(?!\{\{).)*)(?<!-)\}\}\s*", re.DOTALL).fullmatch

if not HAS_TRUST:
    from ansible.executor.task_executor import remove_omit
    from ansible.utils.unsafe_proxy import wrap_var


def as_text(value: _Value) -> _Value:
    """Return a value for a variable, whose texts Ansible never evaluates as templates."""
    if not HAS_TRUST:
        return cast(_Value, wrap_var(value))
    return value


def as_template(value: Any) -> Any:
    """Return a value from a file of the collection, which Ansible evaluates if it is a text."""
    return ansible.template.trust_as_template(value) if HAS_TRUST and isinstance(value, str) else value


def as_literal(value: Any) -> Any:
    """Return a value that a filter can return. With a timestamp of YAML in it, 2.18 would turn it all into one text."""
    return value if HAS_TRUST else json.loads(json.dumps(value, default=str))


def with_variables(templar: Any, values: dict[str, Any]) -> Any:
    """Return a templar for other variables. In 2.18, the lookups of a plain copy still get those of the original."""
    other = templar.copy_with_new_env(available_variables=values)
    if not HAS_TRUST:
        other.environment.globals = {**other.environment.globals, "lookup": other._lookup,
                                     "query": other._query_lookup, "q": other._query_lookup}
    return other


def evaluate(templar: Any, value: Any) -> Any:
    """Return the value of a variable without its omitted parts; None if it is omitted. Raises ``AnsibleError``."""
    if not HAS_TRUST:
        result, placeholder = templar.template(value), templar.available_variables.get("omit")
        expression = _expression(value) if isinstance(value, str) and result == "" else None
        if expression and templar.template(f"{{{{ ({expression[1]}) is none }}}}") is True:
            return None
        return remove_omit({"value": result}, placeholder).get("value") if placeholder else result
    try:
        return templar.template(value)
    except ansible.errors.AnsibleValueOmittedError:
        return None


def typed_result(result_of: Callable[[str], Any], expression: str) -> Any:
    """Return the result of an expression with its own type.

    Outside of a list, 2.18 turns a number and none into texts, and the text ``True`` into a boolean.
    """
    if HAS_TRUST:
        return result_of(expression)
    results = result_of(f"[({expression})]")
    # A list with a value that has no literal, such as a date, is one text.
    return results[0] if isinstance(results, list) else result_of(expression)
