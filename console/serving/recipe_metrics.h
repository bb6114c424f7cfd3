#pragma once

#include "conclave/base/metrics.h"
#include "conclave/console/reading/follower.h"

namespace conclave::console {

// The state of the recipes, for alerts. Pure.
void add_recipe_metrics(MetricsText& text, const Knowledge& known);

}  // namespace conclave::console
