#pragma once

#include "conclave/runner/supervisor/signals.h"
