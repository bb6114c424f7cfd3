#pragma once

#include <string>
#include <string_view>

namespace conclave::client {

// Words the failure of a call or a connection for people, with the endpoint. `text` is the
// transport's. Of gRPC's long text for a connection that could not be made, only the cause is kept.
std::string failure_text(std::string_view endpoint, std::string_view text);

// Whether a message contains the words that failure_text() has for an endpoint without a server.
bool tells_of_no_server(std::string_view message);

}  // namespace conclave::client
