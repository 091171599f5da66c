/* under_sanitizer: for cases that a sanitizer slows down too much, and that show it nothing new. */
#pragma once

#include <stdbool.h>

#ifdef __SANITIZE_THREAD__
#define UNDER_THREAD_SANITIZER true
#else
#define UNDER_THREAD_SANITIZER false
#endif
