#pragma once

#include "net/call/trust.h"
