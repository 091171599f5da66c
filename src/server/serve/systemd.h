#pragma once

#include "base/systemd.h"
