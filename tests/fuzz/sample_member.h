/* Applies a command of a fuzzer to a member that has something of everything. */
#pragma once

#include "data/codec/command.h"

/* The member is at feature level 6 if C has that format, and otherwise at level 5. It applies C
 * twice, at a time of its own, and then it must:
 * - show the earlier state as it was, if it offers that state, and be able to go back to it
 * - have written nothing that needs level 6, if it is at level 5
 * - be the same after a clean stop and a start, with the same changes to undo
 * C is no command about members or accounts. */
void sample_member_try(struct command c);
