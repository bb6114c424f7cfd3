#pragma once

#include "conclave/raft/message.h"

namespace conclave::raft {

// The message as a node sends or reads it that knows no offers, such as one of release 0.11.
inline Message without_offers(Message message) {
  message.offer = 0;
  message.wants_offers = false;
  return message;
}

}  // namespace conclave::raft
