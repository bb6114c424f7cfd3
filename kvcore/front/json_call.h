#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include <google/protobuf/descriptor.h>

#include "conclave/base/work_thread.h"
#include "conclave/front/grpc_call.h"
#include "conclave/front/grpc_frame.h"
#include "conclave/front/json_values.h"
#include "conclave/front/mailbox.h"
#include "conclave/front/web_answer.h"

namespace conclave::front {

// Serves a gRPC call to a client that speaks JSON. It translates requests and responses, and is the
// carrier of the call.
//
// A stream of requests is a sequence of JSON objects; a stream of responses has a line {"result":…}
// for each. An error has the fields of all of etcd's versions, so that clients of any version find
// theirs.
//
// Threads: a worker thread translates, since that takes a while for long texts. Everything else
// runs on the loop's thread.
class JsonCall final : public WebAnswer,
                       private Exchange::Carrier,
                       public std::enable_shared_from_this<JsonCall> {
 public:
  // What all JSON calls of a front share.
  struct Translation {
    std::shared_ptr<Mailbox> mailbox;
    WorkThread& thread;
    std::size_t text_bytes_max;  // of a request
  };

  JsonCall(const Fields& head, std::string readers, std::shared_ptr<Exchange> call,
           const google::protobuf::MethodDescriptor& method, Translation translation)
      : WebAnswer(head, std::move(readers)),
        call_(std::move(call)),
        method_(method),
        translation_(std::move(translation)) {}

 private:
  void on_begin() override;
  void on_body(std::string_view text) override;
  void on_end() override;
  void on_drained() override;
  void on_close() override { close_call(); }

  // Called by the gRPC call.
  void on_consumed(Exchange& call, std::size_t bytes) override;
  void on_answer(Exchange& call, std::span<const HeaderField> fields, bool has_body) override;
  void on_more(Exchange& call, std::size_t bytes) override;

  // Runs `work` on the worker thread, then `then` with its result on the loop's thread. Keeps the
  // order of the calls.
  template <class Work, class Then>
  void translate(Work work, Then then);
  void translate_request(std::string json);
  void take_responses(std::string_view frames);
  void take_response(const std::string& json);
  void consume_if_idle();
  void end_call(GrpcStatus status);
  void finish_answer(const GrpcStatus& status);
  void close_call();

  std::shared_ptr<Exchange> call_;  // null once it is over
  const google::protobuf::MethodDescriptor& method_;
  const Translation translation_;

  JsonValues requests_;
  std::size_t unconsumed_text_bytes_ = 0;
  std::size_t requests_bytes_ = 0;  // bytes being translated or not yet consumed by the call

  Deframer responses_{SIZE_MAX};
  int translated_responses_ = 0;  // being translated now
  std::string response_;          // if the call has only one
  bool has_begun_ = false;        // the response to the client has started
  bool is_ended_ = false;         // the status is known
};

}  // namespace conclave::front
