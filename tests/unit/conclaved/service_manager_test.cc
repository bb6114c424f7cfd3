#include "conclave/conclaved/service_manager.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include "tests/support/fresh_directory.h"
#include "tests/support/notify_socket.h"

namespace conclave::server {
namespace {

TEST(ServiceManager, IsNotifiedThroughAPathOrAnAbstractName) {
  const test::FreshDirectory directory;
  for (const std::string& name :
       {directory.path() + "/notify", "@conclave/" + std::to_string(getpid())}) {
    const test::NotifySocket socket(name);
    ServiceManager(name.c_str()).tell("READY=1");
    EXPECT_EQ(socket.take(), "READY=1") << name;
  }
}

TEST(ServiceManager, ThatIsAbsentIsNoFailure) {
  ServiceManager(nullptr).tell("READY=1");
  ServiceManager("").tell("READY=1");
  ServiceManager("/nonexistent/notify").tell("READY=1");
  ServiceManager(("/" + std::string(200, 'x')).c_str()).tell("READY=1");
}

}  // namespace
}  // namespace conclave::server
