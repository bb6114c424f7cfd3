// Preloaded into PostgreSQL. While the file $SLOW_DISK_FLAG exists, the startup process and the
// checkpointer wait 20 ms before they read or write a page.
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static void wait_for_disk(const char* process, size_t size) {
  const char* flag = getenv("SLOW_DISK_FLAG");
  if (size == 8192 && flag && strstr(program_invocation_name, process) && access(flag, F_OK) == 0) {
    usleep(20000);
  }
}

ssize_t pread(int file, void* buffer, size_t size, off_t offset) {
  wait_for_disk("startup", size);
  return syscall(SYS_pread64, file, buffer, size, offset);
}

ssize_t pwrite(int file, const void* buffer, size_t size, off_t offset) {
  wait_for_disk("checkpointer", size);
  return syscall(SYS_pwrite64, file, buffer, size, offset);
}
