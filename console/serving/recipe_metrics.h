#pragma once

#include "conclave/base/metrics.h"
#include "conclave/console/reading/model.h"

namespace conclave::console {

// The state of the recipes, for alerts. Pure.
void add_recipe_metrics(MetricsText& text, const Model& model);

}  // namespace conclave::console
