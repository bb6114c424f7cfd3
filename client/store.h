#pragma once

// Another name of the header below, for programs that include it from here.

#include "conclave/store/store.h"
