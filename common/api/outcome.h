#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "conclave/api/errors.h"

namespace conclave::api {

// The end of a call, as the client sees it: success, a refusal of the table in errors.h, or a
// refusal with another server's code and text, which a proxy passes on unchanged.
class Outcome {
 public:
  Outcome() = default;                                            // success
  Outcome(std::nullopt_t) {}                                      // NOLINT: implicit on purpose
  Outcome(Refusal refusal) : refusal_(refusal) {}                 // NOLINT: implicit on purpose
  Outcome(std::optional<Refusal> refusal) : refusal_(refusal) {}  // NOLINT: implicit on purpose

  static Outcome said(StatusCode code, std::string text) {
    Outcome outcome(Refusal::unhealthy);
    outcome.words_ = std::make_shared<const Words>(Words{code, std::move(text)});
    return outcome;
  }

  bool is_refused() const { return refusal_.has_value(); }
  bool is_in_other_words() const { return words_ != nullptr; }
  // Only for a refusal.
  StatusCode code() const { return words_ ? words_->code : text_of(*refusal_).code; }
  std::string text() const { return words_ ? words_->text : std::string(text_of(*refusal_).text); }

  // For callers that need no text for a client. A refusal of another server becomes `unhealthy`.
  operator std::optional<Refusal>() const { return refusal_; }  // NOLINT: implicit on purpose

 private:
  struct Words {
    StatusCode code;
    std::string text;
  };

  std::optional<Refusal> refusal_;
  std::shared_ptr<const Words> words_;
};

}  // namespace conclave::api
