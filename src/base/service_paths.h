/* Where copse.service has its variables and its settings. */
#pragma once

#define VARIABLES_DIR  "/etc/default"
#define VARIABLES_FILE VARIABLES_DIR "/copse"
#define SETTINGS_DIR   "/etc/copse"
