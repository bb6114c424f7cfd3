#pragma once

#include "conclave/base/os/host_identity.h"
