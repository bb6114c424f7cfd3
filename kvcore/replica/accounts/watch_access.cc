#include "conclave/replica/accounts/watch_access.h"

#include <memory>
#include <string>
#include <utility>

namespace conclave::replica {

void WatchAccess::create(watch::StreamId stream, etcdserverpb::WatchCreateRequest request,
                         const api::Credentials* credentials, Instant now) {
  if (!core_.state.accounts().enabled() || request.start_revision() < 0) {  // the latter is refused
    return watches_.create(stream, std::move(request));
  }
  if (!callers_.is_ahead(credentials)) return create_if_allowed(stream, request, credentials, now);
  // The stream, and the credentials with it, may be gone when `go_on` is called.
  const auto kept = std::make_shared<const api::Credentials>(*credentials);
  const auto go_on = [this, stream, request = std::move(request), kept](Instant later) {
    create_if_allowed(stream, request, kept.get(), later);
  };
  callers_.wait(*kept, {std::nullopt, nullptr, go_on}, now);
}

void WatchAccess::cancel(watch::StreamId stream, std::int64_t watch_id,
                         const api::Credentials* credentials, Instant now) {
  const auto go_on = [this, stream, watch_id](Instant) { watches_.cancel(stream, watch_id); };
  if (!core_.state.accounts().enabled() || !callers_.is_ahead(credentials)) return go_on(now);
  callers_.wait(*credentials, {std::nullopt, nullptr, go_on}, now);
}

void WatchAccess::create_if_allowed(watch::StreamId stream,
                                    const etcdserverpb::WatchCreateRequest& request,
                                    const api::Credentials* credentials, Instant now) {
  const api::Reply<auth::Caller> caller = callers_.identify(credentials, now);
  const api::Reply<void> allowed = caller.and_then([&](const auth::Caller& user) {
    return core_.state.accounts().check(user, auth::needs_of(request), core_.state.lessor());
  });
  if (!allowed) return watches_.refuse(stream, api::status_text(allowed.error()));
  watches_.create(stream, request, {caller->user, caller->revision});
}

void WatchAccess::check_watchers() {
  const auth::Accounts& accounts = core_.state.accounts();
  if (!accounts.enabled()) return;
  watches_.cancel_if([&](const watch::Reader& reader, const mvcc::WatchSpec& spec) {
    const auth::Needs needs{{auth::Need::Kind::read, spec.key, spec.range_end}};
    const auto allowed =
        accounts.check({reader.user, reader.revision}, needs, core_.state.lessor());
    return allowed ? std::string() : api::status_text(allowed.error());
  });
}

}  // namespace conclave::replica
