// Lists of tasks and hosts are read as they were written, however they were saved.

#include <cstddef>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/base/text/input.h"
#include "conclave/cli/rollout/hosts_file.h"
#include "conclave/cli/tasks/tasks_text.h"
#include "conclave/session/key_part.h"
#include "conclave/tasks/add_machine.h"

#include "tests/unit/properties/generator.h"

namespace conclave::properties {
namespace {

using Rows = std::vector<std::pair<std::string, std::string>>;

// The lines must be ASCII.
std::string saved(Generator& make, const std::vector<std::string>& lines) {
  const std::string end = make.one_of({"\n", "\r\n", "\r"});
  std::string text;
  for (const std::string& line : lines) text += line + end + make.text_of({end}, 1);
  if (make.coin()) text.resize(text.size() - end.size());
  if (make.coin()) return make.text_of({kByteOrderMark}, 1) + text;
  const bool is_big_endian = make.coin();
  std::string wide = is_big_endian ? "\xfe\xff" : "\xff\xfe";
  for (const char c : text) wide += is_big_endian ? std::string{'\0', c} : std::string{c, '\0'};
  return wide;
}

std::string saved_tasks(Generator& make, Rows& rows) {
  std::vector<std::string> lines;
  for (std::size_t left = 1 + make.below(5); left > 0; --left) {
    const std::string id = "t" + make.text_of({"a", " ", "/", ", ", "\"", "#", "0"}, 5) + "x";
    const std::string payload = make.text_of({"p", " ", "\tp", ",", "{\"a\":1}"}, 4);
    rows.emplace_back(id, payload);
    lines.push_back(id);
    if (!payload.empty() || make.coin()) lines.back() += "\t" + payload;
  }
  return saved(make, lines);
}

std::string saved_hosts(Generator& make, Rows& rows) {
  const std::string between = make.one_of({",", ";", "\t", " "});
  const std::string quote = make.one_of({"", "\""});
  std::vector<std::string> lines;
  const auto add = [&](const std::string& host, const std::string& zone) {
    lines.push_back(quote + host + quote + between + quote + zone + quote);
    if (make.below(5) == 0) lines.emplace_back("# a comment");
  };
  if (make.coin()) add("Host", "Zone");
  for (std::size_t left = 2 + make.below(5); left > 0; --left) {
    rows.emplace_back("web" + std::to_string(left), make.one_of({"east", "west"}));
    add(rows.back().first, rows.back().second);
  }
  return saved(make, lines);
}

TEST(TaskList, IsReadAsWritten) {
  for_each_seed([](Generator& make) {
    Rows written;
    const auto tasks = cli::tasks_in_lines(saved_tasks(make, written));
    ASSERT_TRUE(tasks) << tasks.error().message;
    Rows read;
    for (const NewTask& task : *tasks) read.emplace_back(task.id, task.payload);
    EXPECT_EQ(read, written);
  });
}

TEST(TaskList, WithDamageGivesVisibleIdsOrAShortError) {
  for_each_seed([](Generator& make) {
    Rows written;
    const auto tasks = cli::tasks_in_lines(make.damaged(
        saved_tasks(make, written), {"\n", "\r", "\t", " ", "\"", ",", "\u00a0", "\u200b"}));
    if (!tasks) {
      EXPECT_LT(tasks.error().message.size(), 2000U);
      return;
    }
    for (const NewTask& task : *tasks) {
      EXPECT_TRUE(tasks::check_task(task));
      EXPECT_EQ(without_padding(task.id), task.id);
      EXPECT_FALSE(task.id.starts_with('"') && task.id.ends_with('"'));
      EXPECT_FALSE(task.payload.ends_with('\t'));
    }
  });
}

TEST(TaskList, WithZerosHasExactIds) {
  for_each_seed([](Generator& make) {
    const std::string id = make.text_of({" ", "\"", ",", "\u00a0", "\u200b", "id"}, 4) + ";";
    const auto tasks = cli::tasks_between_zeros(id + '\0' + id + '\0');
    ASSERT_TRUE(tasks);
    EXPECT_THAT(*tasks, testing::Each(testing::Field(&NewTask::id, id)));
    EXPECT_EQ(tasks->size(), 2U);
  });
}

TEST(TaskList, ThatIsAmbiguousIsRefusedWithItsLine) {
  for (const auto& [text, line] : Rows{{"a\nb \n", "2"},
                                       {"a\n\n b\tp\n", "3"},
                                       {"a\u00a0\n", "1"},
                                       {"a\u200bb\n", "1"},
                                       {"a\n\"b, c\"\n", "2"},
                                       {"a\u00a0b\n", "1"},
                                       {"\"a\",1\n", "1"},
                                       {"\"a\nb\"\n", "1"},
                                       {"a\t1\nb\t2\t\r\n", "2"},
                                       {"```\na\n```\n", "1"},
                                       {"a\n# exported\n", "2"},
                                       {"=\"007\"\n", "1"},
                                       {"a\t\"two\nlines\"\n", "1"},
                                       {"a\t\"{\"\"k\"\":1}\"\n", "1"},
                                       {"ID\tPayload\na\t1\n", "1"},
                                       {"sep=;\na;1\n", "1"},
                                       {"\na,720p\nb,\n", "2"},
                                       {"a;720p\r\nb;1080p\r\n", "1"}}) {
    const auto tasks = cli::tasks_in_lines(text);
    ASSERT_FALSE(tasks) << text;
    EXPECT_THAT(tasks.error().message, testing::StartsWith("line " + line + ","));
    // A list for -0 has no payloads, so that flag is no way on for a line with a tab.
    EXPECT_EQ(tasks.error().message.find("-0") == std::string::npos,
              text.find('\t') != std::string::npos);
  }
}

TEST(TaskList, MayHaveCommasAndQuotesThatAreClear) {
  for (const char* text :
       {"./Photos,2020/a\n./Photos,2020/b\n", "https://x/t?b=1,2\nhttps://x/t?b=3,4\n",
        "[1,2]\n[3,4]\n", "Doe, J.pdf\nRoe, R.pdf\n", "a,b\nc\n", "1,2\tp\n3,4\tq\n", "en\nid\n",
        "{\"a\":1,\"b\":2}\n{\"a\":3,\"b\":4}\n", "a\t\"text\"\nb\t\"\"\n",
        "a\t\"say \\\"b\\\"\"\n9.41\u202fAM.png\n"}) {
    EXPECT_EQ(cli::tasks_in_lines(text).value().size(), 2U) << text;
  }
}

TEST(TaskList, KeepsAQuoteThatBeginsAName) {
  const auto tasks = cli::tasks_in_lines("\"Heroes\".mp3\t\n").value();
  ASSERT_EQ(tasks.size(), 1U);
  EXPECT_EQ(tasks.front().id, "\"Heroes\".mp3");
  EXPECT_EQ(tasks.front().payload, "");
}

TEST(HostList, IsReadAsWritten) {
  for_each_seed([](Generator& make) {
    Rows written;
    const auto file = cli::parse_hosts_file(saved_hosts(make, written));
    ASSERT_TRUE(file) << file.error().message;
    Rows read;
    for (const auto& host : file->hosts) read.emplace_back(host.id, host.zone);
    EXPECT_EQ(read, written);
  });
}

TEST(HostList, WithDamageGivesDistinctHostsOrAShortError) {
  for_each_seed([](Generator& make) {
    Rows written;
    const auto file = cli::parse_hosts_file(
        make.damaged(saved_hosts(make, written), {"\n", ",", ";", "\t", " ", "\"", "'", "\\", " # ",
                                                  " zone=", "host", "total", "[", "\u00a0"}));
    if (!file) {
      EXPECT_LT(file.error().message.size(), 2000U);
      return;
    }
    EXPECT_FALSE(file->hosts.empty());
    std::set<std::string> ids;
    for (const auto& host : file->hosts) {
      EXPECT_TRUE(session::check_part("the host", host.id));
      EXPECT_EQ(without_padding(host.id), host.id);
      EXPECT_TRUE(ids.insert(host.id).second);
    }
  });
}

}  // namespace
}  // namespace conclave::properties
