#include "conclave/console/serving/recipe_metrics.h"

#include <algorithm>

#include "conclave/console/serving/page_text.h"

namespace conclave::console {

void add_recipe_metrics(MetricsText& text, const Model& model) {
  text.gauge("conclave_console_reaches_store", "0 while the other metrics are old or missing.",
             model.is_loaded && !model.error() ? 1 : 0);
  // A store that has not answered yet is a problem, too.
  const std::int64_t problems =
      std::max<std::int64_t>(model.cache.problems(), model.is_loaded ? 0 : 1);
  text.gauge("conclave_problems", "Problems that `conclave status` would list.",
             static_cast<double>(problems));
  for (const auto& [section, recipe] : kRecipes) {
    for (std::size_t index = 0; index < recipe.gauges.size(); ++index) {
      text.begin(recipe.gauges[index].name, "gauge", recipe.gauges[index].help);
      for (const auto& [name, item] : model.cache.state()[section]) {
        // Two names that are no UTF-8 must not become the same label.
        const std::string label = page_text(name);
        text.add({{"name", label}}, static_cast<double>(item.gauges.at(index)));
      }
    }
  }
}

}  // namespace conclave::console
