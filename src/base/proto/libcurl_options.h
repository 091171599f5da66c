/* Options that older headers of libcurl lack. Their numbers never change, and a library refuses an
 * option that it does not know. So the library at run time decides, also after an update. */
#pragma once

/* With these, ending a transfer does not wait for its name look-up. */
#define LIBCURL_EASY_QUICK_EXIT  322 /* CURLOPT_QUICK_EXIT, since 7.87 */
#define LIBCURL_MULTI_QUICK_EXIT 21  /* CURLMOPT_QUICK_EXIT, needed since 8.20 */
