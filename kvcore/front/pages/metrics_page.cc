#include "conclave/front/pages/metrics_page.h"

#include <chrono>
#include <filesystem>
#include <fstream>

#include <sys/resource.h>
#include <unistd.h>

#include "conclave/api/calls.h"
#include "conclave/api/version.h"
#include "conclave/base/metrics.h"
#include "conclave/front/calls/question.h"

namespace conclave::front {
namespace {

constexpr std::string_view kMetrics = "text/plain; version=0.0.4; charset=utf-8";

void write_status(const etcdserverpb::StatusResponse& status, MetricsText& text) {
  text.begin("etcd_server_version", "gauge", "Always 1; the label is the version of the API.");
  text.add({{"server_version", api::kApiVersion}}, 1);
  text.begin("etcd_cluster_version", "gauge", "Always 1; the label is the cluster's version.");
  text.add({{"cluster_version", api::kApiVersion.substr(0, api::kApiVersion.rfind('.'))}}, 1);
  // Without an answer there are no values: zeros would mislead alerts that look at the growth.
  if (status.dbsize() == 0 && status.dbsizequota() == 0) return;
  text.gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the store.", status.dbsize());
  text.gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Part of the store that holds data.",
             status.dbsizeinuse());
  text.gauge("etcd_server_quota_backend_bytes", "Size of the store at which writes are refused.",
             status.dbsizequota());
}

// The moment at which this process began, in seconds since 1970.
const double kStartTime_s =
    std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();

void write_process(MetricsText& text) {
  rusage usage{};
  getrusage(RUSAGE_SELF, &usage);
  const auto seconds = [](const timeval& time) {
    return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
  };
  text.counter("process_cpu_seconds_total", "Processor time.",
               seconds(usage.ru_utime) + seconds(usage.ru_stime));
  std::error_code ignored;
  const auto files = std::filesystem::directory_iterator("/proc/self/fd", ignored);
  text.gauge("process_open_fds", "Open file descriptors.", std::distance(begin(files), end(files)));
  rlimit limit{};
  getrlimit(RLIMIT_NOFILE, &limit);
  text.gauge("process_max_fds", "Limit on open descriptors.", limit.rlim_cur);
  double pages = 0;
  double resident_pages = 0;
  std::ifstream("/proc/self/statm") >> pages >> resident_pages;
  const auto page_bytes = static_cast<double>(sysconf(_SC_PAGESIZE));
  text.gauge("process_virtual_memory_bytes", "Size of the address space.", pages * page_bytes);
  text.gauge("process_resident_memory_bytes", "Resident memory.", resident_pages * page_bytes);
  text.gauge("process_start_time_seconds", "Start, in seconds since 1970.", kStartTime_s);
}

}  // namespace

void MetricsPage::on_end() {
  ask<api::StatusCall>(
      calls_, {},
      [self = shared_from_this()](api::Reply<void>, const etcdserverpb::StatusResponse& status) {
        MetricsText text;
        write_status(status, text);
        self->routes_.write_metrics(text, self->calls_->limits.times_calls);
        self->calls_->counts.write_metrics(text);
        self->calls_->handler.collect_metrics([self,
                                               own = text.take()](const std::string& handlers) {
          self->calls_->mailbox->run([self, text = own + handlers] { self->add_process(text); });
        });
      });
}

void MetricsPage::add_process(std::string text) {
  if (calls_->hooks.metrics) text += calls_->hooks.metrics();
  worker_.run_soon([self = shared_from_this(), text = std::move(text)] {
    MetricsText process;
    write_process(process);
    self->calls_->mailbox->post(
        [self, text = text + process.take()] { self->answer("200", kMetrics, text); });
  });
}

}  // namespace conclave::front
