#include <algorithm>
#include <iomanip>
#include <iterator>
#include <map>
#include <regex>
#include <sstream>
#include <type_traits>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "conclave/cli/args/help_outline.h"
#include "conclave/cli/args/line_wrap.h"
#include "conclave/cli/args/parse.h"
#include "conclave/cli/args/requests.h"
#include "conclave/runner/exit_status.h"
#include "conclave/cli/verbs/verb_table.h"

namespace conclave::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using namespace std::chrono_literals;

template <class Key>
constexpr bool kCanGet = requires(const Arguments& arguments, Key key) {
  arguments.get(key);
};
template <class Key>
constexpr bool kCanAsk = requires(const Arguments& arguments, Key key) {
  arguments.has(key);
};
template <class Key>
constexpr bool kCanList = requires(const Arguments& arguments, Key key) {
  arguments.list(key);
};
template <class Key, class Value>
constexpr bool kGives = requires(const Arguments& arguments, Key key, Value value) {
  value = arguments.get(key);
};
template <ValueKind kKind>
constexpr bool kIsText = requires {
  typename std::bool_constant<TextFlag("a", kKind).is_list>;
};

// A read by a string does not compile, nor does a read of another kind than the flag has.
static_assert(kCanGet<TextFlag> && !kCanGet<const char*> && !kCanGet<std::string_view>);
static_assert(kCanAsk<TextFlag> && !kCanAsk<const char*> && !kCanAsk<std::string_view>);
static_assert(!kCanGet<FlagId> && !kCanGet<Flag>);
static_assert(kCanList<ListFlag> && !kCanList<NumberFlag> && !kCanList<RepeatedFlag>);
static_assert(kGives<NumberFlag, std::int64_t> && !kGives<TextFlag, std::int64_t> &&
              !kGives<DurationFlag, std::int64_t>);
static_assert(kGives<DurationFlag, std::chrono::milliseconds> &&
              !kGives<NumberFlag, std::chrono::milliseconds>);
static_assert(kIsText<ValueKind::path> && !kIsText<ValueKind::number>);

constexpr TextFlag kRunLabelFlag{"label"};
constexpr Flag kRunFlags[] = {{kTtlFlag, {.fallback = "10"}}, {kRunLabelFlag, {}}};
constexpr Verb kVerbs[] = {
    {.name = "run", .operands = "NAME", .takes_command = true, .flags = kRunFlags},
    {.name = "lease grant", .operands = "TTL"},
    {.name = "lease list"},
    {.name = "version"},
};

class ArgumentsTest : public testing::Test {
 protected:
  Result<Arguments> parse(std::vector<std::string> words) {
    words_ = std::move(words);
    verbs_.assign(kv_verbs().begin(), kv_verbs().end());
    verbs_.insert(verbs_.end(), std::begin(kVerbs), std::end(kVerbs));
    return parse_arguments(words_, verbs_, [this](const std::string& name) {
      const auto found = environment_.find(name);
      return found == environment_.end() ? std::nullopt : std::optional(found->second);
    });
  }
  std::string complaint(std::vector<std::string> words) {
    const auto arguments = parse(std::move(words));
    if (arguments) return "none";
    EXPECT_EQ(arguments.error().code, Errc::invalid_argument);
    EXPECT_EQ(arguments.error().message.find('\n'), std::string::npos);
    return arguments.error().message;
  }

  std::vector<std::string> words_;
  std::vector<Verb> verbs_;
  std::map<std::string, std::string> environment_;
};

TEST_F(ArgumentsTest, FlagsMayStandAnywhere) {
  const auto arguments =
      parse({"-w", "json", "get", "--prefix", "a", "--endpoints=h:1,h:2", "--limit", "5"});
  ASSERT_TRUE(arguments);
  EXPECT_EQ(arguments->verb->name, "get");
  EXPECT_THAT(arguments->operands, ElementsAre("a"));
  EXPECT_EQ(arguments->get(kWriteOutFlag), "json");
  EXPECT_EQ(arguments->get(kEndpointsFlag), "h:1,h:2");
  EXPECT_TRUE(arguments->get(kPrefixFlag));
  EXPECT_FALSE(arguments->get(BooleanFlag("keys-only")));
  EXPECT_EQ(arguments->get(NumberFlag("limit")), 5);
  EXPECT_EQ(arguments->get(kCommandTimeoutFlag), 5s);
}

TEST_F(ArgumentsTest, ABooleanDoesNotEatTheNextWord) {
  const auto arguments = parse({"get", "--prefix", "true"});
  ASSERT_TRUE(arguments);
  EXPECT_THAT(arguments->operands, ElementsAre("true"));
  EXPECT_FALSE(parse({"get", "a", "--prefix=false"})->get(kPrefixFlag));
}

TEST_F(ArgumentsTest, AnEqualsSignWorksAsInEtcdctl) {
  const auto arguments = parse({"get", "-w=json", "a", "--password=-h=x"});
  ASSERT_TRUE(arguments);
  EXPECT_EQ(arguments->get(kWriteOutFlag), "json");
  EXPECT_EQ(arguments->get(kPasswordFlag), "-h=x");
  EXPECT_THAT(arguments->operands, ElementsAre("a"));
}

TEST_F(ArgumentsTest, WhatAnUnsetVariableLeavesIsRefused) {
  for (const std::string flag : {"--password=", "--limit=", "--prefix=", "-w="}) {
    EXPECT_THAT(complaint({"get", "a", flag}), HasSubstr("lacks its value")) << flag;
  }
}

TEST_F(ArgumentsTest, AValueThatLooksLikeAFlagStaysAsItIs) {
  for (const std::string value : {"-h", "--hex", "-w=json"}) {
    const auto arguments = parse({"run", "a", "--label", value});
    ASSERT_TRUE(arguments) << value;
    EXPECT_EQ(arguments->get(kRunLabelFlag), value);
  }
  EXPECT_THAT(complaint({"run", "a", "--label", "-w", "json"}), HasSubstr("lacks its value"));
}

TEST_F(ArgumentsTest, AFlagOfTheSameNameAndAnotherKindIsAnotherFlag) {
  const auto arguments = parse({"get", "a", "--limit", "5", "--prefix"});
  EXPECT_TRUE(arguments->takes(kPrefixFlag));
  EXPECT_FALSE(arguments->takes(kRenderPrefixFlag));
  EXPECT_FALSE(arguments->takes(kLimitFlag));
}

TEST_F(ArgumentsTest, AFlagWithoutANameIsNoOperand) {
  EXPECT_THAT(complaint({"del", "a", "--=z"}), HasSubstr("unknown flag"));
}

TEST_F(ArgumentsTest, TheValueOfAMisspeltFlagIsNotRepeated) {
  EXPECT_THAT(complaint({"get", "a", "--pasword=secret"}),
              HasSubstr("unknown flag --pasword; did you mean --password?"));
}

TEST_F(ArgumentsTest, EmptyWordsAreOperands) {
  const auto arguments = parse({"get", "--prefix", ""});
  ASSERT_TRUE(arguments);
  EXPECT_THAT(arguments->operands, ElementsAre(""));
  const auto put = parse({"put", "a", ""});
  ASSERT_TRUE(put);
  EXPECT_THAT(put->operands, ElementsAre("a", ""));
}

TEST_F(ArgumentsTest, VerbsOfTwoWords) {
  const auto arguments = parse({"lease", "-w", "json", "grant", "60"});
  ASSERT_TRUE(arguments);
  EXPECT_EQ(arguments->verb->name, "lease grant");
  EXPECT_THAT(arguments->operands, ElementsAre("60"));
  EXPECT_THAT(complaint({"lease"}), HasSubstr("grant, list"));
  EXPECT_THAT(complaint({"lease", "bogus"}), HasSubstr("\"bogus\""));
  const auto help = parse({"lease", "--help"});
  ASSERT_TRUE(help);
  EXPECT_TRUE(help->help);
  EXPECT_EQ(help->group, "lease");
  EXPECT_THAT(help_text(kVerbs, "lease"), HasSubstr("lease list"));
  EXPECT_THAT(help_text(kVerbs, "lease"), Not(HasSubstr("  run")));
}

TEST_F(ArgumentsTest, TheVersionIsAFlagToo) {
  const auto arguments = parse({"-w", "json", "--version"});
  ASSERT_TRUE(arguments);
  EXPECT_EQ(arguments->verb->name, "version");
  EXPECT_THAT(complaint({"get", "a", "--version"}), HasSubstr("--version"));
}

TEST_F(ArgumentsTest, WordsAfterTwoDashesAreTheCommand) {
  auto arguments = parse({"run", "deploy", "--label", "x", "--", "sh", "-c", "exit 1", "--", "y"});
  ASSERT_TRUE(arguments);
  EXPECT_THAT(arguments->operands, ElementsAre("deploy"));
  EXPECT_THAT(arguments->command, ElementsAre("sh", "-c", "exit 1", "--", "y"));
  arguments = parse({"run", "deploy", "true", "now"});
  ASSERT_TRUE(arguments);
  EXPECT_THAT(arguments->command, ElementsAre("true", "now"));
  EXPECT_THAT(complaint({"run", "deploy", "--"}), HasSubstr("no command"));
  EXPECT_THAT(complaint({"run", "deploy", "sh", "-c", "x"}), HasSubstr("go after --"));
  EXPECT_THAT(parse({"put", "--", "-key", "-value"})->operands, ElementsAre("-key", "-value"));
}

TEST_F(ArgumentsTest, TheEnvironmentFillsInAndTheCommandLineWins) {
  environment_ = {{"CONCLAVE_ENDPOINTS", "env:1"}, {"CONCLAVE_COMMAND_TIMEOUT", "250ms"}};
  auto arguments = parse({"get", "a"});
  ASSERT_TRUE(arguments);
  EXPECT_EQ(arguments->get(kEndpointsFlag), "env:1");
  EXPECT_EQ(arguments->get(kCommandTimeoutFlag), 250ms);
  EXPECT_EQ(parse({"get", "a", "--endpoints", "line:2"})->get(kEndpointsFlag), "line:2");
  environment_ = {{"CONCLAVE_COMMAND_TIMEOUT", "soon"}};
  EXPECT_THAT(complaint({"get", "a"}), HasSubstr("CONCLAVE_COMMAND_TIMEOUT"));
}

TEST_F(ArgumentsTest, ComplaintsNameTheWord) {
  EXPECT_THAT(complaint({"bogus"}), HasSubstr("\"bogus\""));
  EXPECT_THAT(complaint({"get", "a", "--bogus"}), HasSubstr("--bogus"));
  EXPECT_THAT(complaint({"--comand-timeout", "5s", "get", "a"}), HasSubstr("--comand-timeout"));
  for (const char* flag : {"--help", "--version", "--prefix", "--ttl=5s"}) {
    EXPECT_THAT(complaint({flag, "-w", "json", "bogus"}), HasSubstr("\"bogus\"")) << flag;
  }
  EXPECT_THAT(complaint({"get", "a", "--limit", "foo"}), HasSubstr("--limit"));
  EXPECT_THAT(complaint({"get", "a", "--limit", "foo"}), HasSubstr("\"foo\""));
  EXPECT_THAT(complaint({"get", "a", "--limit"}), HasSubstr("limit"));
  EXPECT_THAT(complaint({"get", "a", "--prefix=perhaps"}), HasSubstr("--prefix"));
  EXPECT_THAT(complaint({"run", "a", "--ttl", "long"}), HasSubstr("--ttl"));
  EXPECT_THAT(complaint({"get"}), HasSubstr("KEY"));
  EXPECT_THAT(complaint({"get", "a", "b", "c"}), HasSubstr("\"c\""));
  EXPECT_THAT(complaint({"get", "a", "--prefi"}), HasSubstr("--prefi"));
}

TEST_F(ArgumentsTest, AMisspeltWordGetsASuggestion) {
  EXPECT_THAT(complaint({"rnu"}), HasSubstr("did you mean run?"));
  EXPECT_THAT(complaint({"GET"}), HasSubstr("did you mean get?"));
  EXPECT_THAT(complaint({"vers"}), HasSubstr("did you mean version?"));
  EXPECT_THAT(complaint({"help", "leas"}), HasSubstr("did you mean lease?"));
  for (const char* word : {"grant", "lease-grant"}) {
    EXPECT_THAT(complaint({word}), HasSubstr("did you mean lease grant?"));
  }
  EXPECT_THAT(complaint({"lease", "grnat"}), HasSubstr("did you mean lease grant?"));
  EXPECT_THAT(complaint({"help", "lease", "lst"}), HasSubstr("did you mean lease list?"));
  for (const char* flag : {"--tll", "--tll=5", "-ttl"}) {
    EXPECT_THAT(complaint({"run", "a", flag}), HasSubstr("did you mean --ttl?")) << flag;
  }
  EXPECT_THAT(complaint({"--endpoint", "h:1", "get", "a"}), HasSubstr("mean --endpoints?"));
  EXPECT_THAT(complaint({"lease", "--endpoint", "h:1", "list"}), HasSubstr("mean --endpoints?"));
  EXPECT_THAT(complaint({"--verison"}), HasSubstr("did you mean --version?"));
  EXPECT_THAT(complaint({"bogus"}), Not(HasSubstr("did you mean")));
  EXPECT_THAT(complaint({"run", "a", "ls", "-la"}), Not(HasSubstr("did you mean")));
}

TEST_F(ArgumentsTest, HelpIsACommandToo) {
  EXPECT_TRUE(parse({"help"})->help);
  EXPECT_TRUE(parse({"help", "run"})->help);
  EXPECT_EQ(parse({"help", "lease", "grant"})->verb->name, "lease grant");
  EXPECT_EQ(parse({"help", "lease"})->group, "lease");
  EXPECT_EQ(parse({"help", "all"})->group, "all");
  EXPECT_THAT(complaint({"all"}), HasSubstr("unknown command"));
  EXPECT_THAT(parse({"get", "help"})->operands, ElementsAre("help"));
}

TEST(Help, CommandsStandUnderTheirJobsRecipesFirst) {
  const std::string text = help_text(all_verbs(), "all");
  EXPECT_THAT(text, HasSubstr("[FLAGS]\n\nLocks, elections and scheduled jobs:\n  lock "));
  EXPECT_THAT(text, HasSubstr("\nKeys and leases:\n  put "));
}

TEST(Help, OnlyStatusListsTheExitStatusForProblems) {
  for (const Verb& verb : all_verbs()) {
    const bool is_listed = help_text(verb).find("  2  status has found") != std::string::npos;
    EXPECT_EQ(is_listed, verb.name == "status") << verb.name;
  }
}

TEST(Help, TheFirstScreenNamesOnlyRealCommandsAndPointsToTheRest) {
  const std::string text = help_text(all_verbs());
  EXPECT_LT(std::ranges::count(text, '\n'), 24);
  EXPECT_THAT(text, HasSubstr("conclave help all"));
  const std::string all = help_text(all_verbs(), "all");
  int commands = 0;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with("  ")) continue;
    EXPECT_THAT(all, HasSubstr("\n" + line.substr(0, line.find(' ', 2) + 1)));
    ++commands;
  }
  EXPECT_GT(commands, 5);
}

std::ptrdiff_t count_of(const std::string& pattern, const std::string& text) {
  const std::regex expression(pattern);
  return std::distance(std::sregex_iterator(text.begin(), text.end(), expression), {});
}

TEST(Help, TheShortFormFitsOneScreenWithTwoExamples) {
  for (const HelpOutline& outline : help_outlines()) {
    const std::string text = short_help_text(all_verbs(), outline.command);
    EXPECT_LT(std::ranges::count(text, '\n'), 24) << text;
    EXPECT_EQ(count_of("\n  conclave ", text), 2) << text;
  }
}

TEST(Help, EachFlagAndEachVerbIsInOneSection) {
  for (const Verb& verb : all_verbs()) {
    const std::string text = help_text(verb);
    for (const Flag& flag : verb.flags) {
      EXPECT_EQ(count_of("\n  (-.,|   ) --" + std::string(flag.name) + " ", text), 1)
          << verb.name << " --" << flag.name;
    }
    if (const std::size_t blank = verb.name.find(' '); blank != std::string_view::npos) {
      EXPECT_EQ(count_of("\n  " + std::string(verb.name) + " ",
                         help_text(all_verbs(), verb.name.substr(0, blank))),
                1);
    }
  }
  EXPECT_THAT(help_text(all_verbs(), "rollout"), HasSubstr("On each host:\n  rollout run "));
}

TEST(Help, ListAndStatusStandForEachOther) {
  const auto parsed = [](const std::vector<std::string>& words) {
    return parse_arguments(words, all_verbs(), [](const std::string&) { return std::nullopt; });
  };
  for (const char* verb : {"lock", "elect", "once"})
    EXPECT_TRUE(parsed({verb, "--status", "x"})->get(kListFlag));
  EXPECT_TRUE(parsed({"semaphore", "--list"})->get(kStatusFlag));
  EXPECT_FALSE(parsed({"override", "web", "a", "--list"}));
}

TEST(Help, EveryLineFitsEightyColumns) {
  std::string texts = help_text(all_verbs()) + help_text(all_verbs(), "all");
  for (const Verb& verb : all_verbs()) {
    texts += help_text(verb) + short_help_text(all_verbs(), verb.name);
    texts += help_text(all_verbs(), verb.name.substr(0, verb.name.find(' ')));
  }
  std::istringstream lines(texts);
  for (std::string line; std::getline(lines, line);) EXPECT_LE(line.size(), 80U) << line;
}

TEST(Help, ParagraphsAreFilledAndRowsContinueBelowTheirText) {
  const std::string word(70, 'x');
  EXPECT_EQ(wrapped_prose("a\nb\n\nc " + word + " 12345678"), "a b\n\nc " + word + "\n12345678\n");
  EXPECT_EQ(wrapped_prose("Rows:\n  A  one\n     two\n  B  " + word + " three\n  - item\n  x\n  y"),
            "Rows:\n  A  one two\n  B  " + word + "\n     three\n  - item\n  x\n  y\n");
}

TEST(Help, ACommandIsNotBrokenInsideQuotes) {
  const std::string check = "--check 'test -f " + std::string(50, 'x') + "'";
  EXPECT_EQ(wrapped_commands("  conclave elect db " + check + " -- ./serve"),
            "  conclave elect db \\\n    " + check + " \\\n    -- ./serve\n");
}

TEST_F(ArgumentsTest, HelpNamesFlagsStatusesAndAnExample) {
  parse({"get", "a"}).value();
  const std::string whole = help_text(verbs_, "all");
  for (const Verb& verb : verbs_) EXPECT_THAT(whole, HasSubstr(std::string(verb.name)));
  EXPECT_THAT(whole, HasSubstr("CONCLAVE_ENDPOINTS"));
  EXPECT_THAT(whole, HasSubstr("121  the lock, leadership or permit was lost"));
  for (const Verb& verb : kv_verbs()) {
    const std::string text = help_text(verb);
    for (const Flag& flag : verb.flags) EXPECT_THAT(text, HasSubstr("--" + std::string(flag.name)));
    EXPECT_THAT(text, HasSubstr(std::string(verb.example)));
  }
}

// The commands of an example, with continued lines joined and shell substitutions replaced.
std::vector<std::vector<std::string>> commands_of(std::string example) {
  example = std::regex_replace(example, std::regex(R"(\\\n)"), " ");
  example = std::regex_replace(example, std::regex(R"(\$\([^)]*\))"), "today");
  std::vector<std::vector<std::string>> commands;
  std::istringstream lines(std::regex_replace(example, std::regex(R"( \| | && )"), "\n"));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream in(line);
    std::vector<std::string> words;
    for (std::string word; in >> std::quoted(word, '\'');) words.push_back(word);
    if (words.empty() || words.front() != "conclave") continue;
    words.erase(words.begin());
    commands.push_back(std::move(words));
  }
  return commands;
}

TEST(Help, EveryVerbHasExamplesThatItTakes) {
  const auto nothing = [](const std::string&) { return std::optional<std::string>(); };
  for (const Verb& verb : all_verbs()) {
    const auto commands = commands_of(wrapped_commands(verb.example));
    EXPECT_FALSE(commands.empty()) << verb.name;
    bool shows_itself = false;
    for (const auto& words : commands) {
      const auto arguments = parse_arguments(words, all_verbs(), nothing);
      ASSERT_TRUE(arguments) << verb.name << ": " << arguments.error().message;
      shows_itself = shows_itself || arguments->verb->name == verb.name;
    }
    EXPECT_TRUE(shows_itself) << verb.name;
  }
}

TEST_F(ArgumentsTest, RangesFollowPrefixAndFromKey) {
  const std::string zero(1, '\0');
  EXPECT_EQ(range_request(*parse({"get", "a"}))->range_end(), "");
  EXPECT_EQ(range_request(*parse({"get", "a", "c"}))->range_end(), "c");
  EXPECT_EQ(range_request(*parse({"get", "a", "--prefix"}))->range_end(), "b");
  EXPECT_EQ(range_request(*parse({"get", "a", "--from-key"}))->range_end(), zero);
  EXPECT_EQ(range_request(*parse({"get", "", "--prefix"}))->key(), zero);
  EXPECT_EQ(range_request(*parse({"get", "", "--prefix"}))->range_end(), zero);
  EXPECT_FALSE(parse({"get", "a", "--prefix", "--from-key"}));
  EXPECT_FALSE(parse({"get", "a", "b", "--prefix"}));
}

TEST_F(ArgumentsTest, RangesCarrySortingAndConsistency) {
  using etcdserverpb::RangeRequest;
  const auto request = range_request(
      *parse({"get", "a", "--order", "descend", "--sort-by=MODIFY", "--consistency=s"}));
  ASSERT_TRUE(request);
  EXPECT_EQ(request->sort_order(), RangeRequest::DESCEND);
  EXPECT_EQ(request->sort_target(), RangeRequest::MOD);
  EXPECT_TRUE(request->serializable());
  EXPECT_FALSE(range_request(*parse({"get", "a", "--order=foo"})));
  EXPECT_FALSE(range_request(*parse({"get", "a", "--sort-by=foo"})));
  EXPECT_FALSE(range_request(*parse({"get", "a", "--consistency=x"})));
}

TEST_F(ArgumentsTest, PutsTakeTheirValueFromTheInputIfNoneIsGiven) {
  const auto from_input = [] { return std::string("typed\n"); };
  EXPECT_EQ(put_request(*parse({"put", "a", "v"}), from_input)->value(), "v");
  EXPECT_EQ(put_request(*parse({"put", "a"}), from_input)->value(), "typed\n");
  EXPECT_EQ(put_request(*parse({"put", "a", "--ignore-value"}), from_input)->value(), "");
  EXPECT_EQ(put_request(*parse({"put", "a", "v", "--lease=ff"}), from_input)->lease(), 255);
  EXPECT_FALSE(put_request(*parse({"put", "a", "v", "--lease=zz"}), from_input));
  EXPECT_FALSE(parse({"put", "a", "v", "--ignore-value"}));
}

TEST(ParseDuration, ReadsGoFormsAndBareSeconds) {
  EXPECT_EQ(parse_duration("500ms"), 500ms);
  EXPECT_EQ(parse_duration("1m30s"), 90s);
  EXPECT_EQ(parse_duration("1.5s"), 1500ms);
  EXPECT_EQ(parse_duration("2h"), 2h);
  EXPECT_EQ(parse_duration("30"), 30s);
  EXPECT_EQ(parse_duration("0"), 0ms);
  for (const char* wrong : {"", "s", "5x", "-1s", "1s5", "nan", "1e99h"}) {
    EXPECT_FALSE(parse_duration(wrong)) << wrong;
  }
}

TEST(ExitStatus, OwnStatusesAreToldApartFromACommands) {
  EXPECT_TRUE(is_ambiguous(120));
  EXPECT_TRUE(is_ambiguous(123));
  EXPECT_FALSE(is_ambiguous(1));
  EXPECT_FALSE(is_ambiguous(124));
  EXPECT_EQ(status_of(Errc::unavailable), ExitStatus::unreachable);
  EXPECT_EQ(status_of(Errc::invalid_argument), ExitStatus::usage);
  EXPECT_EQ(status_of(Errc::session_lost), ExitStatus::lost);
}

}  // namespace
}  // namespace conclave::cli
