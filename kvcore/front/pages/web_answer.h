#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "conclave/api/errors.h"
#include "conclave/front/http/exchange.h"
#include "conclave/front/http/fields.h"
#include "conclave/front/memory/admission.h"

namespace conclave::front {

inline constexpr std::string_view kPlainText = "text/plain; charset=utf-8";
inline constexpr std::string_view kJson = "application/json";

// The HTTP status that corresponds to a gRPC code.
std::string_view http_status(api::StatusCode code);

// The answer to a request that is no gRPC call.
class WebAnswer : public Exchange {
 public:
  ~WebAnswer() override {
    if (page_of_ != nullptr) --page_of_->pages;
  }
  // Counts this object in Client::pages for as long as it exists.
  void count_as_page_of(std::shared_ptr<Client> client) {
    page_of_ = std::move(client);
    ++page_of_->pages;
  }

  void on_begin() override {}
  void on_body(std::string_view bytes) override { consume(bytes.size()); }
  void on_end() override {}
  void on_close() override {}

 protected:
  // `readers`: the origin whose pages may read the answer in a browser; "*" for all, "" for none.
  WebAnswer(const Fields& head, std::string readers)
      : is_for_head_(head.find(":method") == "HEAD"), readers_(std::move(readers)) {}

  // Begins an answer whose body follows. answer() sends a whole one.
  void begin_answer(std::string_view status, std::string_view content_type) {
    respond_with(status, content_type, {}, true);
  }
  // `allow`: the methods that the path takes, with status 405.
  void answer(std::string_view status, std::string_view content_type, std::string text,
              std::string_view allow = {});

 private:
  void respond_with(std::string_view status, std::string_view content_type, std::string_view allow,
                    bool has_body);

  const bool is_for_head_;  // the answer has no body then
  const std::string readers_;
  std::shared_ptr<Client> page_of_;
};

// An answer with a constant text.
class FixedAnswer final : public WebAnswer {
 public:
  struct Text {
    std::string_view status;
    std::string_view content_type;
    std::string_view text;
    std::string_view allow{};
  };

  FixedAnswer(const Fields& head, std::string readers, const Text& text)
      : WebAnswer(head, std::move(readers)), text_(text) {}

 private:
  void on_end() override {
    answer(text_.status, text_.content_type, std::string(text_.text), text_.allow);
  }

  const Text text_;
};

}  // namespace conclave::front
