#include "conclave/conclaved/log.h"

#include <csignal>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conclave/api/auth.pb.h"
#include "conclave/base/os/unique_fd.h"

namespace conclave::server {
namespace {

TEST(LogLine, OnTheConsoleQuotesWhatNeedsIt) {
  EXPECT_EQ(format_log_line(LogFormat::console, "T", LogLevel::info, "serving",
                            {{"client_url", "http://a:1"}, {"why", "two words"}, {"none", ""}}),
            "T info  serving client_url=http://a:1 why=\"two words\" none=\"\"");
  EXPECT_EQ(format_log_line(LogFormat::console, "T", LogLevel::error, "bad",
                            {{"text", "a\nb"}, {"pair", "k=v"}, {"quote", "\""}}),
            "T error bad text=\"a\\nb\" pair=\"k=v\" quote=\"\\\"\"");
}

TEST(LogLine, AsJsonStaysJsonWhateverTheBytes) {
  EXPECT_EQ(format_log_line(LogFormat::json, "T", LogLevel::warn, "odd",
                            {{"text", "a\"\n"}, {"bytes", "\xff"}}),
            "{\"level\":\"warn\",\"ts\":\"T\",\"msg\":\"odd\",\"text\":\"a\\\"\\n\",\"bytes\":"
            "\"\xef\xbf\xbd\"}");
}

TEST(LogLine, ForTheJournalHasItsLevelAndNoTime) {
  EXPECT_EQ(format_journal_line(LogFormat::console, "T", LogLevel::warn, "odd", {{"a", "b"}}),
            "<4>odd a=b");
  EXPECT_EQ(format_journal_line(LogFormat::json, "T", LogLevel::error, "odd", {}),
            "<3>{\"level\":\"error\",\"ts\":\"T\",\"msg\":\"odd\"}");
}

TEST(Log, KnowsTheJournalByItsFile) {
  struct stat status {};
  ASSERT_EQ(fstat(STDERR_FILENO, &status), 0);
  const std::string stream = std::to_string(status.st_dev) + ":" + std::to_string(status.st_ino);
  EXPECT_TRUE(is_journal(STDERR_FILENO, stream));
  EXPECT_FALSE(is_journal(STDERR_FILENO, "1:" + std::to_string(status.st_ino + 1)));
  EXPECT_FALSE(is_journal(-1, stream));
}

TEST(Log, MakesNoDirectory) {
  const std::string directory =
      ::testing::TempDir() + "conclave_no_directory_" + std::to_string(getpid());
  const auto log = Log::open({LogLevel::info, LogFormat::console, {directory + "/log"}});
  ASSERT_FALSE(log);
  EXPECT_EQ(log.error().message, "cannot log: " + directory + " is not a directory");
  EXPECT_FALSE(std::filesystem::exists(directory));
}

TEST(Log, ABlockedOutputBlocksNoCallerAndLosesNoLine) {
  const std::string path = ::testing::TempDir() + "conclave_pipe_" + std::to_string(getpid());
  ASSERT_EQ(mkfifo(path.c_str(), 0600), 0);
  const UniqueFd both_ends(open(path.c_str(), O_RDWR | O_CLOEXEC));
  const auto log = Log::open({LogLevel::info, LogFormat::console, {path}});
  ASSERT_TRUE(log);
  constexpr int kLines = 2000;  // far more than a pipe holds
  for (int i = 0; i < kLines; ++i) (*log)->warn(std::string(1000, 'x') + std::to_string(i));
  std::ifstream pipe(path);
  std::string line;
  for (int i = 0; i < kLines && std::getline(pipe, line); ++i) {
    EXPECT_TRUE(line.ends_with("x" + std::to_string(i))) << i;
  }
  std::filesystem::remove(path);
}

TEST(LogDeathTest, TheLastLineIsWrittenBeforeACrash) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto log_and = [](void (*crash)()) {
    flush_logs_at_crash();
    const auto log = Log::open({LogLevel::info, LogFormat::console, {"stderr"}});
    for (int i = 0; i < 100; ++i) (*log)->warn("line " + std::to_string(i));
    crash();
  };
  EXPECT_EXIT(log_and([] { std::abort(); }), testing::KilledBySignal(SIGABRT), "line 99");
  EXPECT_EXIT(log_and([] { std::terminate(); }), testing::KilledBySignal(SIGABRT), "line 99");
}

TEST(Log, WritesWhatItsLevelAllows) {
  const std::string path = ::testing::TempDir() + "conclave_log_" + std::to_string(getpid());
  {
    const auto log = Log::open({LogLevel::warn, LogFormat::console, {path}});
    ASSERT_TRUE(log);
    (*log)->debug("one");
    (*log)->info("two");
    (*log)->warn("three");
    (*log)->error("four {}");
  }
  std::ifstream file(path);
  std::ostringstream content;
  content << file.rdbuf();
  EXPECT_EQ(content.str().find("two"), std::string::npos);
  EXPECT_NE(content.str().find("Z warn  three\n"), std::string::npos) << content.str();
  EXPECT_NE(content.str().find("Z error four {}\n"), std::string::npos) << content.str();
  std::filesystem::remove(path);
}

TEST(Log, AStrangersTextMakesNoLineOnStderr) {
  const auto log = Log::open({LogLevel::info, LogFormat::console, {"stderr"}});
  ASSERT_TRUE(log);
  take_grpc_log(log->get());
  ::testing::internal::CaptureStderr();
  EXPECT_FALSE(etcdserverpb::AuthenticateRequest().ParseFromString("\x0a\x01\xff"));
  EXPECT_EQ(::testing::internal::GetCapturedStderr(), "");
  take_grpc_log(nullptr);
}

TEST(Log, SaysThatAFileCannotBeOpened) {
  const auto log = Log::open({LogLevel::info, LogFormat::console, {"/proc/nonexistent/log"}});
  ASSERT_FALSE(log);
  EXPECT_EQ(log.error().code, Errc::io);
  EXPECT_NE(log.error().message.find("/proc/nonexistent"), std::string::npos);
}

TEST(LogLine, StaysOneLineOfTextWhateverTheBytes) {
  EXPECT_EQ(format_log_line(LogFormat::console, "T", LogLevel::warn, "a\nT error \x1b[2J\xff",
                            {{"name", "\xff"}}),
            "T warn  a\\x0aT error \\x1b[2J\xef\xbf\xbd name=\"\xef\xbf\xbd\"");
}

}  // namespace
}  // namespace conclave::server
