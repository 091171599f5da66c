#include "base/voice.h"

static enum voice current = VOICE_PLAIN;

void voice_set(enum voice voice)
{
    current = voice;
}

enum voice voice_get(void)
{
    return current;
}
