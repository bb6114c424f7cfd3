#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "conclave/base/result.h"

#include "tests/support/fresh_directory.h"
#include "tests/support/process.h"

namespace conclave::bench {

// The newest PostgreSQL that the system has installed, on a free port. It syncs every commit. The
// destructor ends it, and removes its directory.
class PostgresqlServer {
 public:
  // Starts nothing.
  explicit PostgresqlServer(const std::filesystem::path& parent);
  ~PostgresqlServer();
  PostgresqlServer(const PostgresqlServer&) = delete;
  PostgresqlServer& operator=(const PostgresqlServer&) = delete;

  // Says why no server can run here, if that is so.
  std::optional<std::string> obstacle() const;
  // Waits until the server accepts connections.
  Result<void> start();

  std::uint16_t port() const { return port_; }
  // The command that runs `program` with the variables that let it log in.
  std::vector<std::string> client_command(const std::filesystem::path& program) const;

 private:
  const test::FreshDirectory directory_;
  const std::filesystem::path home_;
  const std::filesystem::path programs_;  // empty: PostgreSQL is not installed
  const std::uint16_t port_ = test::free_port();
  std::optional<test::Process> server_;
};

}  // namespace conclave::bench
