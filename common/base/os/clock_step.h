#pragma once

namespace conclave {

// The thread that runs gRPC's timers sleeps until a time on the wall clock. If that clock is set
// back, no call times out and no ping is sent until the clock has caught up. So every loop that
// owns gRPC connections calls this function at least once a second. It wakes that thread after
// such a step, and otherwise only reads two clocks. Any thread may call it.
void wake_grpc_timers_after_clock_step();

}  // namespace conclave
