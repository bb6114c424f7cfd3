#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/client/client.h"
#include "conclave/console/reading/informer.h"

namespace conclave::console {

// One user's connection to the store, which all of that user's pages share.
struct Viewer {
  Viewer(Client connected, InformerOptions options)
      : client(std::move(connected)), informer(client, std::move(options)) {}

  const std::string& user() const { return client.options().user; }
  bool needs_login() const {
    return informer.with_model([](const Model& model) { return model.needs_login; });
  }

  Client client;
  Informer informer;
};

// Who is logged in. It has no clock or thread of its own, and is not thread-safe.
class Logins {
 public:
  static constexpr std::chrono::hours kIdleMax{12};
  static constexpr std::size_t kSessionsMax = 1'000;
  static constexpr std::size_t kViewersMax = 32;

  // Null: there is none, or the store does not take its password any more.
  std::shared_ptr<Viewer> by_token(std::string_view token, Instant now);
  std::shared_ptr<Viewer> by_password(const std::string& user, const std::string& password) const;

  // Returns the viewer to use: this one, or one with the same password that was quicker. A
  // scraper has no session, so its viewer is kept until it has been idle for kIdleMax. Any other
  // viewer is kept while it has a session.
  std::shared_ptr<Viewer> add(std::shared_ptr<Viewer> viewer, bool is_scrape, Instant now);
  // Returns its token. Errors: io: there are no random numbers.
  Result<std::string> open_session(const std::shared_ptr<Viewer>& viewer, Instant now);
  void close_session(std::string_view token);
  // Ends the viewers that are unused, refused or beyond the limit. Destroying a viewer may block.
  std::vector<std::shared_ptr<Viewer>> take_ended(Instant now);

 private:
  struct Use {
    std::shared_ptr<Viewer> viewer;
    Instant at;
    Instant scraped_at = Instant::min();
  };

  std::map<std::string, Use, std::less<>> sessions_;  // by the hash of the token
  std::vector<Use> viewers_;
};

}  // namespace conclave::console
