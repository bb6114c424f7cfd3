#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

// How a client's namespace appears in the names of local files, and in commands that we suggest.
namespace conclave {

// Returns a tag for file names that is unique to the namespace, such as "namespace-staging-7434…".
// Existing files are found by this tag, so its format must never change.
std::string namespace_tag(std::string_view key_namespace);

// True if the namespace ends in a letter or digit, and so overlaps others: "/app" covers "/app2/".
bool is_bare_namespace(std::string_view key_namespace);

// Sets the namespace for advised_command() and full_key(). Call it before any thread starts.
void set_namespace_of_advice(std::string key_namespace);

struct AdvisedFlag {
  std::string name;  // with its dashes
  std::optional<std::string> value{};
};

// Builds a command for the user to paste. It names the namespace, since the user's shell may have
// another. Library code must pass its client's `key_namespace`, because a program may use several.
std::string advised_command(std::string_view verb, const std::vector<std::string>& operands = {},
                            const std::vector<AdvisedFlag>& flags = {},
                            std::string_view key_namespace = {});

// "the user needs: …", with the command that grants `right` for the keys below `prefix`.
std::string needed_permission(const char* right, std::string_view prefix);
// Returns the key with the program's namespace before it, which is how permissions name keys.
std::string full_key(std::string_view key);

}  // namespace conclave
