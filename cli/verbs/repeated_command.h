#pragma once

#include "conclave/runner/guardian/repeated_command.h"
