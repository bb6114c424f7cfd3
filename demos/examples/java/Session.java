import static java.util.concurrent.TimeUnit.NANOSECONDS;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.KeyValue;
import io.etcd.jetcd.options.PutOption;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.atomic.AtomicLong;

/**
 * A lease for one turn with a lock, or for one registration. Never share it between threads: all
 * users of one lease would get the lock together. Closing it releases what it holds.
 */
final class Session implements AutoCloseable {
  private static final long TTL_S = 10;
  /** The work has the rest of the TTL to stop. */
  private static final long TRUSTED_FOR_NS = SECONDS.toNanos(8);
  private static final long REQUEST_TIMEOUT_S = 5;

  /** Completes with the reason: before the lease can expire, or if the session's key is deleted. */
  final CompletableFuture<String> lost = new CompletableFuture<>();

  private final Client client;
  private final long lease;
  private final AtomicLong renewedNs = new AtomicLong(System.nanoTime());
  private final ScheduledExecutorService timer;
  private volatile ByteSequence ownKey;

  Session(Client client) throws ExecutionException, InterruptedException {
    this.client = client;
    lease = client.getLeaseClient().grant(TTL_S).orTimeout(REQUEST_TIMEOUT_S, SECONDS).get().getID();
    timer = Executors.newSingleThreadScheduledExecutor();
    timer.scheduleWithFixedDelay(this::renew, 0, 1, SECONDS);
    watchTheClock();
  }

  /** Waits for the lock, and returns its fence. */
  long lock(String name) throws ExecutionException, InterruptedException {
    ownKey = unlessLost(client.getLockClient().lock(bytes(name), lease)).getKey();
    List<KeyValue> found = unlessLost(client.getKVClient().get(ownKey)).getKvs();
    if (found.isEmpty()) throw new ExecutionException("the lock was broken", null);
    return found.get(0).getCreateRevision();
  }

  void announce(String service, String id, String address, String status)
      throws ExecutionException, InterruptedException {
    ByteSequence key = bytes("+svc/" + service + "/" + id + "/instance");
    ByteSequence value = bytes("address=" + address + "\nstatus=" + status + "\n");
    unlessLost(client.getKVClient().put(key, value, PutOption.builder().withLeaseId(lease).build()));
    ownKey = key;
  }

  @Override
  public void close() {
    timer.shutdownNow();
    // If this fails, the lease expires.
    client.getLeaseClient().revoke(lease).orTimeout(REQUEST_TIMEOUT_S, SECONDS).exceptionally(error -> null).join();
  }

  private void renew() {
    // The time counts from the request, because the answer may have been under way for long.
    long sentNs = System.nanoTime();
    client.getLeaseClient().keepAliveOnce(lease).thenAccept(answer -> {
      if (answer.getTTL() > 0) renewedNs.accumulateAndGet(sentNs, Math::max);
    });
    if (ownKey == null) return;
    client.getKVClient().get(ownKey).thenAccept(read -> {
      if (read.getKvs().isEmpty()) lost.complete(ownKey + " has been deleted");
    });
  }

  private void watchTheClock() {
    long leftNs = renewedNs.get() + TRUSTED_FOR_NS - System.nanoTime();
    if (leftNs > 0) {
      timer.schedule(this::watchTheClock, leftNs, NANOSECONDS);
    } else {
      lost.complete("the lease was not renewed in time");
    }
  }

  private <T> T unlessLost(CompletableFuture<T> call) throws ExecutionException, InterruptedException {
    CompletableFuture.anyOf(call, lost).get();
    if (lost.isDone()) throw new ExecutionException(lost.get(), null);
    return call.get();
  }

  private static ByteSequence bytes(String text) {
    return ByteSequence.from(text, StandardCharsets.UTF_8);
  }
}
