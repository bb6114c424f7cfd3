#pragma once

#include "conclave/base/text/input.h"
