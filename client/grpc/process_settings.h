#pragma once

// Settings of the whole process. They are for a program's own code, never for the library.
namespace conclave::client {

// Debian's Abseil searches for deadlocks in each of gRPC's locks; see docs/library.md.
void turn_off_deadlock_search();

// A thread of gRPC may still be closing a TLS connection while the process exits, and would crash
// if OpenSSL freed its locks then. Call this before anything uses OpenSSL.
void keep_openssl_at_exit();

// Starts gRPC's threads and leaves them running, since ending them with the last client takes
// milliseconds. They inherit this thread's signal mask. No child that is forked later may connect.
void keep_grpc_until_exit();

// gRPC follows each answer with a ping, to measure the bandwidth and widen its window. That adds to
// what an idle waiter costs the store. For a program that gets only short answers.
void turn_off_bandwidth_probes();
bool probes_bandwidth();

}  // namespace conclave::client
