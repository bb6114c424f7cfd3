conclave_room(base
  SOURCES acceptor.cc base64.cc check.cc clock.cc crc32c.cc error.cc file.cc metrics.cc program_start.cc socket.cc url.cc work_thread.cc
          saved_text.cc
  PUBLIC_HEADERS bytes.h check.h clock.h error.h random.h result.h)
