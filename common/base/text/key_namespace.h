#pragma once

#include <string>
#include <string_view>

// How a client's namespace shows outside the store: in the names of local files, and in advice.
namespace conclave {

// "namespace-staging-7434…": a part of a file's name that no other namespace has. Files are found
// by it, so it must never change.
std::string namespace_tag(std::string_view key_namespace);

// For a program that works in one namespace. Call it before any thread starts.
void set_namespace_of_advice(std::string key_namespace);

// Recipes know no namespace, so their messages name commands and rights as if there were none.
// Returns the message for a reader whose shell may have another namespace: a command that it
// advises gets --namespace, and the key of a missing right gets its full name. Applying it twice
// changes nothing more.
std::string with_namespace(std::string message);

}  // namespace conclave
