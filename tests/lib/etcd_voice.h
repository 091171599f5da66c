/* For cases that hold texts against those of etcd:
 *
 *     TEST_DEFAULTS(.setup = use_etcd_voice, .teardown = use_plain_voice); */
#pragma once

#include "base/voice.h"

static inline void use_etcd_voice(void)
{
    voice_set(VOICE_ETCD);
}

static inline void use_plain_voice(void)
{
    voice_set(VOICE_PLAIN);
}
