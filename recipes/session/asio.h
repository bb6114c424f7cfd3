#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/execution/context.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/query.hpp>
#include <boost/asio/system_executor.hpp>
#if __has_include(<boost/asio/associated_cancellation_slot.hpp>)
#include <boost/asio/associated_cancellation_slot.hpp>
#define CONCLAVE_ASIO_HAS_CANCELLATION_SLOTS 1
#endif

#include "conclave/session/fence.h"
#include "conclave/session/handler.h"
#include "conclave/session/session.h"
#include "conclave/store/types.h"

// Adapts the async_ calls (handler.h) to Boost.Asio's completion tokens, such as use_awaitable.
// Only this header needs Boost, 1.74 or later. Include the header of the lock or election as well.
//
// Caveats. The object that you wait for, such as a Mutex, must live until the wait has begun. In a
// coroutine, the wait begins at the co_await. The destructor of a held lock or an open Session
// blocks until the cluster responds, so co_await async_release() or async_close() first.
//
// The io_context, the Client, the Session and the handles may be destroyed in any order. Destroying
// the io_context cancels its waits, and destroys their handlers without calling them.
//
// Each wait completes on the handler's executor, with the Result that the blocking call would
// return. Until then, the wait counts as outstanding work of that executor. A handler without an
// executor runs on the client's loop thread, under the rules of handler.h. To cancel a wait, use
// the stop token in the options or, from Boost 1.77 on, any signal on the cancellation slot.
//
//   #include <conclave/lock/mutex.h>
//   #include <boost/asio/use_awaitable.hpp>
//
//   boost::asio::awaitable<void> deploy(conclave::Mutex& mutex) {
//     using boost::asio::use_awaitable;
//     auto lock = co_await conclave::async_acquire(mutex, use_awaitable);
//     if (!lock) co_return;
//     co_await roll_out(lock->fence());
//     conclave::GuardedTxn txn = lock->txn().then(conclave::Put{.key = "deployed", .value = "7"});
//     if (!co_await conclave::async_commit(txn, use_awaitable)) co_return;
//     static_cast<void>(co_await conclave::async_release(*lock, use_awaitable));
//   }
namespace conclave {
namespace asio_detail {

class Abandonable {
 public:
  virtual void abandon() = 0;

 protected:
  ~Abandonable() = default;
};

// Tracks the pending waits of one io_context. Asio requires a service to destroy all its handlers
// when the io_context is destroyed.
class Waits final : public boost::asio::execution_context::service {
 public:
  // Asio identifies the service by this member. The id's constructor is empty, so it cannot throw.
  // NOLINTNEXTLINE(bugprone-throwing-static-initialization)
  static inline boost::asio::execution_context::id id;

  explicit Waits(boost::asio::execution_context& owner) : service(owner) {}

  template <class AsioExecutor>
  static Waits& of(const AsioExecutor& executor) {
    namespace asio = boost::asio;
    asio::execution_context* owner = nullptr;
    if constexpr (asio::can_query<AsioExecutor, asio::execution::context_t>::value) {
      owner = &asio::query(executor, asio::execution::context);
    } else {
      owner = &executor.context();
    }
    return asio::use_service<Waits>(*owner);
  }

  void add(std::weak_ptr<Abandonable> wait) {
    const std::lock_guard lock(mutex_);
    if (waits_.size() >= prune_at_) {
      std::erase_if(waits_, [](const auto& weak) { return weak.expired(); });
      prune_at_ = 2 * waits_.size() + 16;
    }
    waits_.push_back(std::move(wait));
  }

 private:
  void shutdown() override {
    std::unique_lock lock(mutex_);
    const auto waits = std::exchange(waits_, {});
    lock.unlock();
    for (const auto& weak : waits) {
      if (const auto wait = weak.lock()) wait->abandon();
    }
  }

  std::mutex mutex_;
  std::vector<std::weak_ptr<Abandonable>> waits_;
  std::size_t prune_at_ = 0;
};

// Stores Asio's completion handler, which may be move-only, until the wait has ended.
template <class Outcome, class AsioHandler>
class Operation final : public Abandonable {
  using AsioExecutor = boost::asio::associated_executor_t<AsioHandler>;

 public:
  // Whether the handler belongs to an io_context. Plain callbacks and futures do not. We must not
  // ask their executor for a context, because that would start Asio's global thread pool.
  static constexpr bool kHasContext =
      !std::is_same_v<AsioExecutor, boost::asio::system_executor> && !requires {
    typename AsioHandler::future_type;
  }
  &&(boost::asio::can_query<AsioExecutor, boost::asio::execution::context_t>::value ||
     requires(AsioExecutor executor) { executor.context(); });

  Operation(AsioHandler handler, const std::stop_token& stop) {
    on_stop_.emplace(stop, [source = stop_]() mutable { source.request_stop(); });
#ifdef CONCLAVE_ASIO_HAS_CANCELLATION_SLOTS
    if (auto slot = boost::asio::get_associated_cancellation_slot(handler); slot.is_connected()) {
      slot.assign([source = stop_](boost::asio::cancellation_type_t type) mutable {
        if (type != boost::asio::cancellation_type::none) source.request_stop();
      });
    }
#endif
    pending_ = std::make_unique<Pending>(std::move(handler));
  }

  std::stop_token stop() const {
    return stop_.get_token();
  }

  void complete(Outcome outcome) {
    on_stop_.reset();
    // Holding the mutex keeps the io_context from being destroyed before the handler is posted.
    const std::lock_guard lock(mutex_);
    if (!pending_) return;
    const auto executor = pending_->work.get_executor();
    auto call = [pending = std::move(pending_), outcome = std::move(outcome)]() mutable {
#ifdef CONCLAVE_ASIO_HAS_CANCELLATION_SLOTS
      // The slot is not thread-safe, so clear it on the handler's executor, not on the loop thread.
      boost::asio::get_associated_cancellation_slot(pending->handler).clear();
#endif
      pending->work.reset();
      std::move(pending->handler)(std::move(outcome));
    };
    if constexpr (kHasContext) {
      boost::asio::post(executor, std::move(call));
    } else {
      boost::asio::dispatch(executor, std::move(call));
    }
  }

  void abandon() override {
    std::unique_lock lock(mutex_);
    const std::unique_ptr<Pending> dropped = std::move(pending_);
    lock.unlock();
    stop_.request_stop();
  }

 private:
  // These members refer to the io_context, so they must not outlive the io_context.
  struct Pending {
    explicit Pending(AsioHandler given)
        : work(boost::asio::get_associated_executor(given)), handler(std::move(given)) {}

    boost::asio::executor_work_guard<AsioExecutor> work;
    AsioHandler handler;
  };

  std::mutex mutex_;
  std::unique_ptr<Pending> pending_;  // guarded by mutex_; null once completed or abandoned
  std::stop_source stop_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

// Starts an Asio operation. `begin(options, handler)` must make the library's async_ call.
template <class Outcome, class Options, class Begin, class Token>
auto initiate(Options options, Begin begin, Token&& token) {
  const auto initiation = [](auto&& handler, Options own, const Begin& call) {
    using Kept = Operation<Outcome, std::decay_t<decltype(handler)>>;
    [[maybe_unused]] const auto executor = boost::asio::get_associated_executor(handler);
    auto kept = std::make_shared<Kept>(std::forward<decltype(handler)>(handler), own.stop);
    if constexpr (Kept::kHasContext) Waits::of(executor).add(kept);
    own.stop = kept->stop();
    call(std::move(own),
         [kept = std::move(kept)](Outcome outcome) { kept->complete(std::move(outcome)); });
  };
  return boost::asio::async_initiate<Token, void(Outcome)>(initiation, token, std::move(options),
                                                           std::move(begin));
}

// Deduces the options type of an async_ method. That avoids including mutex.h, client.h etc.
template <class Class, class Options, class Done>
std::decay_t<Options> options_of(void (Class::*)(Options, Done));
template <class Class, class Options, class Done>
std::decay_t<Options> options_of(void (Class::*)(Options, Done) const);
template <class Class, class Request, class Options, class Done>
std::decay_t<Options> options_of(void (Class::*)(Request, Options, Done));
template <class Class>
using CommitOptionsOf = decltype(options_of(&Class::async_commit));
template <class Class>
using CallOptionsOf = decltype(options_of(&Class::async_get));
template <class Class>
using AcquireOptionsOf = decltype(options_of(&Class::async_acquire));

}  // namespace asio_detail

// Opens a session, like Session::open(). `store` may be a Client.
auto async_open_session(Store& store, SessionOptions session, AsyncOptions options, auto&& token) {
  return asio_detail::initiate<Result<Session>>(
      std::move(options),
      [&store, session](auto own, auto done) {
        Session::async_open(store, session, std::move(own), std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_open_session(Store& store, SessionOptions session, auto&& token) {
  return conclave::async_open_session(store, session, {}, std::forward<decltype(token)>(token));
}

// Closes the session, like Session::close(). This call cannot be cancelled.
auto async_close(Session& session, auto&& token) {
  return asio_detail::initiate<Result<void>>(
      AsyncOptions(), [&session](const auto&, auto done) { session.async_close(std::move(done)); },
      std::forward<decltype(token)>(token));
}

// Completes with success when `held` is lost. `held` is a Session, lock, leadership or permit.
auto async_lost(const auto& held, AsyncOptions options, auto&& token) {
  return asio_detail::initiate<Result<void>>(
      std::move(options),
      [&held](auto own, auto done) { held.async_lost(std::move(own), std::move(done)); },
      std::forward<decltype(token)>(token));
}
auto async_lost(const auto& held, auto&& token) {
  return conclave::async_lost(held, {}, std::forward<decltype(token)>(token));
}

// Waits until the session's state differs from `seen`, like Session::next_state().
auto async_next_state(const Session& session, SessionState seen, AsyncOptions options,
                      auto&& token) {
  return asio_detail::initiate<Result<SessionState>>(
      std::move(options),
      [&session, seen](auto own, auto done) {
        session.async_next_state(seen, std::move(own), std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_next_state(const Session& session, SessionState seen, auto&& token) {
  return conclave::async_next_state(session, seen, {}, std::forward<decltype(token)>(token));
}

// Commits a transaction. `options` is an AsyncOptions if `txn` came from a lock's txn(), and a
// CallOptions if it came from a Client.
template <class Transaction>
auto async_commit(Transaction txn, asio_detail::CommitOptionsOf<Transaction> options,
                  auto&& token) {
  return asio_detail::initiate<Result<TxnResult>>(
      std::move(options),
      [txn = std::move(txn)](auto&& own, auto done) {
        txn.async_commit(std::forward<decltype(own)>(own), std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_commit(auto txn, auto&& token) {
  return conclave::async_commit(std::move(txn), {}, std::forward<decltype(token)>(token));
}

// Commits `txn` and releases its lock or leadership, like GuardedTxn::commit_and_release().
auto async_commit_and_release(GuardedTxn txn, AsyncOptions options, auto&& token) {
  return asio_detail::initiate<Result<TxnResult>>(
      std::move(options),
      [txn = std::move(txn)](auto own, auto done) {
        txn.async_commit_and_release(std::move(own), std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_commit_and_release(GuardedTxn txn, auto&& token) {
  return conclave::async_commit_and_release(std::move(txn), {},
                                            std::forward<decltype(token)>(token));
}

template <class ClientType>
auto async_get(ClientType& client, Get get, asio_detail::CallOptionsOf<ClientType> options,
               auto&& token) {
  return asio_detail::initiate<Result<GetResult>>(
      std::move(options),
      [&client, get = std::move(get)](const auto& own, auto done) {
        client.async_get(get, own, std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_get(auto& client, Get get, auto&& token) {
  return conclave::async_get(client, std::move(get), {}, std::forward<decltype(token)>(token));
}

template <class ClientType>
auto async_put(ClientType& client, Put put, asio_detail::CallOptionsOf<ClientType> options,
               auto&& token) {
  return asio_detail::initiate<Result<PutResult>>(
      std::move(options),
      [&client, put = std::move(put)](const auto& own, auto done) {
        client.async_put(put, own, std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_put(auto& client, Put put, auto&& token) {
  return conclave::async_put(client, std::move(put), {}, std::forward<decltype(token)>(token));
}

// Acquires a Mutex, SharedMutex, MultiMutex or Semaphore.
template <class Source>
auto async_acquire(Source& source, asio_detail::AcquireOptionsOf<Source> options, auto&& token) {
  return asio_detail::initiate<decltype(source.acquire())>(
      std::move(options),
      [&source](auto own, auto done) { source.async_acquire(std::move(own), std::move(done)); },
      std::forward<decltype(token)>(token));
}
auto async_acquire(auto& source, auto&& token) {
  return conclave::async_acquire(source, {}, std::forward<decltype(token)>(token));
}

auto async_acquire_shared(auto& mutex, AsyncOptions options, auto&& token) {
  return asio_detail::initiate<decltype(mutex.acquire_shared())>(
      std::move(options),
      [&mutex](auto own, auto done) {
        mutex.async_acquire_shared(std::move(own), std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_acquire_shared(auto& mutex, auto&& token) {
  return conclave::async_acquire_shared(mutex, {}, std::forward<decltype(token)>(token));
}

auto async_campaign(auto& election, std::string value, AsyncOptions options, auto&& token) {
  return asio_detail::initiate<decltype(election.campaign(std::string()))>(
      std::move(options),
      [&election, value = std::move(value)](auto own, auto done) {
        election.async_campaign(value, std::move(own), std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_campaign(auto& election, std::string value, auto&& token) {
  return conclave::async_campaign(election, std::move(value), {},
                                  std::forward<decltype(token)>(token));
}

// Waits until an election's Observer reports the next change.
auto async_next_leader(auto& observer, AsyncOptions options, auto&& token) {
  return asio_detail::initiate<decltype(observer.next())>(
      std::move(options),
      [&observer](auto own, auto done) { observer.async_next(std::move(own), std::move(done)); },
      std::forward<decltype(token)>(token));
}
auto async_next_leader(auto& observer, auto&& token) {
  return conclave::async_next_leader(observer, {}, std::forward<decltype(token)>(token));
}

// Waits until a Directory has a newer view than `seen`.
auto async_next_view(const auto& directory, decltype(directory.view()) seen, AsyncOptions options,
                     auto&& token) {
  return asio_detail::initiate<decltype(directory.next(seen))>(
      std::move(options),
      [&directory, seen = std::move(seen)](auto own, auto done) {
        directory.async_next(seen, std::move(own), std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_next_view(const auto& directory, decltype(directory.view()) seen, auto&& token) {
  return conclave::async_next_view(directory, std::move(seen), {},
                                   std::forward<decltype(token)>(token));
}

// Waits until an instance is registered, like Registration::wait().
auto async_wait_registered(auto& registration, AsyncOptions options, auto&& token) {
  return asio_detail::initiate<Result<void>>(
      std::move(options),
      [&registration](auto own, auto done) {
        registration.async_wait(std::move(own), std::move(done));
      },
      std::forward<decltype(token)>(token));
}
auto async_wait_registered(auto& registration, auto&& token) {
  return conclave::async_wait_registered(registration, {}, std::forward<decltype(token)>(token));
}

// Works like Registration::withdraw(). This call takes at most 5 s, and cannot be cancelled.
auto async_withdraw(auto& registration, auto&& token) {
  return asio_detail::initiate<Result<void>>(
      AsyncOptions(),
      [&registration](const auto&, auto done) { registration.async_withdraw(std::move(done)); },
      std::forward<decltype(token)>(token));
}

// Closes the registry, like Registry::close(). This call cannot be cancelled.
auto async_close_registry(auto& registry, auto&& token) {
  return asio_detail::initiate<Result<void>>(
      AsyncOptions(),
      [&registry](const auto&, auto done) { registry.async_close(std::move(done)); },
      std::forward<decltype(token)>(token));
}

// Releases a lock, a leadership or a permit. This call takes at most 5 s, and cannot be cancelled.
auto async_release(auto& held, auto&& token) {
  return asio_detail::initiate<Result<void>>(
      AsyncOptions(), [&held](const auto&, auto done) { held.async_release(std::move(done)); },
      std::forward<decltype(token)>(token));
}

// Like async_release(), but calls Permit::async_release_paused().
auto async_release_paused(auto& permit, auto&& token) {
  return asio_detail::initiate<Result<void>>(
      AsyncOptions(),
      [&permit](const auto&, auto done) { permit.async_release_paused(std::move(done)); },
      std::forward<decltype(token)>(token));
}

}  // namespace conclave
