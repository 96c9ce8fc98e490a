# Copyright (c) 2026 the metal.nodenet authors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""The numbers in the netlink messages of nftables, as linux/netfilter/nf_tables.h defines them."""

from __future__ import annotations

NEW_TABLE, GET_TABLE, DELETE_TABLE = 0xA00, 0xA01, 0xA02
NEW_CHAIN, GET_CHAIN, DELETE_CHAIN = 0xA03, 0xA04, 0xA05
NEW_RULE, GET_RULE, DELETE_RULE = 0xA06, 0xA07, 0xA08
NEW_SET, GET_SET, DELETE_SET = 0xA09, 0xA0A, 0xA0B
NEW_ELEMENTS, GET_ELEMENTS, DELETE_ELEMENTS = 0xA0C, 0xA0D, 0xA0E
NEW_GENERATION, GET_GENERATION = 0xA0F, 0xA10
NEW_OBJECT, GET_OBJECT, DELETE_OBJECT = 0xA12, 0xA13, 0xA14
NEW_FLOWTABLE, GET_FLOWTABLE, DELETE_FLOWTABLE = 0xA16, 0xA17, 0xA18
# The third kind in each line is the notification for the command "destroy".
CHAIN_EVENTS = (NEW_CHAIN, DELETE_CHAIN, 0xA1B)
RULE_EVENTS = (NEW_RULE, DELETE_RULE, 0xA1C)
SET_EVENTS = (NEW_SET, DELETE_SET, 0xA1D)
ELEMENT_EVENTS = (NEW_ELEMENTS, DELETE_ELEMENTS, 0xA1E)
OBJECT_EVENTS = (NEW_OBJECT, DELETE_OBJECT, 0xA1F, NEW_FLOWTABLE, DELETE_FLOWTABLE, 0xA20)

# The flags of a request.
EXCLUSIVE, CREATE, APPEND = 0x200, 0x400, 0x800
#: Marks an attribute that contains attributes.
NESTED = 0x8000

GENERATION_ID = 1
TABLE_NAME, TABLE_FLAGS, TABLE_USE, TABLE_HANDLE, TABLE_USER_DATA = 1, 2, 3, 4, 6
CHAIN_HANDLE, CHAIN_NAME, CHAIN_HOOK, CHAIN_POLICY, CHAIN_TYPE, CHAIN_COUNTERS = 2, 3, 4, 5, 7, 8
CHAIN_FLAGS, CHAIN_USER_DATA = 10, 12
HOOK_NUMBER, HOOK_PRIORITY = 1, 2
RULE_CHAIN, RULE_HANDLE, RULE_EXPRESSIONS, RULE_COMPATIBILITY, RULE_POSITION, RULE_USER_DATA = 2, 3, 4, 5, 6, 7
SET_NAME, SET_FLAGS, SET_ID, SET_USER_DATA, SET_HANDLE, SET_ELEMENTS = 2, 3, 10, 13, 16, 3
SET_TIMEOUT, ELEMENTS_SET_ID, ELEMENT_TIMEOUT, ELEMENT_EXPIRATION = 11, 4, 4, 5
ELEMENT_KEY, ELEMENT_DATA, ELEMENT_FLAGS, ELEMENT_USER_DATA, ELEMENT_OBJECT, ELEMENT_KEY_END = 1, 2, 3, 6, 9, 10
OBJECT_NAME, OBJECT_TYPE, OBJECT_DATA, OBJECT_HANDLE, OBJECT_USER_DATA = 2, 3, 4, 6, 8
FLOWTABLE_NAME, FLOWTABLE_HOOK, FLOWTABLE_HANDLE, FLOWTABLE_FLAGS = 2, 3, 5, 7
#: The attributes of name and id of the set, in the expressions that can use one.
SET_IN_EXPRESSION = {"lookup": (1, 4), "dynset": (1, 2), "objref": (4, 5)}

# Flags of a table, of a chain that is a part of one rule, and of a flowtable; and the code of a verdict.
DORMANT, BINDING, HARDWARE_OFFLOAD, JUMP = 1, 4, 1, -3
# Flags of a set. With the last two, its elements expire, and packets add some.
ANONYMOUS, INTERVALS, TIMEOUTS, DYNAMIC = 1, 4, 0x10, 0x20
#: Each message begins with a header that has its address family.
FAMILY_HEADER_BYTES = 4
