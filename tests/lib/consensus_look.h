/* consensus_look: what tests see of consensus, and the product does not need. */
#pragma once

#include "cluster/consensus/consensus.h"
#include "cluster/consensus/peer_message.h"

uint64_t consensus_applied_index(const struct consensus *c);
uint64_t consensus_first_index(const struct consensus *c); /* oldest entry still kept */
/* A copy that shares the payloads (peer_message_free). */
struct peer_message *peer_message_dup(const struct peer_message *m);
