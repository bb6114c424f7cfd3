import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** The twin of lock_load.cc for Curator on ZooKeeper. An object is one round. */
public final class LockLoad {
  private enum Phase { WARMING_UP, MEASURING, OVER }

  private record Settings(String[] endpoints, String name, long lengthMs, long warmUpMs) {}

  /** Only a subclass learns the holder's node, which a guarded write has to check. */
  private static final class GuardingMutex extends InterProcessMutex {
    GuardingMutex(CuratorFramework client, String path) {
      super(client, path);
    }

    void write(CuratorFramework client, String path) throws Exception {
      client.transaction().forOperations(
          client.transactionOp().check().forPath(getLockPath()),
          client.transactionOp().setData().forPath(path, "value".getBytes()));
    }
  }

  private static final AtomicInteger NAMES = new AtomicInteger();
  // The clients that hold all permits but one, by that number. They stay for later rounds.
  private static final Map<Integer, CuratorFramework> IDLE_HOLDERS = new HashMap<>();

  private final Settings settings;
  private final String text;
  private final boolean isSemaphore;
  private final boolean hasNewNames;
  private final boolean tries;
  private final boolean writes;
  private final List<CuratorFramework> shared = new ArrayList<>(); // empty: each contender has its own
  private final int contenders;
  private final int idleHolders;
  private final int permits; // for the contenders, beside those of the idle holders
  private final int turnsMax; // 0: the time ends the round

  private volatile Phase phase = Phase.WARMING_UP;
  private final AtomicInteger holders = new AtomicInteger();
  private final AtomicInteger lastHolder = new AtomicInteger(-1);
  private final AtomicInteger turns = new AtomicInteger();
  private volatile int guardedCount; // read and written in two steps, so only the lock guards it
  private final List<Long> latenciesNs = Collections.synchronizedList(new ArrayList<>());

  private LockLoad(Settings settings, String text) throws Exception {
    if (!text.matches("(lock|write|age|names|acquire|try|(semaphore|permits|clients:[1-9]\\d*):[1-9]\\d*):[1-9]\\d*")) {
      giveUp("'" + text + "' is no round");
    }
    String[] parts = text.split(":");
    String kind = parts[0];
    int first = Integer.parseInt(parts[1]);
    this.settings = settings;
    this.text = text;
    tries = kind.equals("try");
    writes = kind.equals("write");
    idleHolders = tries || kind.equals("acquire") ? first : 0;
    isSemaphore = parts.length >= 3 || idleHolders > 0;
    hasNewNames = kind.equals("names");
    turnsMax = kind.equals("age") ? first : 0;
    contenders = turnsMax > 0 || idleHolders > 0 ? 1 : kind.equals("clients") ? first * Integer.parseInt(parts[2]) : first;
    permits = parts.length >= 3 ? Integer.parseInt(parts[parts.length - 1]) : hasNewNames ? contenders : 1;
    int clients = kind.equals("clients") ? first : hasNewNames || kind.equals("permits") ? 1 : 0;
    for (int i = 0; i < clients; ++i) shared.add(connect(settings.endpoints[i % settings.endpoints.length]));
    if (idleHolders > 0 && !IDLE_HOLDERS.containsKey(idleHolders)) {
      IDLE_HOLDERS.put(idleHolders, connect(settings.endpoints[0]));
      semaphoreOf(IDLE_HOLDERS.get(idleHolders)).acquire(idleHolders);
    }
  }

  private InterProcessSemaphoreV2 semaphoreOf(CuratorFramework client) {
    int limit = permits + idleHolders;
    return new InterProcessSemaphoreV2(client, "/" + settings.name + "-" + limit + (idleHolders > 0 ? "-held" : ""), limit);
  }

  static CuratorFramework connect(String endpoint) {
    CuratorFramework client =
        CuratorFrameworkFactory.newClient(endpoint, 10_000, 10_000, new ExponentialBackoffRetry(100, 3));
    client.start();
    return client;
  }

  static void giveUp(Object why) {
    System.err.println("Curator's twin: " + why);
    Runtime.getRuntime().halt(1);
  }

  private static Duration cpuTime() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow();
  }

  private void run() throws InterruptedException {
    CountDownLatch connected = new CountDownLatch(contenders);
    List<Thread> threads = new ArrayList<>();
    for (int i = 0; i < contenders; ++i) {
      int self = i;
      threads.add(new Thread(() -> contend(self, connected)));
      threads.get(i).start();
    }
    connected.await();
    if (turnsMax > 0) {
      threads.get(0).join();
      return;
    }
    Thread.sleep(settings.warmUpMs);
    System.out.println("begin");
    Duration cpuBefore = cpuTime();
    long began = System.nanoTime();
    phase = Phase.MEASURING;
    // On a busy machine, a short round may be over before its first turn.
    do {
      Thread.sleep(settings.lengthMs);
    } while (latenciesNs.isEmpty() && System.nanoTime() - began < TimeUnit.MINUTES.toNanos(1));
    phase = Phase.OVER;
    double seconds = (System.nanoTime() - began) / 1e9;
    double cpuUs = cpuTime().minus(cpuBefore).toNanos() / 1e3;
    System.out.println("end");
    for (Thread thread : threads) thread.join();
    shared.forEach(CuratorFramework::close);
    if (permits == 1 && guardedCount != turns.get()) giveUp("the shared counter has lost a count");
    int counted = latenciesNs.size();
    if (counted == 0) giveUp(text + ": no turn in the measured time");
    Collections.sort(latenciesNs);
    System.out.println(String.format(Locale.ROOT, "%s counted=%d rate=%.1f p50_us=%d p99_us=%d cpu_us=%.1f",
        text, counted, counted / seconds, latenciesNs.get(counted / 2) / 1000,
        latenciesNs.get((int) (counted * 99L / 100)) / 1000, cpuUs / counted));
  }

  private void contend(int self, CountDownLatch connected) {
    String endpoint = settings.endpoints[self % settings.endpoints.length];
    try (CuratorFramework own = shared.isEmpty() ? connect(endpoint) : null) {
      CuratorFramework client = shared.isEmpty() ? own : shared.get(self % shared.size());
      client.blockUntilConnected();
      GuardingMutex mutex = new GuardingMutex(client, "/" + settings.name);
      String data = "/" + settings.name + "-data";
      if (writes) client.create().orSetData().forPath(data);
      InterProcessSemaphoreV2 semaphore = semaphoreOf(client);
      connected.countDown();
      connected.await();
      while (phase != Phase.OVER && (turnsMax == 0 || turns.get() < turnsMax)) {
        long began = System.nanoTime();
        boolean counts;
        if (isSemaphore) {
          Lease lease = tries ? semaphore.acquire(0, TimeUnit.SECONDS) : semaphore.acquire();
          if (lease == null) giveUp("a try was refused, though there was room");
          counts = hold(self);
          lease.close();
        } else {
          if (hasNewNames) mutex = new GuardingMutex(client, "/" + settings.name + "-order-" + NAMES.incrementAndGet());
          mutex.acquire();
          counts = hold(self);
          if (writes) mutex.write(client, data);
          mutex.release();
        }
        if (counts) latenciesNs.add(System.nanoTime() - began);
      }
    } catch (Exception failure) {
      giveUp(failure);
    }
  }

  /** Returns whether the turn counts. */
  private boolean hold(int self) {
    if (holders.incrementAndGet() > permits) giveUp("there are more holders than permits");
    int count = guardedCount;
    boolean isHandover = lastHolder.getAndSet(self) != self;
    boolean counts = phase == Phase.MEASURING && (contenders == 1 || !shared.isEmpty() || isHandover);
    turns.incrementAndGet();
    guardedCount = count + 1;
    holders.decrementAndGet();
    return counts;
  }

  public static void main(String[] words) throws Exception {
    if (words.length != 3) {
      System.err.println("usage: LockLoad NAME SECONDS WARM_UP_SECONDS; see lock-load");
      System.exit(2);
    }
    for (Scanner input = new Scanner(System.in); input.hasNext(); System.out.println("done")) {
      Settings settings = new Settings(input.next().split(","), words[0],
          Math.round(1000 * Double.parseDouble(words[1])), Math.round(1000 * Double.parseDouble(words[2])));
      new LockLoad(settings, input.next()).run();
    }
    IDLE_HOLDERS.values().forEach(CuratorFramework::close);
  }
}
