#include "conclave/console/reading/status.h"

#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include "conclave/base/os/stop.h"
#include "conclave/console/reading/cluster_reading.h"
#include "conclave/console/reading/store_reading.h"
#include "conclave/console/reading/vanished.h"
#include "conclave/session/wall_clock.h"

namespace conclave::console {
namespace {

Result<void> load_once(Client& client, const Scope& scope, Model& model) {
  Result<Rights> rights = read_rights(client, scope);
  if (!rights) return rights.error();
  Result<KeyCache> keys = read_recipe_keys(client, rights->reads);
  if (!keys) return keys.error();
  model.cache.load(*std::move(keys));
  model.cache.refresh(session::wall_clock_ms());
  model.rights = *std::move(rights);
  model.is_loaded = true;
  return {};
}

Result<std::vector<std::string>> item_names(Client& client, const summary::Recipe& recipe) {
  if (recipe.names != nullptr) return recipe.names(client);
  const Section section = section_of(recipe);
  Scope scope;
  // The queues of locks and elections may be anywhere.
  if (section > Section::elections) scope.prefixes = {std::string(recipe.root)};
  Model model({});
  if (Result<void> loaded = load_once(client, scope, model); !loaded) return loaded.error();
  std::vector<std::string> names;
  for (const auto& [name, item] : model.cache.state()[section]) names.push_back(name);
  return names;
}

}  // namespace

Result<std::unique_ptr<Model>> read_status(Client& client, const InformerOptions& options) {
  auto cluster = std::async(std::launch::async, [&client] { return read_cluster(client, {}); });
  auto model = std::make_unique<Model>(options.expected);
  StateCache& cache = model->cache;
  if (const Result<void> loaded = load_once(client, options.scope, *model)) {
    cache.set_vanished(find_vanished(client, *model));
    cache.set_missing(read_missing_within(client, model->rights.reads));
    cache.set_expiries(read_expiries(client, cache.detached_leases(0)));
  } else if (loaded.error().code == Errc::permission_denied) {
    return loaded.error();
  } else {
    cache.set_error(loaded.error(), 0);
  }
  cache.set_cluster(cluster.get());
  cache.refresh(session::wall_clock_ms());
  return model;
}

Result<void> watch_status(Client& client, const InformerOptions& options,
                          const std::stop_token& stop,
                          const std::function<std::string(const Model&)>& format,
                          const std::function<bool(const std::string&)>& show) {
  const Informer informer(client, options);
  informer.wait_for_first_read(stop);
  for (; !stop.stop_requested(); sleep_for(std::chrono::milliseconds(200), stop)) {
    const auto text = informer.with_model([&format](const Model& model) -> Result<std::string> {
      if (const auto& error = model.error(); error && model.needs_login) return *error;
      return format(model);
    });
    if (!text) return text.error();
    if (!text->empty() && !show(*text)) break;
  }
  return {};
}

Result<std::vector<std::string>> read_item_names(Client client, const summary::Recipe& recipe,
                                                 Duration timeout) {
  std::packaged_task<Result<std::vector<std::string>>()> task(
      [own = std::move(client), &recipe]() mutable { return item_names(own, recipe); });
  auto names = task.get_future();
  std::thread reading(std::move(task));
  if (names.wait_for(timeout) == std::future_status::timeout) {
    reading.detach();
    return Error{Errc::timed_out, "the store does not answer"};
  }
  reading.join();
  return names.get();
}

}  // namespace conclave::console
