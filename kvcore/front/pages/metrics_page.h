#pragma once

#include <memory>
#include <string>
#include <utility>

#include "conclave/base/os/work_thread.h"
#include "conclave/front/calls/calls.h"
#include "conclave/front/grpc/grpc_routes.h"
#include "conclave/front/pages/web_answer.h"

namespace conclave::front {

// /metrics, for Prometheus.
class MetricsPage final : public WebAnswer, public std::enable_shared_from_this<MetricsPage> {
 public:
  MetricsPage(const Fields& head, std::string readers, std::shared_ptr<Calls> calls,
              const GrpcRoutes& routes, WorkThread& worker)
      : WebAnswer(head, std::move(readers)),
        calls_(std::move(calls)),
        routes_(routes),
        worker_(worker) {}

 private:
  void on_end() override;
  void add_process(std::string text);

  const std::shared_ptr<Calls> calls_;
  const GrpcRoutes& routes_;
  WorkThread& worker_;  // counting the process's files takes a while if there are many
};

}  // namespace conclave::front
