// Settings, templates and the pipe's lines give back what was put in, and survive any damage.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "conclave/base/text/base64.h"
#include "conclave/base/text/display.h"
#include "conclave/client/settings/assignments.h"
#include "conclave/pipe/request.h"
#include "conclave/render/rules.h"
#include "conclave/render/template.h"

#include "tests/unit/properties/generator.h"

namespace conclave::properties {
namespace {

using NamedTexts = std::map<std::string, std::string>;

std::optional<std::string> no_variable(const std::string&) {
  return std::nullopt;
}

std::string settings_text(Generator& make, NamedTexts& values) {
  std::string text;
  for (std::size_t left = 1 + make.below(4); left > 0; --left) {
    const std::string name = "V" + std::to_string(left);
    const std::string value = "v" + make.text_of({"a", " ", "#", "$B", "\\", "\"", "'", "é"}, 5);
    text += make.one_of({"", "export ", "  ", "# a comment\n", "\n"});
    text += name + "=" + shell_word(value) + make.one_of({"\n", "  # why\n"});
    text.append("COPY_").append(name).append("=\"${").append(name).append("}\"\n");
    values[name] = values["COPY_" + name] = value;
  }
  return text;
}

TEST(SettingsText, IsReadAsAShellWouldReadIt) {
  for_each_seed([](Generator& make) {
    NamedTexts written;
    const std::string text = settings_text(make, written);
    const auto lines = client::assignments_in(text, no_variable);
    ASSERT_TRUE(lines);
    NamedTexts read;
    for (const client::Assignment& one : *lines) {
      EXPECT_FALSE(one.has_bad_syntax || one.has_unset_variable) << text;
      read[one.name] = one.value;
    }
    EXPECT_EQ(read, written) << text;
  });
}

TEST(SettingsText, WithDamageNamesOnlyLinesThatExist) {
  for_each_seed([](Generator& make) {
    NamedTexts written;
    const std::string text = make.damaged(settings_text(make, written),
                                          {"\n", "\\\n", "'", "\"", "$", "${", ":-", "}", "$(", "`",
                                           "~/", ";", "=", "\nCONCLAVE_PASSWORD="});
    const auto lines = client::assignments_in(text, no_variable);
    ASSERT_TRUE(lines);
    int previous = 1;
    for (const client::Assignment& one : *lines) {
      EXPECT_GE(one.line_number, previous) << text;
      EXPECT_LE(one.line_number, std::ranges::count(text, '\n') + 1) << text;
      previous = one.line_number;
    }
  });
}

// Returns a template for `keys`, which has a and b, and appends what it stands for to `expected`.
std::string template_text(Generator& make, const NamedTexts& keys, int depth,
                          std::string& expected) {
  std::string text;
  for (std::size_t left = make.below(4); left > 0; --left) {
    const std::string word = make.one_of({"x", "y\nz", "k = ", "} <"});
    text += word;
    expected += word;
    const std::string key = make.one_of({"a", "b", "absent"});
    if (depth == 0 || make.coin()) {
      text += "{{value." + key + "}}";
      if (keys.contains(key)) expected += keys.at(key);
      continue;
    }
    const bool is_inverted = make.coin();
    std::string inner;
    text += (is_inverted ? "{{^value." : "{{#value.") + key + "}}";
    text += template_text(make, keys, depth - 1, inner);
    text += "{{/value." + key + "}}";
    if (keys.contains(key) != is_inverted) expected += inner;
  }
  return text;
}

TEST(TemplateText, TakesValuesAsText) {
  for_each_seed([](Generator& make) {
    const NamedTexts keys{{"a", "v" + make.bytes(8)}, {"b", "{{value.a}}<&>"}};
    std::string expected;
    const std::string text = template_text(make, keys, 3, expected);
    const auto parsed = render::Template::parse(text, render::Template::Data::keys);
    ASSERT_TRUE(parsed) << parsed.error().message;
    EXPECT_EQ(parsed->fill({.keys = &keys}).value().text, expected) << text;
  });
}

TEST(TemplateText, WithDamageIsFilledInOrGetsAShortError) {
  for_each_seed([](Generator& make) {
    const NamedTexts keys{{"a", "1"}, {"b", " "}};
    std::string old;
    const std::string text = make.damaged(
        template_text(make, keys, 2, old),
        {"{{", "}}", "{{{", "{{=", "=}}", "{{=< >=}}", "{{!", "{{.}}", "{{json value.c}}", "\n",
         "\r", "{{#keys}}", "{{/keys}}", "\n {{#keys}}{{/keys}} {{value.d}}\n"});
    const auto parsed = render::Template::parse(text, render::Template::Data::keys);
    const Result<render::Filled> filled = parsed ? parsed->fill({.keys = &keys}) : parsed.error();
    if (!filled) {
      EXPECT_LT(filled.error().message.size(), 2000U);
      return;
    }
    for (const auto& [name, missing] : filled->missing_keys) {
      EXPECT_LE(missing.line_begin, missing.at);
      EXPECT_LE(missing.at, missing.line_end);
      EXPECT_LE(missing.line_end, filled->text.size());
    }
    // A file that gains a line has lost no value.
    EXPECT_TRUE(render::check_values(*filled, filled->text + "\nmore\n", {})) << text;
  });
}

TEST(TemplateText, FindsTheOldLineAfterALoneCr) {
  const NamedTexts keys;
  const auto parsed = render::Template::parse("x\r{{value.a}} y", render::Template::Data::keys);
  const render::Filled filled = parsed.value().fill({.keys = &keys}).value();
  EXPECT_TRUE(render::check_values(filled, "z\r y", {}));
  EXPECT_FALSE(render::check_values(filled, "z\r1 y", {}));
}

TEST(PipeLine, GivesItsFields) {
  for_each_seed([](Generator& make) {
    const auto id = static_cast<std::int64_t>(make.below(INT64_MAX));
    const std::string name = make.text_of({"a", "\n", "\"", "\\", "é", "😀", {"\0", 1}}, 6);
    const std::string value = make.bytes(20);
    const pipe_bridge::Json line{{"id", id}, {"name", name}, {"value", base64(value)}};
    auto request = pipe_bridge::Request::parse(line.dump(-1, ' ', make.coin()));
    ASSERT_TRUE(request);
    EXPECT_EQ(request->id(), id);
    EXPECT_EQ(request->text("name"), name);
    EXPECT_FALSE(request->check()) << "a field that was not read must not be passed over";
    EXPECT_EQ(request->needed_bytes("value"), value);
    EXPECT_TRUE(request->check());
  });
}

TEST(PipeLine, WithDamageGivesNoNegativeNumberAndNoLongError) {
  for_each_seed([](Generator& make) {
    auto request = pipe_bridge::Request::parse(make.damaged(
        R"({"id":1,"ms":20,"on":true,"tags":["a"],"map":{"k":"v"},"ops":[{"value":"YQ=="}]})",
        {"-", "1e999", "9223372036854775807", "0.5", "null", "[", "]", "{", "}", "\"", "\\ud800"}));
    if (!request) return;
    EXPECT_GE(request->id(), 0);
    EXPECT_GE(request->duration("ms").value_or(Duration()).count(), 0);
    request->flag("on");
    request->texts("tags");
    request->named_texts("map");
    for (pipe_bridge::Request& each : request->objects("ops")) each.needed_bytes("value");
    const Result<void> checked = request->check();
    EXPECT_TRUE(checked || checked.error().message.size() < 200);
  });
}

}  // namespace
}  // namespace conclave::properties
