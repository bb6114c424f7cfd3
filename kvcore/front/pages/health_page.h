#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/front/calls/calls.h"
#include "conclave/front/pages/web_answer.h"

namespace conclave::front {

// One aspect of a member's health. /livez and /readyz call it by its enumerator's name.
enum class Check {
  leader,
  no_space,
  data_corruption,
  non_learner,
  serializable_read,
  linearizable_read,
  cluster_joined
};

// The pages /health, /livez and /readyz, with etcd's parameters and texts. A page runs its checks
// on this member, one after another, on the loop's thread.
class HealthPage final : public WebAnswer, public std::enable_shared_from_this<HealthPage> {
 public:
  // Whether the path is that of one of these pages.
  static bool has(std::string_view path);

  HealthPage(const Fields& head, std::string readers, std::shared_ptr<Calls> calls,
             std::string_view path, std::string_view query)
      : WebAnswer(head, std::move(readers)), calls_(std::move(calls)), path_(path), query_(query) {}

 private:
  void on_end() override;
  std::vector<Check> health_checks() const;
  std::vector<Check> probe_checks() const;
  void check_next();
  void read(bool is_serializable);
  std::string failure_of(Check check) const;
  void answer_health();
  void answer_probe();

  const std::shared_ptr<Calls> calls_;
  const std::string path_;
  const std::string query_;
  const std::vector<Check> checks_ = path_ == "/health" ? health_checks() : probe_checks();
  std::vector<std::string> failures_;  // of the checks so far; empty for one that has passed
  etcdserverpb::StatusResponse status_;
};

}  // namespace conclave::front
