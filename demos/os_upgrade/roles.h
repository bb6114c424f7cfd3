#pragma once

#include <string>

namespace os_upgrade {

// Each function is the main function of one process, and returns its exit status. `endpoint` is the
// store's.

// The upgrade service of one host: one attempt. Whatever has ended it, start it again until it
// reports "upgraded"; it goes on where it was.
int run_host(const std::string& rack, const std::string& name, const std::string& endpoint);

// One action of the operator: "status"; "close" or "open", of the window; or a release to start.
int run_operator(const std::string& action, const std::string& endpoint);

// A host that upgrades without a permit.
int run_rogue(const std::string& rack, const std::string& name, const std::string& endpoint);

// Reads the store's history, and says whether it shows a broken limit. 0: it shows none.
int run_witness(const std::string& endpoint);

// Plays the whole rollout. With `rogue`, one of the hosts ignores the limits.
int run_director(const std::string& server, bool rogue);

}  // namespace os_upgrade
