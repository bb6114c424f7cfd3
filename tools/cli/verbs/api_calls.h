#pragma once

#include <functional>
#include <string>

#include "conclave/cli/format/account_text.h"
#include "conclave/cli/format/cluster_text.h"
#include "conclave/cli/verbs/context.h"
#include "conclave/client/api_call.h"

namespace conclave::cli {

// These helpers serve the verbs that print the store's replies as etcdctl does.

// Checks --write-out, connects, and calls `work`. Returns the exit status.
inline int with_client(const Arguments& arguments,
                       const std::function<int(Client&, const PrintOptions&)>& work) {
  const auto options = print_options(arguments);
  if (!options) return fail(options.error());
  auto client = connect(arguments);
  return client ? work(*client, *options) : fail(client.error());
}

// Like with_client(), but prints the text that `ask` returns.
inline int print_response(
    const Arguments& arguments,
    const std::function<Result<std::string>(Client&, const PrintOptions&)>& ask) {
  return with_client(arguments, [&](Client& client, const PrintOptions& options) {
    return print(ask(client, options));
  });
}

// Makes one API call. If the store rejects an argument, the error is `refused`, not a usage error.
template <class Call>
Result<typename Call::Response> call(Client& client, const typename Call::Request& request = {}) {
  auto reply = client::call<Call>(client, request);
  if (!reply) return of_store(reply.error());
  return reply;
}

// Implements a verb that makes one call and prints the reply. `more` is passed on to formatted().
template <class Call, class... More>
int call_and_print(const Arguments& arguments, const Result<typename Call::Request>& request,
                   const More&... more) {
  if (!request) return fail(request.error());
  return print_response(arguments, [&](Client& client, const PrintOptions& options) {
    const auto reply = call<Call>(client, *request);
    return reply ? formatted(options, *reply, more...) : reply.error();
  });
}

}  // namespace conclave::cli
