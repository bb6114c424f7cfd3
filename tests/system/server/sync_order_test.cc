// Checks by the system calls that an acknowledgement is sent only after the fdatasync that covers
// it.

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "tests/system/server/conclaved_fixture.h"

namespace conclave::test {
namespace {

struct TracedCall {
  std::string text;      // "fdatasync(7) = 0"
  std::size_t began_at;  // the numbers of lines in the trace
  std::size_t returned_at;

  bool is(const std::string& name, const std::string& data) const {
    return text.starts_with(name + "(") && text.find(data) != std::string::npos;
  }
  int descriptor() const { return std::stoi(text.substr(text.find('(') + 1)); }
};

// Each line begins with a thread's id. If another thread makes a call meanwhile, strace splits a
// call into a line that ends with "<unfinished ...>" and one that begins with "<... NAME resumed>".
std::vector<TracedCall> calls_in(const std::filesystem::path& path) {
  std::vector<TracedCall> calls;
  std::map<std::string, std::size_t> latest_of_thread;
  std::ifstream trace(path);
  std::size_t number = 0;
  for (std::string thread, text; std::getline(trace >> thread >> std::ws, text); ++number) {
    if (!text.starts_with("<...")) {
      latest_of_thread[thread] = calls.size();
      calls.push_back({text, number, number});
    } else if (latest_of_thread.contains(thread)) {
      TracedCall& call = calls.at(latest_of_thread.at(thread));
      call.text += text;
      call.returned_at = number;
    }
  }
  return calls;
}

class SyncOrderTest : public ConclavedTest {};

TEST_F(SyncOrderTest, TheAnswerLeavesAfterTheSync) {
  start();
  ASSERT_EQ(etcdctl({"put", "marked-key", "value-before"}), "OK\n");
  const auto trace_path = dir_.path() / "trace";
  Process strace({"/usr/bin/strace", "-f", "-s", "4096", "-e", "trace=pwrite64,fdatasync,sendto",
                  "-o", trace_path.string(), "-p", std::to_string(server_->pid())},
                 dir_.path() / "strace");
  ASSERT_TRUE(wait_until([&] { return strace.output().find("attached") != std::string::npos; }))
      << strace.output();
  // The answer is known by the former value in it.
  ASSERT_EQ(etcdctl({"put", "--prev-kv", "marked-key", "marked-value"}),
            "OK\nmarked-key\nvalue-before\n");
  strace.kill(SIGINT);
  strace.wait();

  const std::vector<TracedCall> calls = calls_in(trace_path);
  const auto write = std::ranges::find_if(
      calls, [](const TracedCall& call) { return call.is("pwrite64", "marked-value"); });
  ASSERT_NE(write, calls.end());
  const auto answer = std::find_if(
      write, calls.end(), [](const TracedCall& call) { return call.is("sendto", "value-before"); });
  ASSERT_NE(answer, calls.end());
  EXPECT_TRUE(std::ranges::any_of(calls, [&](const TracedCall& call) {
    return call.is("fdatasync", "") && call.descriptor() == write->descriptor() &&
           call.text.ends_with("= 0") && call.began_at > write->returned_at &&
           call.returned_at < answer->began_at;
  })) << "no successful sync of the written file lies between the write and the answer";
}

}  // namespace
}  // namespace conclave::test
