#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "conclave/registry/following/directory_core.h"
#include "conclave/registry/registry_core.h"

#include "tests/sim/recipes/recipe_process.h"
#include "tests/sim/recipes/registry_checker.h"

namespace conclave::sim {

// The state that all processes of a run share.
struct RegistrySetting {
  ModelServer& server;
  RegistryChecker& checker;
  const bool& ending;  // nothing new is begun
  int sessions_lost = 0;
};

// A process that announces instances, changes them and withdraws them.
class AnnouncingProcess final : public RecipeProcess {
 public:
  AnnouncingProcess(RegistrySetting& setting, Weather weather, std::string host);

  struct Offer {
    Instance wanted;
    std::shared_ptr<registry::RegistrationCore> registration;
  };

  void start();
  // Sets the status of an offer, as a health check would.
  void set_status(std::size_t offer, InstanceStatus status);
  const std::string& host() const { return host_; }
  const std::vector<Offer>& offers() const { return offers_; }
  LeaseId lease() const { return registry_->lease(); }

 private:
  void act_later();
  void act();
  void announce();

  RegistrySetting& setting_;
  std::string host_;
  std::shared_ptr<registry::RegistryCore> registry_;
  std::vector<Offer> offers_;
};

// A process with a directory.
class ObservingProcess final : public RecipeProcess {
 public:
  ObservingProcess(RegistrySetting& setting, Weather weather, std::string service,
                   std::optional<registry::DirectoryCopy> copy);

  void start();
  // Passes the directory's view to the checker if it has changed.
  void look();
  const Shown& shown() const { return shown_; }
  bool live() const { return directory_->state().live; }
  registry::DirectoryCopy copy() const { return directory_->copy(); }

 private:
  RegistrySetting& setting_;
  bool copy_recent_;
  std::shared_ptr<registry::DirectoryCore> directory_;
  std::uint64_t version_ = 0;
  Shown shown_;
};

}  // namespace conclave::sim
