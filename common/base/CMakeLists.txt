conclave_room(base
  SOURCES os/acceptor.cc text/address_spelling.cc check.cc clock.cc crc32c.cc error.cc os/file.cc metrics.cc os/program_start.cc os/socket.cc text/url.cc os/work_thread.cc
          text/display.cc text/format.cc text/input_limits.cc text/key_namespace.cc text/saved_text.cc os/clock_step.cc os/condition_variable.cc os/dial_target.cc os/host_identity.cc os/host_lookups.cc os/resolver.cc os/resources.cc os/signal_mask.cc os/stop.cc os/this_machine.cc
  LIBRARIES absl::strings absl::time
  PUBLIC_HEADERS bytes.h check.h clock.h error.h lifetime.h printing.h random.h result.h retry.h stop.h timeout.h)
