/* Ctrl-C for the commands that run until the user ends them. */
#include "client/session/session_priv.h"

#include <signal.h>
#include <unistd.h>

static void on_interrupt(int sig CP_UNUSED)
{
    _exit(EXIT_FINE);
}

void session_end_at_interrupt(void)
{
    signal(SIGINT, on_interrupt);
}
