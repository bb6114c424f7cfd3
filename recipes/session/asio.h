#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <type_traits>
#include <utility>

#include <boost/asio/associated_executor.hpp>
#include <boost/asio/async_result.hpp>
#include <boost/asio/dispatch.hpp>
#include <boost/asio/executor_work_guard.hpp>
#if __has_include(<boost/asio/associated_cancellation_slot.hpp>)
#include <boost/asio/associated_cancellation_slot.hpp>
#define CONCLAVE_ASIO_HAS_CANCELLATION_SLOTS 1
#endif

#include "conclave/session/handler.h"

// The waits of handler.h for Boost.Asio's completion tokens: use_awaitable, use_future, callbacks.
// Only this header needs Boost, 1.74 or later; include the recipe's own header beside it.
//
// Caveats. The handler's io_context must outlive the wait, and the Mutex (or whatever is waited
// for) must live until the wait has begun, which for a coroutine is at its co_await. The destructor
// of a held handle blocks until the store has answered: co_await async_release() first. GCC 12
// miscompiles aggregates that are made within a co_await expression: put options into a variable.
//
// Each wait completes with one argument, the Result of the blocking call, on the handler's own
// executor, and counts as work of that executor until then. A handler without an executor runs on
// the client's loop thread, under the rules of handler.h. The options' stop token cancels the wait.
// From Boost 1.77 on, so does the handler's cancellation slot, for every type of cancellation.
//
//   boost::asio::awaitable<void> deploy(conclave::Mutex& mutex) {
//     using boost::asio::use_awaitable;
//     auto lock = co_await conclave::async_acquire(mutex, use_awaitable);
//     if (!lock) co_return;
//     co_await roll_out(lock->fence());
//     static_cast<void>(co_await conclave::async_release(*lock, use_awaitable));
//   }
namespace conclave {
namespace asio_detail {

// Keeps Asio's handler, which may be move-only, until the wait has ended.
template <class Outcome, class AsioHandler>
class Operation : public std::enable_shared_from_this<Operation<Outcome, AsioHandler>> {
 public:
  Operation(AsioHandler handler, const std::stop_token& stop)
      : work_(boost::asio::get_associated_executor(handler)), handler_(std::move(handler)) {
    on_stop_.emplace(stop, [source = stop_]() mutable { source.request_stop(); });
#ifdef CONCLAVE_ASIO_HAS_CANCELLATION_SLOTS
    if (auto slot = boost::asio::get_associated_cancellation_slot(handler_); slot.is_connected()) {
      slot.assign([source = stop_](boost::asio::cancellation_type_t type) mutable {
        if (type != boost::asio::cancellation_type::none) source.request_stop();
      });
    }
#endif
  }

  std::stop_token stop() const {
    return stop_.get_token();
  }

  // Everything of Asio's moves into the dispatched function: once that has run, the io_context may
  // be destroyed while the client's thread still has this object.
  void complete(Outcome outcome) {
    on_stop_.reset();
    const auto executor = work_.get_executor();
    boost::asio::dispatch(executor, [work = std::move(work_), handler = std::move(handler_),
                                     outcome = std::move(outcome)]() mutable {
#ifdef CONCLAVE_ASIO_HAS_CANCELLATION_SLOTS
      // A slot is not thread-safe, so it is cleared here and not on the client's thread.
      boost::asio::get_associated_cancellation_slot(handler).clear();
#endif
      work.reset();
      std::move(handler)(std::move(outcome));
    });
  }

 private:
  boost::asio::executor_work_guard<boost::asio::associated_executor_t<AsioHandler>> work_;
  AsioHandler handler_;
  std::stop_source stop_;
  std::optional<std::stop_callback<std::function<void()>>> on_stop_;
};

// `begin(options, handler)` makes the library's async_ call.
template <class Outcome, class Options, class Begin, class Token>
auto initiate(Options options, Begin begin, Token&& token) {
  const auto initiation = [](auto&& handler, Options own, const Begin& call) {
    using Kept = Operation<Outcome, std::decay_t<decltype(handler)>>;
    auto kept = std::make_shared<Kept>(std::forward<decltype(handler)>(handler), own.stop);
    own.stop = kept->stop();
    call(std::move(own),
         [kept = std::move(kept)](Outcome outcome) { kept->complete(std::move(outcome)); });
  };
  return boost::asio::async_initiate<Token, void(Outcome)>(initiation, token, std::move(options),
                                                           std::move(begin));
}

// What the async_acquire() of a class takes: AsyncOptions, or PermitOptions.
template <class Class, class Options, class Done>
std::decay_t<Options> options_of(void (Class::*)(Options, Done));
template <class Class>
using AcquireOptionsOf = decltype(options_of(&Class::async_acquire));

}  // namespace asio_detail

// For a Mutex, SharedMutex, MultiMutex or Semaphore.
template <class Source, class Token>
auto async_acquire(Source& source, asio_detail::AcquireOptionsOf<Source> options, Token&& token) {
  return asio_detail::initiate<decltype(source.acquire())>(
      std::move(options),
      [&source](auto own, auto done) { source.async_acquire(std::move(own), std::move(done)); },
      std::forward<Token>(token));
}
template <class Source, class Token>
auto async_acquire(Source& source, Token&& token) {
  return conclave::async_acquire(source, {}, std::forward<Token>(token));
}

template <class SharedMutexType, class Token>
auto async_acquire_shared(SharedMutexType& mutex, AsyncOptions options, Token&& token) {
  return asio_detail::initiate<decltype(mutex.acquire_shared())>(
      std::move(options),
      [&mutex](auto own, auto done) {
        mutex.async_acquire_shared(std::move(own), std::move(done));
      },
      std::forward<Token>(token));
}
template <class SharedMutexType, class Token>
auto async_acquire_shared(SharedMutexType& mutex, Token&& token) {
  return conclave::async_acquire_shared(mutex, {}, std::forward<Token>(token));
}

template <class ElectionType, class Token>
auto async_campaign(ElectionType& election, std::string value, AsyncOptions options,
                    Token&& token) {
  return asio_detail::initiate<decltype(election.campaign(std::string()))>(
      std::move(options),
      [&election, value = std::move(value)](auto own, auto done) {
        election.async_campaign(value, std::move(own), std::move(done));
      },
      std::forward<Token>(token));
}
template <class ElectionType, class Token>
auto async_campaign(ElectionType& election, std::string value, Token&& token) {
  return conclave::async_campaign(election, std::move(value), {}, std::forward<Token>(token));
}

// The next change of an election's Observer.
template <class ObserverType, class Token>
auto async_next_leader(ObserverType& observer, AsyncOptions options, Token&& token) {
  return asio_detail::initiate<decltype(observer.next())>(
      std::move(options),
      [&observer](auto own, auto done) { observer.async_next(std::move(own), std::move(done)); },
      std::forward<Token>(token));
}
template <class ObserverType, class Token>
auto async_next_leader(ObserverType& observer, Token&& token) {
  return conclave::async_next_leader(observer, {}, std::forward<Token>(token));
}

// The view of a Directory that follows `seen`.
template <class DirectoryType, class Token>
auto async_next_view(const DirectoryType& directory, decltype(directory.view()) seen,
                     AsyncOptions options, Token&& token) {
  return asio_detail::initiate<decltype(directory.next(seen))>(
      std::move(options),
      [&directory, seen = std::move(seen)](auto own, auto done) {
        directory.async_next(seen, std::move(own), std::move(done));
      },
      std::forward<Token>(token));
}
template <class DirectoryType, class Token>
auto async_next_view(const DirectoryType& directory, decltype(directory.view()) seen,
                     Token&& token) {
  return conclave::async_next_view(directory, std::move(seen), {}, std::forward<Token>(token));
}

// Gives back a lock, a leadership or a permit. It cannot be cancelled, and takes 5 s at most.
template <class Held, class Token>
auto async_release(Held& held, Token&& token) {
  return asio_detail::initiate<Result<void>>(
      AsyncOptions(), [&held](const auto&, auto done) { held.async_release(std::move(done)); },
      std::forward<Token>(token));
}

}  // namespace conclave
