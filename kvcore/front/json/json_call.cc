#include "conclave/front/json/json_call.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "conclave/api/errors.h"
#include "conclave/base/text/format.h"
#include "conclave/front/json/json_message.h"
#include "conclave/front/json/json_request.h"

namespace conclave::front {
namespace {

// The most bytes that one job translates, and the most JSON that is buffered for the client.
constexpr std::size_t kJsonPartBytes = 64 << 10;
// Base64 makes a message a third longer, and a JSON escape may take six bytes per character.
constexpr std::size_t kTextPerByte = 2;

// Advice for a person whose request lacks a login; empty for any other error.
std::string login_hint(const api::Outcome& status) {
  if (status.text() != api::text_of(api::Refusal::user_name_empty).text &&
      status.text() != api::text_of(api::Refusal::no_password_user).text) {
    return {};
  }
  return "A client certificate does not log in a JSON request. If authentication is on, post name "
         "and password to /v3/auth/authenticate, and send the token in the header Authorization. "
         "Users that conclave setup has made have no password. To add a user that has one: "
         "conclave user add NAME && conclave user grant-role NAME ROLE";
}

// etcd 3.4 sends `error` and `code`; 3.6 and later send `code` and `message`. Clients compare the
// error text as a whole, so a hint goes into a separate field.
std::string json_of_status(const api::Outcome& status) {
  const std::string text = quoted_json(status.text());
  const std::string hint = login_hint(status);
  return R"({"error":)" + text + R"(,"code":)" + std::to_string(static_cast<int>(status.code())) +
         R"(,"message":)" + text + (hint.empty() ? "" : R"(,"hint":)" + quoted_json(hint)) + "}";
}

api::Outcome too_long_text(std::size_t bytes_max) {
  return {api::StatusCode::resource_exhausted,
          formatted("the request is too long: more than {} bytes of JSON (--max-request-bytes)",
                    bytes_max)};
}

}  // namespace

JsonCall::JsonCall(const Fields& head, std::string readers, std::shared_ptr<Calls> calls,
                   std::shared_ptr<GrpcCall> call, const google::protobuf::MethodDescriptor& method,
                   Workers workers)
    : WebAnswer(head, std::move(readers)),
      calls_(std::move(calls)),
      client_(calls_->client),
      call_(std::move(call)),
      method_(method),
      workers_(workers),
      text_bytes_max_(kTextPerByte * calls_->limits.message_bytes_max),
      announced_bytes_(text_bytes_max_),
      short_text_(client_->share, MemoryKind::retained),
      long_text_(client_->share, MemoryKind::arriving),
      responses_(*method.output_type(), method.server_streaming(), kJsonPartBytes),
      untranslated_(client_->share, MemoryKind::unsent) {
  const std::string_view length = head.find("content-length");
  std::from_chars(length.data(), length.data() + length.size(), announced_bytes_);
  announced_bytes_ = std::clamp(announced_bytes_, std::size_t{1}, text_bytes_max_);
}

void JsonCall::on_begin() {
  call_->carrier_ = this;
  call_->on_begin();
}

void JsonCall::on_body(std::string_view text) {
  if (status_ || call_ == nullptr) return consume(text.size());
  unconsumed_text_bytes_ += text.size();
  text_.append(text);
  if (method_.client_streaming()) {
    go_on_soon();
  } else if (text_.size() > text_bytes_max_) {
    end_call(too_long_text(text_bytes_max_));
  } else if (text_.size() > announced_bytes_) {
    end_call({api::StatusCode::invalid_argument, "the request is longer than its content-length"});
  }
  consume_text();
}

void JsonCall::on_end() {
  has_all_text_ = true;
  go_on_soon();
}

void JsonCall::on_input_ended() {
  if (call_ != nullptr) static_cast<Exchange&>(*call_).on_input_ended();
}

void JsonCall::recount() {
  Exchange::recount();
  if (call_ == nullptr) return;
  call_->body_.recount();
  count_untranslated();
}

// Untranslated bytes count as `unsent` only while the client has JSON left to read.
void JsonCall::count_untranslated() {
  untranslated_.set(call_->body_.held_bytes() + response_.size(),
                    body_.size() > 0 ? MemoryKind::unsent : MemoryKind::response);
}

// Lets the client send more. The rest of a long request has to wait for its memory.
void JsonCall::consume_text() {
  if (!status_ && long_text_.bytes() == 0 && !is_waiting()) {
    const bool is_long =
        (method_.client_streaming() ? rest_bytes_ : text_.size()) >= kLongRequestBytes;
    if (is_long && calls_->admission.admit(client_, *this, Resource::input)) {
      long_text_.set(announced_bytes_, MemoryKind::arriving);
    }
  }
  const std::size_t held = text_.size() + rest_bytes_;
  short_text_.set(held - std::min<std::size_t>(held, long_text_.bytes()));
  if (short_text_.bytes() > 0 && client_->share.retains_too_much()) end_call(too_much_retained());
  const bool is_behind =
      method_.client_streaming() && (is_translating_ || !text_.empty() || frame_bytes_ > 0);
  if (status_ || (!is_waiting() && !is_behind)) consume(std::exchange(unconsumed_text_bytes_, 0));
}

void JsonCall::on_admitted(Resource) {
  long_text_.set(announced_bytes_, MemoryKind::arriving);
  consume_text();
  go_on_soon();
}

void JsonCall::go_on_soon() {
  if (is_translating_ || std::exchange(is_due_, true)) return;
  calls_->mailbox->post([self = shared_from_this()] {
    self->is_due_ = false;
    self->go_on();
  });
}

void JsonCall::go_on() {
  if (is_translating_ || call_ == nullptr) return;
  if (call_->body_.size() > 0) {
    if (body_.size() < kJsonPartBytes) return translate_responses();
  } else if (status_) {
    return finish_answer(*status_);
  } else if (body_.size() == 0 && std::exchange(owes_drained_, false)) {
    static_cast<Exchange&>(*call_).on_drained();
  }
  if (status_ || has_ended_requests_ || is_waiting() || frame_bytes_ > 0) return;
  if (has_all_text_ || (method_.client_streaming() && !text_.empty())) return translate_requests();
  consume_text();
}

template <class Work, class Then>
void JsonCall::translate(std::size_t bytes, Work work, Then then) {
  constexpr std::size_t kQuickBytes = 16 << 10;
  constexpr int kQuickJobs = 4;
  is_translating_ = true;
  const bool is_quick = ++client_->translations <= kQuickJobs && bytes <= kQuickBytes;
  WorkThread& worker = is_quick ? workers_.quick : workers_.slow;
  worker.run_soon([self = shared_from_this(), work = std::move(work), then] {
    std::optional<decltype(work())> made;
    if (!self->is_closed_) made.emplace(work());
    // Either thread may drop the last reference and destroy the call. The call is over by then.
    self->calls_->mailbox->post([self, then, result = std::move(made)] {
      self->is_translating_ = false;
      --self->client_->translations;
      if (self->call_ != nullptr && result) then(*result);
      self->go_on();
    });
  });
}

void JsonCall::translate_requests() {
  std::string text = std::exchange(text_, {});
  const std::size_t bytes = rest_bytes_ += text.size();
  const bool is_last = has_all_text_;
  if (is_last) long_text_.set(long_text_.bytes(), MemoryKind::request);
  translate(
      bytes, [this, text = std::move(text), is_last] { return read_requests(text, is_last); },
      [this, is_last](const Requests& requests) { take_requests(requests, is_last); });
}

// Runs on a worker.
JsonCall::Requests JsonCall::read_requests(std::string_view text, bool is_last) {
  Requests read;
  const auto add = [&](std::string_view json) {
    const Result<std::string> message =
        message_of_json(json, *method_.input_type(), calls_->limits.fields_max);
    if (message) {
      read.frames.append(frame_head(message->size())).append(*message);
    } else {
      read.error = {api::StatusCode::invalid_argument, message.error().message};
    }
    return !read.error && method_.client_streaming();
  };
  requests_.add(text);
  bool wants_more = true;
  while (wants_more) {
    const std::optional<std::string> json = requests_.next();
    if (!json) break;
    wants_more = add(*json);
  }
  if (wants_more && is_last && !requests_.rest().empty()) {
    add(requests_.rest());
  } else if (wants_more && !method_.client_streaming()) {
    add("{}");  // an empty text stands for a request without fields
  }
  if (wants_more && !is_last) read.rest_bytes = requests_.rest().size();
  if (read.rest_bytes == 0) std::exchange(requests_, {});
  if (read.rest_bytes > text_bytes_max_) read.error = too_long_text(text_bytes_max_);
  return read;
}

void JsonCall::take_requests(const Requests& requests, bool is_last) {
  if (status_) return;
  rest_bytes_ = requests.rest_bytes;
  has_ended_requests_ = is_last;
  if (!requests.frames.empty()) {
    // This request has already waited for its memory here, so the gRPC call need not wait again.
    if (long_text_.bytes() > 0) call_->take_over_reservation(requests.frames.size());
    long_text_.set(0);
    frame_bytes_ += requests.frames.size();
    call_->on_body(requests.frames);
  }
  if (requests.error) return end_call(*requests.error);
  if (is_last) call_->on_end();
  consume_text();
}

void JsonCall::on_consumed(Exchange&, std::size_t bytes) {
  frame_bytes_ -= bytes;
  if (bytes > 0 && !has_ended_requests_) go_on_soon();
}

void JsonCall::on_answer(Exchange&, std::span<const HeaderField> fields, bool has_body) {
  if (has_body) return;
  end_call(status_in(fields));
}

void JsonCall::on_more(Exchange& call, std::size_t) {
  count_untranslated();
  if (call.is_finished_) end_call(status_in(call.trailers_[0].value, call.trailers_[1].value));
  go_on_soon();
}

void JsonCall::translate_responses() {
  const std::size_t bytes = std::min(call_->body_.size(), kJsonPartBytes);
  std::string frames;
  call_->body_.take(bytes, frames);
  owes_drained_ = true;
  translate(
      bytes, [this, frames = std::move(frames)] { return responses_.add(frames); },
      [this](const Result<std::string>& text) {
        if (!text) return finish_answer({api::StatusCode::internal, text.error().message});
        take_responses(*text);
      });
}

// A short response of a unary call is sent whole, with its length.
void JsonCall::take_responses(const std::string& text) {
  response_ += text;
  const bool waits = !has_begun_ && !method_.server_streaming() &&
                     (response_.size() < 4 * kJsonPartBytes || call_->body_.size() == 0);
  if (!waits && !response_.empty()) {
    if (!std::exchange(has_begun_, true)) begin_answer("200", kJson);
    send(std::exchange(response_, {}));
  }
  count_untranslated();
}

void JsonCall::end_call(api::Outcome status) {
  if (status_) return;
  status_ = std::move(status);
  stop_waiting();
  std::string().swap(text_);
  go_on_soon();
}

void JsonCall::finish_answer(const api::Outcome& status) {
  close_call();
  const bool is_fine = status.has_value();
  if (!method_.server_streaming() && !has_begun_) {
    return answer(http_status(status.code()), kJson,
                  is_fine ? std::move(response_) : json_of_status(status));
  }
  const std::string last = is_fine ? "" : R"({"error":)" + json_of_status(status) + "}\n";
  if (!has_begun_) return answer(http_status(status.code()), kJson, last);
  if (!last.empty()) send(last);
  finish({});
}

// A job that is still queued holds the request's text, so that memory stays charged.
void JsonCall::close_call() {
  const std::shared_ptr<GrpcCall> call = std::move(call_);
  if (call == nullptr) return;
  is_closed_ = true;
  stop_waiting();
  if (!is_translating_) {
    std::exchange(requests_, {});
    short_text_.set(0);
    long_text_.set(0);
  }
  untranslated_.set(0);
  call->detach();
}

}  // namespace conclave::front
