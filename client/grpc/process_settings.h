#pragma once

#include "conclave/base/result.h"

// Settings and state of gRPC that apply to the whole process.
namespace conclave::client {

// Each client calls these functions when it starts and ends. gRPC may need a moment to end its
// threads after the last client, so a fork() in that moment waits for up to 1.5 s.
void note_client_began();
void note_client_ended();

// True in a child that was forked after its parent's last client, but while gRPC was still running.
// gRPC then relies on threads that the child does not have. That happens if the program uses gRPC
// itself. gRPC 1.51 also never stops after a channel was destroyed in the middle of connecting.
bool lacks_grpc_threads();

// Fails with Errc::io if gRPC has not started yet, and would lack threads or file descriptors.
Result<void> check_grpc_can_start();

// The following settings are for a program's own code, never for the library.

// Turns off the deadlock detection that Debian's Abseil runs in gRPC's locks; see client/README.md.
void turn_off_deadlock_search();

// A thread of gRPC may still be closing a TLS connection while the process exits, and would crash
// if OpenSSL freed its locks then. Call this before anything uses OpenSSL.
void keep_openssl_at_exit();

// Starts gRPC's threads and leaves them running, since ending them with the last client takes
// milliseconds. They block all signals. No child that is forked later may connect.
void keep_grpc_until_exit();

// gRPC follows each answer with a ping, to measure the bandwidth and widen its window. That adds to
// an idle waiter's load on the store. Call this if the program gets only short responses.
void turn_off_bandwidth_probes();
bool probes_bandwidth();

}  // namespace conclave::client
