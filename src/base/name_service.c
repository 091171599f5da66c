#include "base/name_service.h"

#include "base/check.h"

#ifdef COPSE_STATIC
#include <nss.h>
#endif

void name_service_init(void)
{
#ifdef COPSE_STATIC
    CP_ASSERT(__nss_configure_lookup("hosts", "files dns") == 0);
    CP_ASSERT(__nss_configure_lookup("passwd", "files") == 0);
    CP_ASSERT(__nss_configure_lookup("group", "files") == 0);
    CP_ASSERT(__nss_configure_lookup("services", "files") == 0);
#endif
}
