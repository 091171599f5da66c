/* Keeps the passwords in URLs out of messages. Many messages quote a URL from the settings, so this
 * is applied where they leave the program. */
#pragma once

#include "base/buf.h"

/* Replaces the password of each USER:PASSWORD@HOST in `text` by "(hidden)". The user begins a word,
 * or follows "://". Double quotes end a word, so a line of JSON stays valid. */
void hide_passwords(struct buf *text);
