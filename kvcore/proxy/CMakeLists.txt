# Serves clients from the store of another cluster.
conclave_room(proxy
  SOURCES core.cc event_batch.cc logins.cc proxy.cc read_cache.cc relayed.cc renewals.cc
          shared_watches.cc snapshot_stream.cc store_watch.cc token_clients.cc waiting_call.cc watch_streams.cc paged_lists.cc
  DEPENDS base api client front tls)
