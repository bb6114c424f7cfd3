#include "conclave/front/http/exchange.h"

#include <algorithm>
#include <utility>

#include "conclave/base/check.h"

namespace conclave::front {

void Exchange::send(std::string own, std::shared_ptr<const std::string> shared) {
  if (!is_open()) return;
  const std::size_t before = body_.held_bytes();
  body_.add(std::move(own), std::move(shared));
  carrier_->on_more(*this, body_.held_bytes() - before);
}

void Exchange::finish(std::initializer_list<HeaderField> trailers) {
  if (!is_open()) return;
  CONCLAVE_CHECK(trailers.size() <= trailers_.size(), "an answer with too many trailers");
  std::transform(trailers.begin(), trailers.end(), trailers_.begin(), [](const HeaderField& field) {
    return Trailer{field.name, std::string(field.value)};
  });
  is_finished_ = true;
  carrier_->on_more(*this, 0);
}

void Exchange::respond_and_finish(std::span<const HeaderField> fields) {
  if (!is_open()) return;
  is_finished_ = true;
  carrier_->on_answer(*this, fields, false);
}

}  // namespace conclave::front
