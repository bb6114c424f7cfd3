#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <grpcpp/grpcpp.h>

#include "conclave/base/os/clock_step.h"
#include "conclave/base/text/url.h"
#include "conclave/listener/library.h"
#include "conclave/transport/channels.h"
#include "conclave/transport/links.h"
#include "conclave/transport/peer.grpc.pb.h"

namespace conclave::transport {
namespace {

// The call to one of the members that are asked.
struct Question {
  Question(const std::shared_ptr<grpc::Channel>& channel, grpc::CompletionQueue& queue,
           std::chrono::steady_clock::time_point deadline)
      : stub(PeerService::NewStub(channel)) {
    context.set_deadline(listener::grpc_time(deadline - std::chrono::steady_clock::now()));
    reader = stub->AsyncDescribe(&context, {}, &queue);
    reader->Finish(&description, &status, this);
  }

  Result<std::string> result() const {
    if (!status.ok()) return Error{Errc::unavailable, status.error_message()};
    return description.text();
  }

  std::unique_ptr<PeerService::Stub> stub;
  grpc::ClientContext context;
  Description description;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<Description>> reader;
};

}  // namespace

Result<void> ask_for_descriptions(
    const std::vector<std::string>& urls, const tls::Files& tls, std::chrono::milliseconds timeout,
    const std::function<bool(std::size_t url, Result<std::string> answer)>& is_enough,
    const std::function<bool()>& keeps_waiting) {
  listener::keep_grpc_initialised();
  Options options;
  options.tls = tls;
  const Result<ChannelMaker> channels = ChannelMaker::create(options);
  if (!channels) return channels.error();
  std::vector<Url> parsed;
  for (const std::string& text : urls) {
    Result<Url> url = parse_url(text);
    if (!url) return std::move(url).error();
    parsed.push_back(*std::move(url));
  }

  grpc::CompletionQueue queue;
  std::vector<std::unique_ptr<Question>> questions(parsed.size());
  std::vector<bool> awaits_lookup(parsed.size(), true);
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  constexpr std::chrono::milliseconds kPollPause{20};
  bool is_given_up = false;
  bool is_over = false;
  void* tag = nullptr;
  bool ok = false;
  for (std::size_t open = questions.size(); open > 0;) {
    for (std::size_t i = 0; i < parsed.size(); ++i) {
      if (!awaits_lookup[i]) continue;
      const Result<std::string> target = ChannelMaker::target_of(parsed[i]);
      awaits_lookup[i] = !is_over && !target && target.error().code == Errc::would_block &&
                         std::chrono::steady_clock::now() < deadline;
      if (target && !is_over) {
        questions[i] = std::make_unique<Question>(channels->connect(parsed[i]), queue, deadline);
      } else if (!awaits_lookup[i]) {
        --open;
        is_over = is_over || is_enough(i, Error{Errc::unavailable, target.error().message});
      }
    }
    for (const auto& question : questions) {
      if (is_over && question != nullptr) question->context.TryCancel();
    }
    wake_grpc_timers_after_clock_step();
    const auto event = queue.AsyncNext(&tag, &ok, listener::grpc_time(kPollPause));
    const bool has_ended = event == grpc::CompletionQueue::GOT_EVENT;
    if (has_ended) --open;
    if (is_over) continue;  // the others were cancelled
    if (has_ended) {
      const auto found = std::ranges::find_if(
          questions, [tag](const auto& question) { return question.get() == tag; });
      is_over = is_enough(static_cast<std::size_t>(found - questions.begin()), (*found)->result());
    } else {
      is_over = is_given_up = keeps_waiting && !keeps_waiting();
    }
  }
  queue.Shutdown();
  while (queue.Next(&tag, &ok)) continue;
  if (is_given_up) return Error{Errc::cancelled, "the questions to other members were given up"};
  return {};
}

Result<void> fetch_description(const std::vector<std::string>& urls, const tls::Files& tls,
                               std::chrono::milliseconds timeout,
                               const std::function<bool(std::string answer)>& is_enough,
                               const std::function<bool()>& keeps_waiting) {
  std::string failure = "no member's URL is known";
  bool answered = false;
  const auto take = [&](std::size_t, Result<std::string> answer) {
    if (!answer) {
      failure = "no member answers; the last said: " + answer.error().message;
      return false;
    }
    answered = true;
    return is_enough(*std::move(answer));
  };
  const Result<void> asked = ask_for_descriptions(urls, tls, timeout, take, keeps_waiting);
  if (!asked || answered) return asked;
  return Error{Errc::unavailable, std::move(failure)};
}

}  // namespace conclave::transport
