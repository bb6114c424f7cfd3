#pragma once

// What the examples in the public headers take for granted: the reader's own variables and
// functions. Conclave's types are only declared here, so that an example lacks what its own
// includes lack.

#include <cstdint>
#include <stop_token>
#include <string>

#include "conclave/base/result.h"

namespace conclave {

class Lock;
struct Event;
struct Fence;
struct Instance;
struct KeyChange;
struct OwnedShard;
struct Put;

}  // namespace conclave

namespace header_examples {

using namespace conclave;

extern std::stop_token stop;
extern std::string machine_id;
extern Put debit;
extern Put credit;

struct Request {
  std::string SerializeAsString() const;  // NOLINT(readability-identifier-naming): as in protobuf
};
extern Request request;

struct Database {
  Result<void> promote(Fence fence);
  Result<void> refuse_writes();
  void replicate_from(const std::string& address);
};
extern Database database;

Result<void> answer_503();
void apply(const Event& event);
void apply(const KeyChange& change);
bool forward(const Request& request, const std::string& address);
void hand_to_a_worker(Lock lock);
bool install(const std::string& version);
std::string load();
void migrate(Fence fence);
Result<void> read_again(std::int64_t revision);
void reboot();
Result<void> report(const std::string& text);
void run_report();
void save(const std::string& token);
void serve();
void serve_for_a_moment(Fence fence);
void upgrade();
void use(Fence fence);
void use(const Instance& instance);
void verify();
void work();
void work_on(const OwnedShard& shard);
void write_configuration(const auto& /*instances*/) {}
bool write_report(const std::stop_token& lost);

#ifdef BOOST_ASIO_AWAITABLE_HPP
boost::asio::awaitable<void> roll_out(Fence fence);
#endif

}  // namespace header_examples
