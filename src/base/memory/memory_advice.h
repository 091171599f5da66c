/* The advice of all messages about a server that is short of memory. Raising --max-memory alone is
 * no cure: by default it is all that the system allows, and the kernel kills a server above that.
 */
#pragma once

#define MEMORY_ADVICE_FOR(whom) "give " whom " more memory and raise --max-memory if that is set"
#define MEMORY_ADVICE           MEMORY_ADVICE_FOR("the server")
