/* frame_priv: sizes that writing and reading of frames agree on. */
#pragma once

#include "cluster/wire/frame.h"

#define BODY_FIXED_BYTES  20 /* type, format, reserved, from, to */
#define ENTRY_FIXED_BYTES 16 /* term u64, type u8, reserved u8 u16, length u32 */
#define PLACE_BYTES       12 /* of a member in a mark: id u64, role u8, reserved u8 u16 */

#define FLAG_DISRUPT  1u
#define FLAG_PRE_VOTE 2u
#define FLAG_GRANTED  1u

#define FLAG_LOG_FULL  1u
#define FLAG_EXHAUSTED 2u

/* FRAME_FOUNDING and FRAME_LINEAGE travel as a FRAME_REFUSED, under numbers that no forwarded frame
 * has. Its session holds the founding id, or the flags of the lineage. Its requests hold the
 * lineage. */
#define NUMBER_FOUNDING    0
#define NUMBER_LINEAGE     UINT64_MAX
#define FLAG_LEADS         1u
#define FLAG_HAS_YOUR_URLS 2u
