// Uses the client, but links the lock alone.

#include <conclave/client/client.h>
#include <conclave/lock/mutex.h>

int main() {
  using namespace conclave;
  Client client = Client::connect().value();
  Session session = Session::open(client).value();
  Mutex mutex(session, "deploy");
  return mutex.acquire().value().release() ? 0 : 1;
}
