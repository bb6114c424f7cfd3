#pragma once

#include <map>
#include <string>

namespace conclave::reference {

// The man pages, made from the tables behind --help, by their path below share/man: one for each
// program, and one for each first word of a command ("man1/conclave-lease.1").
std::map<std::string, std::string> man_pages();

}  // namespace conclave::reference
