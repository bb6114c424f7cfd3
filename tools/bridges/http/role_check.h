#pragma once

#include "conclave/failover/candidate/role.h"
#include "conclave/http/server.h"

namespace conclave::http {

// Responds to a load balancer's health check (`elect --http`), with the paths of Patroni's API.
Response role_response(const Request& request, const election::Serving& serving);
// Serves those responses until the result is destroyed. Errors: io.
Result<std::shared_ptr<void>> serve_role_checks(const Url& url, const election::AskServing& ask);

}  // namespace conclave::http
