// Has a server of its own without asking for that component, and the store's headers from client/.

#include <conclave/client/client.h>
#include <conclave/client/executor.h>
#include <conclave/client/store.h>
#include <conclave/client/txn.h>
#include <conclave/client/types.h>
#include <conclave/election/election.h>
#include <conclave/embedded/server.h>

int main(int argc, char** argv) {
  using namespace conclave;
  if (argc != 2) return 2;
  const EmbeddedServer server = EmbeddedServer::start({.data_dir = argv[1]}).value();
  Client client = Client::connect({.endpoints = server.endpoints()}).value();
  Store& store = client.store();
  const Executor& executor = store.executor();
  Session session = Session::open(client).value();
  const Leadership leadership = Election(session, "master").campaign("a").value();
  const bool wrote = client.txn(Txn{{absent("key")}, {Put{"key", "value"}}, {}}).value().succeeded;
  const bool leads = Election::leader(client, "master").value().has_value();
  return wrote && leads && leadership.valid_until() > executor.now() ? 0 : 1;
}
