#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "conclave/api/rpc.pb.h"
#include "conclave/front/calls/calls.h"
#include "conclave/front/pages/web_answer.h"

namespace conclave::front {

// One aspect of a member's health.
enum class Check {
  leader,
  no_space,
  corruption,
  non_learner,
  serializable_read,
  linearizable_read
};

// Runs checks on this member, one after another, and reports which ones fail. Use it on the loop's
// thread only.
class Checkup : public std::enable_shared_from_this<Checkup> {
 public:
  struct Finding {
    Check check;
    std::string failure;  // empty: the check has passed
  };
  using Done = std::function<void(const std::vector<Finding>&)>;

  static void run(std::shared_ptr<Calls> calls, std::vector<Check> checks, Done done);

 private:
  Checkup(std::shared_ptr<Calls> calls, std::vector<Check> checks, Done done)
      : calls_(std::move(calls)), checks_(std::move(checks)), done_(std::move(done)) {}

  void next();
  void add(std::string failure);
  void read(bool is_serializable);
  std::string failure_of(Check check) const;

  const std::shared_ptr<Calls> calls_;
  const std::vector<Check> checks_;
  const Done done_;
  etcdserverpb::StatusResponse status_;
  std::vector<Finding> findings_;
};

// The pages /health, /livez and /readyz, with etcd's parameters and texts.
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
  void answer_health(const std::vector<Checkup::Finding>& findings);
  void answer_probe(const std::vector<Checkup::Finding>& findings);

  const std::shared_ptr<Calls> calls_;
  const std::string path_;
  const std::string query_;
};

}  // namespace conclave::front
