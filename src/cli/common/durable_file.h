/* The old names of base/durable_file.h. */
#pragma once

#include "base/durable_file.h"
#include "base/file.h"

#define durable_file_write file_write_fd
