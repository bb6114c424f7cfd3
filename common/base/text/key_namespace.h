#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

// How a client's namespace shows outside the store: in the names of local files, and in advice.
namespace conclave {

// "namespace-staging-7434…": a part of a file's name that no other namespace has. Files are found
// by it, so it must never change.
std::string namespace_tag(std::string_view key_namespace);

// Whether it ends in a letter or a digit, and so contains its neighbours: "/app" has "/app2/".
bool is_bare_namespace(std::string_view key_namespace);

// For a program that works in one namespace. Call it before any thread starts.
void set_namespace_of_advice(std::string key_namespace);

struct AdvisedFlag {
  std::string name;  // with its dashes
  std::optional<std::string> value{};
};

// A command that the reader can paste into a shell, which may have another namespace. Code that a
// library's user can reach gives its client's `key_namespace`, since that program may have several.
std::string advised_command(std::string_view verb, const std::vector<std::string>& operands = {},
                            const std::vector<AdvisedFlag>& flags = {},
                            std::string_view key_namespace = {});

// "the user needs: …", with the command that grants `right` for the keys below `prefix`.
std::string needed_permission(const char* right, std::string_view prefix);
// The key as a right names it: with the program's namespace before it.
std::string full_key(std::string_view key);

}  // namespace conclave
