#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <google/protobuf/descriptor.h>

#include "conclave/base/os/work_thread.h"
#include "conclave/front/grpc/grpc_call.h"
#include "conclave/front/json/json_responses.h"
#include "conclave/front/json/json_values.h"
#include "conclave/front/memory/admission.h"
#include "conclave/front/pages/web_answer.h"

namespace conclave::front {

// Serves a gRPC call to a client that speaks JSON. It translates requests and responses, and is the
// carrier of the call. Responses are translated as the client reads them.
//
// A stream of requests is a sequence of JSON objects; a stream of responses has a line {"result":…}
// for each. An error has the fields of all of etcd's versions, so that clients of any version find
// theirs.
//
// Threads: worker threads translate, one job of a call at a time. Everything else runs on the
// loop's thread.
class JsonCall final : public WebAnswer,
                       private Exchange::Carrier,
                       private Waiter,
                       public std::enable_shared_from_this<JsonCall> {
 public:
  // What all JSON calls of a front share. Long texts, and those of busy connections, have a thread
  // of their own, so that the others do not wait for them.
  struct Workers {
    WorkThread& quick;
    WorkThread& slow;
  };

  JsonCall(const Fields& head, std::string readers, std::shared_ptr<Calls> calls,
           std::shared_ptr<GrpcCall> call, const google::protobuf::MethodDescriptor& method,
           Workers workers);

 private:
  // The result of translating requests.
  struct Requests {
    std::string frames{};
    std::optional<api::Outcome> error{};  // set if the request after `frames` is invalid
    std::size_t rest_bytes = 0;           // text of a request that is not complete yet
  };

  void on_begin() override;
  void on_body(std::string_view text) override;
  void on_end() override;
  void on_input_ended() override;
  void on_drained() override { go_on_soon(); }
  void on_close() override { close_call(); }
  void recount() override;
  void on_admitted(Resource resource) override;

  // Called by the gRPC call.
  void on_consumed(Exchange& call, std::size_t bytes) override;
  void on_answer(Exchange& call, std::span<const HeaderField> fields, bool has_body) override;
  void on_more(Exchange& call, std::size_t bytes) override;

  // go_on() calls into the gRPC call and may end it, so it never runs from inside that call.
  void go_on_soon();
  void go_on();
  // Runs `work` on a worker thread, then `then` with its result on the loop's thread.
  template <class Work, class Then>
  void translate(std::size_t bytes, Work work, Then then);
  void translate_requests();
  Requests read_requests(std::string_view text, bool is_last);
  void take_requests(const Requests& requests, bool is_last);
  void translate_responses();
  void take_responses(const std::string& text);
  void count_untranslated();
  void consume_text();
  void end_call(api::Outcome status);
  void finish_answer(const api::Outcome& status);
  void close_call();

  const std::shared_ptr<Calls> calls_;
  const std::shared_ptr<Client> client_;
  std::shared_ptr<GrpcCall> call_;  // null once it is over
  const google::protobuf::MethodDescriptor& method_;
  const Workers workers_;
  const std::size_t text_bytes_max_;  // of a request
  std::size_t announced_bytes_;       // of a request: that much, unless the client has told
  bool is_due_ = false;               // go_on() is posted
  bool is_translating_ = false;
  std::atomic<bool> is_closed_{false};  // a job that still waits is skipped

  std::string text_;  // of requests; not given to a worker yet
  std::size_t rest_bytes_ = 0;
  std::size_t unconsumed_text_bytes_ = 0;
  std::size_t frame_bytes_ = 0;  // not yet consumed by the call
  bool has_all_text_ = false;
  bool has_ended_requests_ = false;
  Charge short_text_;
  Charge long_text_;

  // Only for the worker that has this call's job.
  JsonValues requests_;
  JsonResponses responses_;

  Charge untranslated_;
  std::string response_;                // buffers a unary response while it is short
  bool has_begun_ = false;              // the response to the client has started
  bool owes_drained_ = false;           // the call has replied since its last on_drained()
  std::optional<api::Outcome> status_;  // ends the response, after the responses so far
};

}  // namespace conclave::front
