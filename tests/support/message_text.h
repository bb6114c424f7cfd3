#pragma once

#include <string>

#include <google/protobuf/text_format.h>

namespace conclave::test {

// The message's fields on one line. A current protobuf adds a random mark to ShortDebugString().
inline std::string message_text(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  std::string text;
  if (printer.PrintToString(message, &text) && !text.empty()) text.pop_back();
  return text;
}

}  // namespace conclave::test
