#include "conclave/bench/locks/lock_rows.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <iterator>
#include <tuple>
#include <utility>

#include "conclave/bench/locks/lock_workloads.h"

namespace conclave::bench {
namespace {

using Group = LockRow::Group;

constexpr char kLastRelease[] = "the last release";
constexpr char kNamesRound[] = "names:64";
constexpr char kPermitsRound[] = "permits:64:32";
// These rows measure themselves.
constexpr const char* kOtherRows[] = {"tries", "command", "idle"};

// A run is slower than the release's if it reaches less than this share of its rate.
constexpr double kSlowerBelow = 0.9;
// There is no loss if the pairs that are not slower lead by this many.
constexpr int kAcquittingLead = 2;
// A turn of a single lock waits for one write to acquire, and for one to release.
constexpr double kWritesPerTurn = 2;

// "lock-2" becomes "etcd-2", and "names" becomes "etcd-names".
LockRow on_etcd(LockRow row) {
  row.name = "etcd-" + row.name.substr(row.name.starts_with("lock-") ? sizeof("lock") : 0);
  row.title.insert(0, "the library on etcd, ");
  row.on_etcd = true;
  row.has_curator = false;
  return row;
}

LockRow beside_follower(LockRow row) {
  row.name += "-follower";
  row.title += ", beside a follower";
  row.round += kBesideFollower;
  return row;
}

void add_contended_rows(std::vector<LockRow>& rows, int contenders) {
  const std::string count = std::to_string(contenders);
  const std::string permits = std::to_string(std::clamp(contenders / 4, 1, 10));
  const std::string what = contenders == 1 ? ": acquire and release" : ": handovers among " + count;
  rows.push_back({.name = "lock-" + count,
                  .title = "lock" + what,
                  .round = "lock:" + count,
                  .has_go = true,
                  .has_curator = true});
  rows.push_back({.name = "semaphore-" + count,
                  .title = "semaphore of " + permits + what,
                  .round = "semaphore:" + count + ":" + permits,
                  .has_curator = true});
  rows.push_back(on_etcd(rows[rows.size() - 2]));
}

void add_permit_rows(std::vector<LockRow>& rows) {
  const std::string title = "64 threads of one client share 32 permits";
  rows.push_back({.name = "permits", .title = title, .round = kPermitsRound, .has_curator = true});
  rows.push_back(on_etcd(rows.back()));
  rows.push_back({.name = "clients",
                  .title = "16 clients with 4 threads each share 32 permits",
                  .round = "clients:16:4:32",
                  .has_curator = true});
  for (const auto& [name, what] : {std::pair("zones", ", in 8 zones"),
                                   {"ids", ", with ids"},
                                   {"durable", ", which are durable"}}) {
    rows.push_back({.name = name,
                    .title = title + what,
                    .round = std::string(name) + ":64:32",
                    .base_round = kPermitsRound});
  }
}

void add_rows_beside_holders(std::vector<LockRow>& rows, std::int64_t many) {
  // Curator has no weights, which the refused try needs.
  for (const auto& [kind, subject, has_curator] : {std::tuple("acquire", "an admission", true),
                                                   {"try", "a try that is admitted", true},
                                                   {"refusal", "a try that is refused", false}}) {
    const std::string name = kind;
    std::string base_round;
    for (const auto& [size, holders] : {std::pair("-few", std::int64_t{10}), {"-many", many}}) {
      const std::string count = std::to_string(holders);
      rows.push_back({.name = name + size,
                      .title = std::string(subject).append(" beside ").append(count) + " holders",
                      .round = std::string(kind).append(":").append(count),
                      .group = Group::beside_holders,
                      .has_curator = has_curator,
                      .base_round = base_round});
      base_round = rows.back().round;
    }
  }
}

struct PairCounts {
  int all = 0;
  int slower = 0;

  int lead_of_slower() const { return slower - (all - slower); }
};

PairCounts count_pairs(const LibraryRuns& runs, const std::string& round) {
  const auto ours = runs.ours.find(round);
  const auto release = runs.release.find(round);
  PairCounts pairs;
  if (ours == runs.ours.end() || release == runs.release.end()) return pairs;
  for (std::size_t i = 0; i < std::min(ours->second.size(), release->second.size()); ++i) {
    ++pairs.all;
    if (ours->second[i].rate < kSlowerBelow * release->second[i].rate) ++pairs.slower;
  }
  return pairs;
}

double limit_of(const LibraryRuns& runs) {
  return spread_of(runs.puts_per_second).median / kWritesPerTurn;
}

Ratio ratio_of_rates(const LockRuns& ours, const LockRuns& theirs, const std::string& round) {
  const auto rates_of = [&](const LockRuns& runs) {
    std::vector<double> rates;
    if (const auto found = runs.find(round); found != runs.end()) {
      std::ranges::transform(found->second, std::back_inserter(rates), &RoundFigures::rate);
    }
    return rates;
  };
  return ratio_of(rates_of(ours), rates_of(theirs));
}

// The library on etcd is compared with Go alone. The result has no run if the row has no peer.
const LockRuns& better_peer(const LockRow& row, const LockFigures& figures) {
  const RoundFigures* go = median_run(figures.go, row.round);
  const RoundFigures* curator = median_run(figures.curator, row.round);
  const bool is_go = row.has_go && (row.on_etcd || curator == nullptr ||
                                    (go != nullptr && go->rate > curator->rate));
  return is_go ? figures.go : figures.curator;
}

void add_release(Row& row, const LibraryRuns& runs, const std::string& round) {
  if (add_peer(row, kLastRelease, runs.release, round) == nullptr) return;
  add_ratio(row, kTimesRelease, kReleaseSpread, runs.ours, runs.release, round);
  const PairCounts pairs = count_pairs(runs, round);
  row.metrics.push_back({"pairs of runs", "", static_cast<double>(pairs.all), Better::lower,
                         /*is_context=*/true});
  const double evidence = std::max(0, pairs.lead_of_slower());
  row.metrics.push_back({kEvidenceOfLoss, "pairs", evidence, Better::lower});
}

void add_peers(Row& row, const LockRow& plan, const RoundFigures& ours,
               const LockFigures& figures) {
  const RoundFigures* go = plan.has_go ? add_peer(row, kGoOnEtcd, figures.go, plan.round) : nullptr;
  const RoundFigures* curator =
      plan.has_curator ? add_peer(row, kCurator, figures.curator, plan.round) : nullptr;
  const auto add = [&](const char* name) {
    const LibraryRuns& library = plan.on_etcd ? figures.on_etcd : figures.on_conclaved;
    add_ratio(row, name, kSpread, library.ours, better_peer(plan, figures), plan.round);
  };
  if (go != nullptr && curator != nullptr) add(kTimesBetterPeer);
  if (curator != nullptr && !plan.has_go) add(kTimesCurator);
  if (go == nullptr) return;
  if (plan.on_etcd || !plan.has_curator) return add(kTimesGo);
  row.metrics.push_back({kLessCpuThanGo, "", go->client_cpu_us / ours.client_cpu_us});
}

}  // namespace

bool is_chosen(const std::vector<std::string>& chosen, std::string_view row) {
  return chosen.empty() || std::ranges::any_of(chosen, [&](const std::string& name) {
           return row == name || row.starts_with(name + "-");
         });
}

std::vector<LockRow> lock_rows(const Parameters& parameters,
                               const std::vector<std::string>& chosen) {
  std::vector<LockRow> rows;
  for (const int contenders : {1, 2, 16, 128}) {
    if (contenders <= parameters["w31-contenders-max"]) add_contended_rows(rows, contenders);
  }
  std::ranges::stable_sort(rows, {}, [](const LockRow& row) {
    return std::pair(row.on_etcd, row.name.starts_with("semaphore"));
  });
  rows.push_back({.name = "etcd-aged",
                  .title = "the library on etcd, after " +
                           std::to_string(parameters["w31-aged-by"]) +
                           " turns: acquire and release",
                  .round = kAgedRound,
                  .group = Group::aged,
                  .on_etcd = true,
                  .has_go = true});
  rows.push_back({.name = "names",
                  .title = "64 threads of one client lock new names",
                  .round = kNamesRound,
                  .group = Group::new_names,
                  .has_go = true,
                  .has_curator = true});
  rows.push_back(on_etcd(rows.back()));
  rows.push_back({.name = "busy",
                  .title = "new names, while the process leads and is registered",
                  .round = "busy:64",
                  .group = Group::new_names,
                  .base_round = kNamesRound});
  add_permit_rows(rows);
  add_rows_beside_holders(rows, parameters["w31-holders"]);
  std::erase_if(rows, [&](const LockRow& row) { return !is_chosen(chosen, row.name); });
  return rows;
}

std::vector<LockRow> zone_rows(const std::vector<std::string>& chosen) {
  std::vector<LockRow> rows{
      {.name = "put", .title = "puts", .round = "put:1", .has_go = true},
      {.name = "read", .title = "linearizable reads", .round = "read:1", .has_go = true}};
  for (const LockRow& row :
       lock_rows(Parameters(), {"lock-1", "lock-2", "lock-16", "names", "permits"})) {
    rows.push_back(row);
  }
  rows.push_back({.name = "leave",
                  .title = "lock: acquire, and release in the background",
                  .round = "leave:1",
                  .has_go = true});
  for (const LockRow& row : std::vector(rows)) {
    // So many contenders are in all zones anyway.
    if (row.name != "lock-16") rows.push_back(beside_follower(row));
  }
  for (const std::string count : {"1", "2", "16"}) {
    rows.push_back({.name = "write-" + count,
                    .title = "acquire, one guarded write and release, among " + count,
                    .round = "write:" + count,
                    .has_go = true,
                    .has_curator = true});
  }
  for (const LockRow& row : std::vector(rows)) {
    if (row.has_go) rows.push_back(on_etcd(row));
  }
  std::erase_if(rows, [&](const LockRow& row) { return !is_chosen(chosen, row.name); });
  return rows;
}

bool names_a_lock_row(const Parameters& parameters, const std::string& name) {
  return std::ranges::find(kOtherRows, name) != std::end(kOtherRows) ||
         !lock_rows(parameters, {name}).empty() || !zone_rows({name}).empty();
}

bool needs_another_pair(const LibraryRuns& runs, const std::string& round) {
  const PairCounts pairs = count_pairs(runs, round);
  const int lead = pairs.lead_of_slower();
  return pairs.slower > 0 && -kAcquittingLead < lead && lead < kPairsOfALoss;
}

bool is_unsettled(const LockRuns& ours, const LockRuns& theirs, const std::string& round) {
  const Ratio ratio = ratio_of_rates(ours, theirs, round);
  return ratio.value > 0 && ratio.spread >= kSpreadMax;
}

std::vector<const LockRuns*> next_to_run(const LockRow& row, const LockFigures& figures,
                                         std::int64_t turn, const Parameters& parameters) {
  const LibraryRuns& library = row.on_etcd ? figures.on_etcd : figures.on_conclaved;
  const bool is_required = turn < parameters["w31-runs"];
  if (!is_required && turn >= parameters["w31-runs-max"]) return {};
  std::vector<const LockRuns*> systems;
  if (is_required && row.has_go) systems.push_back(&figures.go);
  if (is_required && row.has_curator) systems.push_back(&figures.curator);
  const LockRuns& peer = better_peer(row, figures);
  if (!is_required && is_unsettled(library.ours, peer, row.round)) systems.push_back(&peer);
  if (is_required || needs_another_pair(library, row.round) ||
      is_unsettled(library.ours, library.release, row.round)) {
    systems.push_back(&library.release);
  }
  if (!systems.empty()) systems.push_back(&library.ours);
  return systems;
}

double limit_in_zones(const std::string& round, const ZoneDelays& delays) {
  // The leader syncs while its entry travels, so a write takes one round trip and one sync.
  const double write_us = delays.round_trip_us + delays.sync_us;
  const int threads = std::stoi(round.substr(round.find(':') + 1));
  if (round.starts_with("read")) return 1e6 * threads / delays.round_trip_us;
  // A release that nobody waits for travels beside the next acquisition.
  if (round.starts_with("put") || round.starts_with("leave")) return 1e6 * threads / write_us;
  // The guarded write shares the commit of the release.
  const bool is_one_lock = round.starts_with("lock") || round.starts_with("write");
  if (!is_one_lock || threads == 1) return 1e6 * threads / (kWritesPerTurn * write_us);
  // A hand-over is one write, beside which the former holder queues again.
  return 1e6 / write_us;
}

const RoundFigures* median_run(const LockRuns& runs, const std::string& round) {
  const auto found = runs.find(round);
  if (found == runs.end() || found->second.empty()) return nullptr;
  std::vector<const RoundFigures*> by_rate;
  by_rate.reserve(found->second.size());
  for (const RoundFigures& run : found->second) by_rate.push_back(&run);
  std::ranges::sort(by_rate, {}, &RoundFigures::rate);
  return by_rate[by_rate.size() / 2];
}

void add_figures(Row& row, const std::string& peer, const RoundFigures& figures) {
  const std::string of = peer.empty() ? "" : peer + ": ";
  const bool is_context = !peer.empty();
  row.metrics.insert(
      row.metrics.end(),
      {{of + kRate, "1/s", figures.rate, Better::higher, is_context},
       {of + kMedian, "µs", figures.p50_us, Better::lower, is_context},
       {of + kTail, "µs", figures.p99_us, Better::lower, is_context},
       {of + "client CPU", "µs/turn", figures.client_cpu_us, Better::lower, is_context},
       {of + kServerCpu, "µs/turn", figures.server_cpu_us, Better::lower, is_context}});
  if (figures.traffic.syncs == 0) return;
  row.metrics.insert(row.metrics.end(), {{of + "syncs", "for each turn", figures.traffic.syncs,
                                          Better::lower, is_context},
                                         {of + "delayed messages", "for each turn",
                                          figures.traffic.messages, Better::lower, is_context}});
}

void add_ratio(Row& row, const char* name, const char* spread_name, const LockRuns& ours,
               const LockRuns& theirs, const std::string& round) {
  const Ratio ratio = ratio_of_rates(ours, theirs, round);
  row.metrics.push_back({name, "", ratio.value});
  if (std::isfinite(ratio.spread)) {
    row.metrics.push_back({spread_name, "of the ratio", ratio.spread, Better::lower});
  }
}

const RoundFigures* add_peer(Row& row, const std::string& peer, const LockRuns& runs,
                             const std::string& round) {
  const RoundFigures* figures = median_run(runs, round);
  if (figures == nullptr) {
    row.title += " (left out: " + peer + ")";
  } else {
    add_figures(row, peer, *figures);
  }
  return figures;
}

Row row_of(const LockRow& row, const LockFigures& figures) {
  Row made{row.name, row.title, {}};
  const LibraryRuns& runs = row.on_etcd ? figures.on_etcd : figures.on_conclaved;
  const RoundFigures* ours = median_run(runs.ours, row.round);
  if (ours == nullptr) return made;
  add_figures(made, "", *ours);
  const double limit = figures.zones ? limit_in_zones(row.round, *figures.zones) : limit_of(runs);
  if (figures.zones) made.metrics.push_back({"limit", "1/s", limit, Better::higher, true});
  made.metrics.push_back({kShareOfLimit, "", ours->rate / limit});
  const RoundFigures* base = median_run(runs.ours, row.base_round);
  if (base != nullptr && row.group == Group::beside_holders) {
    made.metrics.push_back({kTimeGrowth, "", ours->p50_us / base->p50_us, Better::lower});
    made.metrics.push_back(
        {kCpuGrowth, "", ours->client_cpu_us / base->client_cpu_us, Better::lower});
  } else if (base != nullptr) {
    made.metrics.push_back({"share of the rate", "", ours->rate / base->rate});
  }
  add_peers(made, row, *ours, figures);
  if (row.group != Group::aged) add_release(made, runs, row.round);
  return made;
}

Row limit_row(std::string name, const std::string& server, const LibraryRuns& runs) {
  Row row{std::move(name), "the limit of a single lock: two synced puts on " + server, {}};
  if (!runs.puts_per_second.empty()) row.metrics.push_back({kRate, "1/s", limit_of(runs)});
  return row;
}

}  // namespace conclave::bench
