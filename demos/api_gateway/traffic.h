#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace api_gateway {

// The outcome of one request. Times are of BootClock, which all processes of a machine share.
struct Request {
  std::chrono::milliseconds sent{};
  std::chrono::milliseconds answered{};
  int status = 0;  // of HTTP; 0: there was no answer
  // The backends that the gateway has passed it to, the last of which gave the answer.
  std::vector<std::string> tried{};

  friend bool operator==(const Request&, const Request&) = default;
};

std::chrono::milliseconds time_ms();

// Convert a request to a line of text and back. nullopt: the line does not describe a request.
std::string encode(const Request& request);
std::optional<Request> decode(const std::string& line);

// Counts the requests, and classifies the failed ones by cause. Pure. Not thread-safe.
class Traffic {
 public:
  void see(const Request& request);
  // The backend at this address was killed between these times.
  void killed(const std::string& address, std::chrono::milliseconds after,
              std::chrono::milliseconds before);

  int answered() const { return answered_; }
  // Failed because their backend was killed while it worked on them. No gateway can prevent that:
  // it must not send a POST twice.
  int interrupted() const { return interrupted_; }
  // Failed for any other reason, each with what is known of it.
  const std::vector<std::string>& lost() const { return lost_; }

 private:
  struct Death {
    std::chrono::milliseconds after{};
    std::chrono::milliseconds before{};
  };

  std::map<std::string, Death> deaths_;  // by address
  int answered_ = 0;
  int interrupted_ = 0;
  std::vector<std::string> lost_;
};

}  // namespace api_gateway
