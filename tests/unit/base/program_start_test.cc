#include "conclave/base/os/program_start.h"

#include <cerrno>
#include <csignal>

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sched.h>
#include <sys/wait.h>
#include <unistd.h>

namespace conclave {
namespace {

// The exit status of a child that returns what `body` returns.
template <class Body>
int status_of_child(Body body) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(body());
  int status = 0;
  ::waitpid(child, &status, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

bool is_closed(int fd) {
  char byte = 0;
  return ::write(fd, &byte, 1) < 0 && errno == EBADF && ::read(fd, &byte, 1) < 0 && errno == EBADF;
}

TEST(ProgramStart, ClosedStandardDescriptorsAreNotReused) {
  const int status = status_of_child([] {
    ::close(STDIN_FILENO);
    ::close(STDERR_FILENO);
    occupy_standard_descriptors();
    if (::open("/dev/null", O_RDWR) <= STDERR_FILENO) return 1;
    if (!is_closed(STDIN_FILENO) || !is_closed(STDERR_FILENO)) return 2;
    // Executed programs must find the descriptors as the caller left them.
    if (::fcntl(STDERR_FILENO, F_GETFD) != FD_CLOEXEC) return 3;
    return ::fcntl(STDOUT_FILENO, F_GETFD) == 0 ? 0 : 4;
  });
  EXPECT_EQ(status, 0);
}

constexpr int kForbidden = 99;

// The exit status of a container whose first process runs `work`.
template <class Work>
int status_of_container(Work work) {
  return status_of_child([work] {
    if (::unshare(CLONE_NEWUSER | CLONE_NEWPID) != 0) return kForbidden;
    return status_of_child([work] {
      serve_as_first_process();
      return work();
    });
  });
}

// Creates a process whose parent has ended.
pid_t make_orphan() {
  int ends[2];
  if (::pipe(ends) != 0) return -1;
  const pid_t parent = ::fork();
  if (parent == 0) {
    const pid_t orphan = ::fork();
    if (orphan == 0) {
      while (::getppid() != 1) ::usleep(1000);
      ::_exit(0);
    }
    ::_exit(::write(ends[1], &orphan, sizeof(orphan)) == sizeof(orphan) ? 0 : 1);
  }
  pid_t orphan = -1;
  const ssize_t size = ::read(ends[0], &orphan, sizeof(orphan));
  ::waitpid(parent, nullptr, 0);
  return size == sizeof(orphan) ? orphan : -1;
}

TEST(ProgramStart, TheFirstProcessReapsOrphans) {
  const int status = status_of_container([] {
    const pid_t orphan = make_orphan();
    if (orphan <= 0) return 1;
    // A process can be signalled until it is reaped.
    while (::kill(orphan, 0) == 0) ::usleep(1000);
    return 7;
  });
  if (status == kForbidden) GTEST_SKIP() << "no namespaces may be made here";
  EXPECT_EQ(status, 7);
}

TEST(ProgramStart, TheFirstProcessPassesSignalsOn) {
  const int status = status_of_container([] {
    ::kill(1, SIGTERM);
    for (;;) ::pause();
    return 0;
  });
  if (status == kForbidden) GTEST_SKIP() << "no namespaces may be made here";
  EXPECT_EQ(status, 128 + SIGTERM);
}

}  // namespace
}  // namespace conclave
