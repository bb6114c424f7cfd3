#include <algorithm>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <fstream>
#include <iostream>

#include <sys/resource.h>

#include "conclave/bench/load/sources.h"
#include "conclave/bench/options.h"
#include "conclave/bench/report/report.h"
#include "conclave/bench/workloads/soak.h"

namespace conclave::bench {
namespace {

constexpr std::chrono::seconds kStartLimit(60);

std::string utc_now() {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  gmtime_r(&now, &parts);
  char text[32];
  std::strftime(text, sizeof(text), "%Y-%m-%d %H:%M", &parts);
  return text;
}

// Each connection takes a descriptor, here and in the servers, which inherit the limit; the usual
// limit of a shell may be too low.
void raise_open_file_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);
}

int list() {
  for (const Workload& workload : all_workloads()) {
    std::printf("%-4s %s\n     %s\n", workload.id, workload.title,
                Parameters().text(workload.parameters).c_str());
  }
  return 0;
}

int encode(const Options& options) {
  if (options.encode == "put") {
    std::cout << PutSource('k', 1, options.parameters["value-bytes"]).framed_request();
  } else if (options.encode == "range") {
    etcdserverpb::RangeRequest request;
    request.set_key(key_of('k', 0));
    std::cout << framed(request);
  } else {
    std::cerr << "conclave-bench: --encode " << options.encode << ": neither put nor range\n";
    return 2;
  }
  return std::cout.flush() ? 0 : 1;
}

Result<std::vector<Row>> run_once(const Options& options, const Workload& workload,
                                  const ServerProgram& program) {
  settle_machine();
  const std::size_t members = workload.members == kChosenMembers
                                  ? static_cast<std::size_t>(options.parameters["members"])
                                  : workload.members;
  ServerCluster servers(program, options.directory, members);
  servers.launch();
  Peers peers{CONCLAVE_BIN_DIR, CONCLAVE_PEERS_DIR, options.directory,
              std::nullopt,     options.release,    options.lock_rows};
  if (options.servers.size() > 1) peers.etcd = options.servers[1];
  Rig rig(servers, options.parameters, std::move(peers));
  const Result<void> serving = rig.wait_until_serving(kStartLimit);
  if (!serving) return serving.error();
  Result<std::vector<Row>> rows = workload.run(rig);
  if (!rows && servers.has_ended()) {
    return failure(rows.error().message + "; the server has ended:\n" + servers.recent_output());
  }
  return rows;
}

// Each repetition begins with another server, so that no server profits if the machine slowly
// becomes faster or slower.
void run_repetitions(const Options& options, const Workload& workload, Results& results) {
  const std::int64_t repetitions =
      options.repetitions_given
          ? options.repetitions
          : std::min<std::int64_t>(options.repetitions, workload.repetitions_max);
  for (std::int64_t repetition = 0; repetition < repetitions; ++repetition) {
    for (std::size_t turn = 0; turn < options.servers.size(); ++turn) {
      const std::size_t server =
          (turn + static_cast<std::size_t>(repetition)) % options.servers.size();
      const ServerProgram& program = options.servers[server];
      if (workload.starts_peers && server > 0) continue;
      std::fprintf(stderr, "%s %s, %lld of %lld ...", workload.id, program.name.c_str(),
                   static_cast<long long>(repetition + 1), static_cast<long long>(repetitions));
      const TimePoint began = Clock::now();
      const Result<std::vector<Row>> rows = run_once(options, workload, program);
      if (is_interrupted()) return;
      std::fprintf(stderr, " %.1f s\n",
                   std::chrono::duration<double>(Clock::now() - began).count());
      if (!rows) {
        results.add_failure(std::string(workload.id) + " on " + program.name + ": " +
                            rows.error().message);
        std::fprintf(stderr, "FAILED: %s\n", results.failures().back().c_str());
        continue;
      }
      for (const Row& row : *rows) results.add(server, row);
    }
  }
}

bool write_file(const std::filesystem::path& path, const std::string& text) {
  std::ofstream file(path, std::ios::trunc | std::ios::binary);
  file << text;
  file.close();
  if (file) return true;
  std::cerr << "conclave-bench: cannot write " << path << '\n';
  return false;
}

bool write_all(const std::filesystem::path& directory, const Preface& preface,
               const Results& results) {
  return write_file(directory / "results.md", markdown(preface, results)) &&
         write_file(directory / "results.csv", csv(preface, results)) &&
         write_file(directory / "results.json", json(preface, results)) &&
         write_file(directory / "results.svg", plot_svg(preface, results));
}

int measure(const Options& options, Preface preface) {
  Results results(options.servers.size());
  bool written = true;
  for (const Workload* workload : options.workloads) {
    run_repetitions(options, *workload, results);
    // Written after each workload, so that an interrupted run leaves its results so far.
    written = write_all(options.output, preface, results) && written;
    if (is_interrupted()) break;
  }
  std::cout << table_text(preface, results) << "\nwritten: " << options.output.string()
            << "/results.{md,csv,json,svg}\n";
  if (is_interrupted()) std::cerr << "conclave-bench: interrupted, the rest was not run\n";
  return all_failures(results).empty() && written && !is_interrupted() ? 0 : 1;
}

int run(const Options& options) {
  std::error_code failed;
  std::filesystem::create_directories(options.directory, failed);
  if (!failed) std::filesystem::create_directories(options.output, failed);
  if (failed) {
    std::cerr << "conclave-bench: cannot make " << options.directory << ": " << failed.message()
              << '\n';
    return 1;
  }
  raise_open_file_limit();
  catch_interrupts();
  Preface preface;
  preface.machine = describe_machine(options.directory);
  preface.warning = machine_warning(preface.machine);
  for (const ServerProgram& server : options.servers) {
    preface.servers.push_back(server.name);
    preface.programs.push_back(server.path);
  }
  preface.repetitions = options.repetitions;
  preface.started = utc_now();
  preface.parameters = options.parameters;
  if (!preface.warning.empty()) std::cerr << "WARNING: " << preface.warning << '\n';
  if (options.soak_seconds > 0) return soak(options);
  return measure(options, std::move(preface));
}

}  // namespace
}  // namespace conclave::bench

int main(int argc, char** argv) {
  using namespace conclave::bench;
  std::signal(SIGPIPE, SIG_IGN);
  const auto options = parse_options(std::vector<std::string>(argv + 1, argv + argc),
                                     CONCLAVE_BIN_DIR, CONCLAVE_PEERS_DIR);
  if (!options) {
    std::cerr << "conclave-bench: " << options.error().message << " (see --help)\n";
    return 2;
  }
  if (!options->help.empty()) {
    std::cout << options->help;
    return 0;
  }
  if (options->list) return list();
  if (!options->encode.empty()) return encode(*options);
  return run(*options);
}
