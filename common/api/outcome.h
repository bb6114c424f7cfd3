#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "conclave/api/errors.h"

namespace conclave::api {

// The end of a call, as the client sees it: a Reply whose refusal may also have a code and a text
// that are not in the table of errors.h, such as those of the server behind a proxy. The error() of
// such a refusal is `unhealthy`.
class Outcome : public Reply<void> {
 public:
  Outcome() = default;                                // success
  Outcome(Reply<void> reply) : Reply<void>(reply) {}  // NOLINT: implicit on purpose
  Outcome(Refusal refusal) : Reply<void>(refusal) {}  // NOLINT: implicit on purpose
  Outcome(StatusCode code, std::string text)
      : Reply<void>(Refusal::unhealthy),
        words_(std::make_shared<const Words>(Words{code, std::move(text)})) {}

  bool is_in_other_words() const { return words_ != nullptr; }
  StatusCode code() const { return status().code; }
  std::string_view text() const { return status().text; }

 private:
  struct Words {
    StatusCode code;
    std::string text;
  };

  RefusalText status() const {
    if (has_value()) return {StatusCode::ok, ""};
    return words_ ? RefusalText{words_->code, words_->text} : text_of(error());
  }

  std::shared_ptr<const Words> words_;
};

}  // namespace conclave::api
