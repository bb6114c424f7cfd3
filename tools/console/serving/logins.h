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

// One user's connection to the store. All of that user's open pages share it.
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

// Tracks the logged-in users and their sessions. It has no clock or thread, and is not thread-safe.
class Logins {
 public:
  static constexpr std::chrono::hours kIdleMax{12};
  static constexpr std::size_t kSessionsMax = 1'000;
  static constexpr std::size_t kViewersMax = 32;

  // Returns the session's viewer. Returns null if the session is unknown or expired, or if the
  // store has rejected the user's password.
  std::shared_ptr<Viewer> by_token(std::string_view token, Instant now);
  std::shared_ptr<Viewer> by_password(const std::string& user, const std::string& password) const;

  // Adds and returns `viewer`, or returns an existing viewer with the same user and password. A
  // viewer is kept while it has a session. Set `is_scrape` for a metrics scraper, which has no
  // session; its viewer is kept until it has been idle for kIdleMax.
  std::shared_ptr<Viewer> add(std::shared_ptr<Viewer> viewer, bool is_scrape, Instant now);
  // Opens a session and returns its token. Fails with io if no random numbers are available.
  Result<std::string> open_session(const std::shared_ptr<Viewer>& viewer, Instant now);
  void close_session(std::string_view token);
  // Removes the viewers that are unused, need a new login, or exceed kViewersMax. They are returned
  // for the caller to destroy, because destroying a viewer may block.
  std::vector<std::shared_ptr<Viewer>> take_ended(Instant now);

 private:
  struct Use {
    std::shared_ptr<Viewer> viewer;
    Instant at;
    Instant scraped_at = Instant::min();
  };

  std::map<std::string, Use, std::less<>> sessions_;  // maps a token's hash to its session
  std::vector<Use> viewers_;
};

}  // namespace conclave::console
