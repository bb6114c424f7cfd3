#pragma once

// Forwards to the header below, so that programs can keep including it by this path.

#include "conclave/store/executor.h"
