#include "conclave/runner/hooks/hook_file.h"

#include <filesystem>
#include <fstream>
#include <string>
#include <utility>

#include <gtest/gtest.h>
#include <unistd.h>

namespace conclave::runner {
namespace {

TEST(HookFileTest, OnlyAFileThatCertainlyCannotStartHasAFlaw) {
  const std::string path = testing::TempDir() + "hook_file_test." + std::to_string(::getpid());
  EXPECT_EQ(why_cannot_start(path), "does not exist");
  std::ofstream(path) << "true\n";
  EXPECT_EQ(why_cannot_start(path), "is not an executable file");
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
  const std::string crlf = "has Windows line ends (CRLF)";
  const std::pair<std::string, std::string> cases[] = {
      {"", ""},
      {"true\n", ""},
      {"#! /bin/sh -e\n", ""},
      {"#!/usr/bin/env sh\n", ""},
      {"#!/usr/bin/env -S no-such-shell -e\n", ""},
      {"#!/bin/cat -u\r\n", ""},
      {"#!/bin/sh\r\n", crlf},
      {"#!/bin/sh -e\r\n", crlf},
      {"#!/usr/bin/env python3\r\n", crlf},
      {"#!/no/bash\n", "needs the interpreter /no/bash, which is missing"},
      {"#!/usr/bin/env no-such-shell", "needs the interpreter no-such-shell, which is missing"}};
  for (const auto& [text, flaw] : cases) {
    std::ofstream(path) << text;
    EXPECT_EQ(why_cannot_start(path), flaw) << text;
  }
  std::filesystem::remove(path);
  EXPECT_EQ(why_cannot_start("/bin/sh"), "");
  EXPECT_EQ(why_cannot_start("no-such-hook.sh"), "is not in PATH");
}

TEST(HookFileTest, OnlyASimpleShellLineNamesItsProgram) {
  EXPECT_EQ(program_of(" exec ./demote.sh \"$CONCLAVE_VALUE\" > log"), "./demote.sh");
  EXPECT_EQ(program_of("demote.sh"), "demote.sh");
  for (const char* line : {"./a || true", "./a; ./b", "A=./b c", "$HOME/a", "~/a", "exit 1",
                           ". ./a", "'./a b'", "./*.sh", "! ./a"}) {
    EXPECT_EQ(program_of(line), std::nullopt) << line;
  }
}

}  // namespace
}  // namespace conclave::runner
