#pragma once

#include "conclave/base/os/file.h"
