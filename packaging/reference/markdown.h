#pragma once

#include <string>

namespace conclave::reference {

// The pages of the manual that are made from the tables behind --help.

std::string commands_page();
std::string server_flags_page();

}  // namespace conclave::reference
