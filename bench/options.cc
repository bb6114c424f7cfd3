#include "conclave/bench/options.h"

#include <set>
#include <sstream>

#include <boost/program_options.hpp>

#include "conclave/bench/locks/lock_rows.h"

namespace conclave::bench {
namespace {

namespace po = boost::program_options;

Error wrong(std::string message) {
  return {Errc::invalid_argument, std::move(message)};
}

po::options_description describe() {
  po::options_description general("Options", 100, 60);
  auto number = [](std::int64_t fallback) {
    return po::value<std::int64_t>()->default_value(fallback)->value_name("N");
  };
  auto text = [](const char* name) { return po::value<std::string>()->value_name(name); };
  general.add_options()("help,h", "this text")("list", "the workloads")(
      "only", text("W1,W2,..."), "these workloads; all if not given")(
      "rows", text("lock-1,permits,..."), "of W31 to W33, only these rows; lock means each lock-N")(
      "release", text("DIR"),
      "has conclaved and lock-load of the last release; W31 to W33 fail on a loss against them")(
      "repetitions", number(5),
      "how often on every server; fewer of W8, W10, W11, W15 to W18 unless this is given")(
      "servers", po::value<std::string>()->default_value("conclave,etcd")->value_name("NAME,..."),
      "of conclave, etcd-3.7 and etcd-3.4; etcd is every one that is there")(
      "follower", text("PATH"), "another release of our server, which one follower runs")(
      "conclaved", text("PATH"), "our server")("etcd", text("PATH"),
                                               "instead of the etcds: any server with their flags")(
      "conclaved-flag", po::value<std::vector<std::string>>()->value_name("--FLAG=VALUE"),
      "a flag more for our server; repeatable")(
      "etcd-flag", po::value<std::vector<std::string>>()->value_name("--FLAG=VALUE"),
      "a flag more for the others; repeatable")(
      "dir", text("DIR"), "below which the servers' data lies, on the disk to be measured")(
      "output", text("DIR"), "where results.md, .csv, .json and .svg go")(
      "quick", "small numbers everywhere: shows that all works, measures nothing")(
      "soak", po::value<std::int64_t>()->value_name("SECONDS"),
      "instead: steady load with compactions for so long, on each server in turn")(
      "encode", text("CALL"), "instead: write a framed put or range to stdout, for h2load");
  po::options_description numbers("Numbers of the workloads (what they are if not given)", 100, 60);
  for (const Parameter& parameter : all_parameters()) {
    const std::string help =
        std::string(parameter.help) + " [" + std::to_string(parameter.value) + "]";
    numbers.add_options()(parameter.name, po::value<std::int64_t>()->value_name("N"), help.c_str());
  }
  po::options_description all;
  all.add(general).add(numbers);
  return all;
}

std::string help_text() {
  std::ostringstream out;
  out << "usage: conclave-bench [OPTION]...\n\n"
         "Runs workloads on conclaved and on etcd in turn, each on a fresh server, and compares.\n"
         "Exit status: 0 all ran, 1 a workload failed or is slower than --release, 2 wrong\n"
         "arguments. Other floors do not count.\n\n"
      << describe();
  return out.str();
}

// This server first, then the etcds, newest first: floors are checked against the first etcd
// present.
std::vector<ServerProgram> known_servers(const po::variables_map& given, const std::string& bin_dir,
                                         const std::string& peers_dir) {
  const auto text = [&given](const char* name, const std::string& fallback) {
    return given.count(name) != 0 ? given[name].as<std::string>() : fallback;
  };
  const auto flags = [&given](const char* name) {
    return given.count(name) != 0 ? given[name].as<std::vector<std::string>>()
                                  : std::vector<std::string>();
  };
  std::vector<ServerProgram> known{{"conclave", text("conclaved", bin_dir + "/conclaved"),
                                    flags("conclaved-flag"), text("follower", "")}};
  if (given.count("etcd") != 0) {
    known.push_back({"etcd", text("etcd", ""), flags("etcd-flag")});
  } else {
    known.push_back({"etcd-3.7", peers_dir + "/etcd-3.7", flags("etcd-flag")});
    known.push_back({"etcd-3.4", peers_dir + "/etcd", flags("etcd-flag")});
  }
  return known;
}

Result<void> read_servers(const po::variables_map& given, const std::string& bin_dir,
                          const std::string& peers_dir, Options& options) {
  const std::vector<ServerProgram> known = known_servers(given, bin_dir, peers_dir);
  std::set<std::string> chosen;
  std::istringstream names(given["servers"].as<std::string>());
  for (std::string name; std::getline(names, name, ',');) {
    std::string missing;
    bool is_there = false;
    for (const ServerProgram& server : known) {
      if (server.name != name && !(name == "etcd" && server.name.starts_with("etcd-"))) continue;
      const bool exists = std::filesystem::exists(server.path);
      if (exists) chosen.insert(server.name);
      is_there = is_there || exists;
      missing = server.path;
    }
    if (missing.empty()) {
      return wrong("--servers=" + name + ": neither conclave, etcd, etcd-3.7 nor etcd-3.4");
    }
    if (!is_there) {
      return wrong("there is no " + missing + ": say --" +
                   (name == "conclave" ? "conclaved" : "etcd") + " or choose with --servers");
    }
  }
  for (const ServerProgram& server : known) {
    if (chosen.contains(server.name)) options.servers.push_back(server);
  }
  return {};
}

Result<void> read_workloads(const po::variables_map& given, Options& options) {
  if (given.count("only") == 0) {
    for (const Workload& workload : all_workloads()) options.workloads.push_back(&workload);
    return {};
  }
  std::istringstream ids(given["only"].as<std::string>());
  for (std::string id; std::getline(ids, id, ',');) {
    const Workload* workload = find_workload(id);
    if (workload == nullptr) return wrong("there is no workload " + id + ": see --list");
    options.workloads.push_back(workload);
  }
  return {};
}

Result<void> read_lock_options(const po::variables_map& given, Options& options) {
  std::istringstream names(given.count("rows") != 0 ? given["rows"].as<std::string>() : "");
  for (std::string name; std::getline(names, name, ',');) {
    if (!names_a_lock_row(options.parameters, name)) {
      return wrong("--rows: W31 to W33 have no row " + name);
    }
    options.lock_rows.push_back(name);
  }
  if (given.count("release") == 0) return {};
  options.release = given["release"].as<std::string>();
  for (const char* program : {"conclaved", "lock-load"}) {
    if (!options.release.empty() && std::filesystem::exists(options.release / program)) continue;
    return wrong("--release: there is no " + (options.release / program).string());
  }
  return {};
}

}  // namespace

Result<Options> parse_options(const std::vector<std::string>& arguments, const std::string& bin_dir,
                              const std::string& peers_dir) {
  po::variables_map given;
  try {
    const int style = po::command_line_style::unix_style & ~po::command_line_style::allow_guessing;
    const po::options_description known = describe();
    po::store(po::command_line_parser(arguments)
                  .options(known)
                  .positional(po::positional_options_description())
                  .style(style)
                  .run(),
              given);
  } catch (const po::error& refused) {
    return wrong(refused.what());
  }
  Options options;
  if (given.count("help") != 0) options.help = help_text();
  options.list = given.count("list") != 0;
  if (given.count("encode") != 0) options.encode = given["encode"].as<std::string>();
  options.parameters = Parameters(given.count("quick") != 0);
  for (const Parameter& parameter : all_parameters()) {
    if (given.count(parameter.name) == 0) continue;
    const auto value = given[parameter.name].as<std::int64_t>();
    if (value < 1) return wrong(std::string("--") + parameter.name + ": must be above 0");
    options.parameters.set(parameter.name, value);
  }
  if (!options.help.empty() || options.list || !options.encode.empty()) return options;
  options.repetitions = given["repetitions"].as<std::int64_t>();
  options.repetitions_given = !given["repetitions"].defaulted();
  if (options.repetitions < 1) return wrong("--repetitions: must be above 0");
  if (given.count("soak") != 0) {
    options.soak_seconds = given["soak"].as<std::int64_t>();
    if (options.soak_seconds < 1) return wrong("--soak: must be above 0");
  }
  const std::filesystem::path beside = std::filesystem::path(bin_dir).parent_path() / "bench";
  options.directory = given.count("dir") != 0 ? given["dir"].as<std::string>() : beside.string();
  options.output = given.count("output") != 0 ? given["output"].as<std::string>() : beside.string();
  Result<void> read = read_servers(given, bin_dir, peers_dir, options);
  if (read) read = read_workloads(given, options);
  if (read) read = read_lock_options(given, options);
  if (!read) return read.error();
  return options;
}

}  // namespace conclave::bench
