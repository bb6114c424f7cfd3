#include "conclave/bench/tasks/postgresql.h"

#include <fstream>
#include <random>
#include <sstream>
#include <utility>

#include "conclave/bench/rig.h"

namespace conclave::bench {
namespace {

// PostgreSQL refuses to run as root. This is the id of the user nobody, and of that user's group.
constexpr uid_t kNobody = 65534;

std::filesystem::path newest_postgresql() {
  std::filesystem::path newest;
  int newest_version = 0;
  std::error_code none;
  for (const auto& folder : std::filesystem::directory_iterator("/usr/lib/postgresql", none)) {
    int version = 0;
    std::istringstream(folder.path().filename().string()) >> version;
    if (version > newest_version && std::filesystem::exists(folder.path() / "bin/initdb")) {
      newest = folder.path() / "bin";
      newest_version = version;
    }
  }
  return newest;
}

std::vector<std::string> as_owner(std::vector<std::string> command) {
  if (::geteuid() == 0) {
    const std::string id = std::to_string(kNobody);
    command.insert(command.begin(), {"setpriv", "--reuid=" + id, "--regid=" + id, "--clear-groups",
                                     "--pdeathsig=keep"});
  }
  command.insert(command.begin(), {"/usr/bin/env", "--chdir=/"});
  return command;
}

}  // namespace

PostgresqlServer::PostgresqlServer(const std::filesystem::path& parent)
    : directory_(parent),
      home_(std::filesystem::absolute(directory_.path())),
      programs_(newest_postgresql()) {
  // Without a password, every user of the machine could run programs through the server.
  std::random_device random;
  std::ofstream(home_ / "password") << random() << random() << random() << '\n';
  if (::geteuid() != 0) return;
  // If this fails, obstacle() says so.
  static_cast<void>(::chown((home_ / "password").c_str(), kNobody, kNobody) == 0 &&
                    ::chown(home_.c_str(), kNobody, kNobody) == 0);
}

PostgresqlServer::~PostgresqlServer() {
  if (!server_ || server_->poll()) return;
  // After SIGKILL, the server's children could still write while the directory is removed.
  server_->kill(SIGQUIT);
  server_->wait();
}

std::optional<std::string> PostgresqlServer::obstacle() const {
  if (programs_.empty()) return "PostgreSQL is not installed";
  if (test::Process(as_owner({"test", "-w", home_}), "/dev/null").wait() == 0) return std::nullopt;
  return "PostgreSQL cannot run as root, and the user nobody cannot write to " + home_.string() +
         "; choose another --dir";
}

Result<void> PostgresqlServer::start() {
  const std::filesystem::path data = home_ / "data";
  test::Process initdb(
      as_owner({programs_ / "initdb", "--username=bench", "--auth=scram-sha-256", "--pwfile",
                home_ / "password", "--locale=C", "--encoding=UTF8", data}),
      home_ / "initdb-output");
  if (initdb.wait() != 0) return failure("initdb has failed:\n" + initdb.output());
  // Autovacuum would run in the background, during others' runs.
  server_.emplace(as_owner({programs_ / "postgres", "-D", data, "--port=" + std::to_string(port_),
                            "--listen_addresses=127.0.0.1", "--unix_socket_directories=",
                            "--fsync=on", "--synchronous_commit=on", "--autovacuum=off"}),
                  home_ / "output");
  test::Process& server = *server_;
  const auto is_ready = [&] {
    return server.output().find("ready to accept connections") != std::string::npos;
  };
  test::wait_until([&] { return is_ready() || is_interrupted() || server.poll(); },
                   std::chrono::seconds(60));
  if (!is_ready()) return failure("PostgreSQL does not serve:\n" + server.output());
  return {};
}

std::vector<std::string> PostgresqlServer::client_command(
    const std::filesystem::path& program) const {
  return {"/bin/sh", "-c", R"sh(PGUSER=bench PGPASSWORD=$(cat "$0") exec "$@")sh",
          home_ / "password", program};
}

}  // namespace conclave::bench
