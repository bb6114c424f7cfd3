#include "conclave/console/serving/logins.h"

#include <algorithm>
#include <utility>

#include <openssl/rand.h>
#include <openssl/sha.h>

#include "conclave/base/text/base64.h"

namespace conclave::console {
namespace {

// Secrets are compared by their hashes, so that timing a comparison reveals nothing about them.
std::string hash_of_secret(std::string_view secret) {
  std::string hash(SHA256_DIGEST_LENGTH, '\0');
  SHA256(reinterpret_cast<const unsigned char*>(secret.data()), secret.size(),
         reinterpret_cast<unsigned char*>(hash.data()));
  return hash;
}

}  // namespace

std::shared_ptr<Viewer> Logins::by_token(std::string_view token, Instant now) {
  const auto found = sessions_.find(hash_of_secret(token));
  if (found == sessions_.end() || now - found->second.at > kIdleMax) return nullptr;
  Use& session = found->second;
  if (session.viewer->needs_login()) return nullptr;
  session.at = now;
  for (Use& use : viewers_) {
    if (use.viewer == session.viewer) use.at = now;
  }
  return session.viewer;
}

std::shared_ptr<Viewer> Logins::by_password(const std::string& user,
                                            const std::string& password) const {
  for (const Use& use : viewers_) {
    if (use.viewer->user() != user || use.viewer->needs_login()) continue;
    if (hash_of_secret(use.viewer->client.options().password) == hash_of_secret(password)) {
      return use.viewer;
    }
  }
  return nullptr;
}

std::shared_ptr<Viewer> Logins::add(std::shared_ptr<Viewer> viewer, bool is_scrape, Instant now) {
  // Store even a duplicate from a concurrent login, so that take_ended() disposes of it.
  if (!std::ranges::contains(viewers_, viewer, &Use::viewer)) viewers_.push_back({viewer, now});
  if (auto first = by_password(viewer->user(), viewer->client.options().password))
    viewer = std::move(first);
  Use& use = *std::ranges::find(viewers_, viewer, &Use::viewer);
  use.at = now;
  if (is_scrape) use.scraped_at = now;
  return viewer;
}

Result<std::string> Logins::open_session(const std::shared_ptr<Viewer>& viewer, Instant now) {
  std::string random(32, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(random.data()), 32) != 1) {
    return Error{Errc::io, "there are no random numbers for a session"};
  }
  if (sessions_.size() >= kSessionsMax) {
    sessions_.erase(
        std::ranges::min_element(sessions_, {}, [](const auto& one) { return one.second.at; }));
  }
  std::string token = base64url(random);
  sessions_[hash_of_secret(token)] = {viewer, now};
  return token;
}

void Logins::close_session(std::string_view token) {
  sessions_.erase(hash_of_secret(token));
}

std::vector<std::shared_ptr<Viewer>> Logins::take_ended(Instant now) {
  std::erase_if(sessions_, [now](const auto& one) { return now - one.second.at > kIdleMax; });
  std::ranges::sort(viewers_, std::greater(), &Use::at);
  std::vector<std::shared_ptr<Viewer>> ended;
  std::size_t kept = 0;
  std::erase_if(viewers_, [&](const Use& use) {
    const auto is_its = [&use](const auto& session) { return session.second.viewer == use.viewer; };
    const bool is_used = now < use.scraped_at + kIdleMax || std::ranges::any_of(sessions_, is_its);
    if (is_used && !use.viewer->needs_login() && ++kept <= kViewersMax) return false;
    std::erase_if(sessions_, is_its);
    ended.push_back(use.viewer);
    return true;
  });
  return ended;
}

}  // namespace conclave::console
