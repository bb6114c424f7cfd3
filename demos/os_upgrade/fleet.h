#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

namespace os_upgrade {

// A host as the director sees it.
struct Host {
  enum class State { waits, upgrades, failed, upgraded };

  std::string name{};
  std::string rack{};
  std::string ip{};  // on the loopback network; --drain-host tells the hosts apart by it
  State state = State::waits;
  bool server_runs = false;
  bool in_gateway = true;

  bool is_in_service() const { return server_runs && in_gateway; }
};

// All hosts, how far they are, and how many of them serve. Pure: no clock, no process. Not
// thread-safe.
class Fleet {
 public:
  Fleet();

  // Takes a report of the host's web server or upgrade script.
  void hear(const std::string& name, const std::string& report);
  void goes_down(const std::string& name);
  void is_done(const std::string& name);
  // The hosts that the gateway's configuration has now.
  void gateway_sends_to(const std::set<std::string>& names);

  const std::map<std::string, Host>& hosts() const { return hosts_; }
  int count(Host::State state) const;
  int in_service() const;
  // The lowest value of in_service() since the last call of start_counting().
  int fewest_in_service() const { return fewest_in_service_; }
  void start_counting() { fewest_in_service_ = in_service(); }

  // A line for each rack, and one that explains the marks.
  std::vector<std::string> picture() const;

 private:
  std::map<std::string, Host> hosts_;  // by name
  int fewest_in_service_ = 0;
};

}  // namespace os_upgrade
