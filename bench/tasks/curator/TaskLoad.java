import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;

/**
 * The twin of task_load.cc for Curator's DistributedQueue. It knows the rounds work:W:B and
 * threads:W:B. An object is one round.
 */
public final class TaskLoad implements QueueConsumer<String>, QueueSerializer<String> {
  private static final int PAYLOAD_BYTES = 1000;
  private static long added = 0;

  private final String endpoint;
  private final String path;
  private final Set<String> taken = ConcurrentHashMap.newKeySet(); // each payload is different
  private volatile boolean isOver = false;

  private TaskLoad(String endpoint, String name) {
    this.endpoint = endpoint;
    path = "/" + name;
  }

  @Override
  public byte[] serialize(String payload) {
    return payload.getBytes();
  }

  @Override
  public String deserialize(byte[] bytes) {
    return new String(bytes);
  }

  @Override
  public void consumeMessage(String payload) {
    // A consumer that is closed leaves its task to the others.
    if (isOver) return;
    if (!taken.add(payload) || payload.length() != PAYLOAD_BYTES) {
      LockLoad.giveUp("a task came twice, or with a wrong payload");
    }
  }

  @Override
  public void stateChanged(CuratorFramework client, ConnectionState state) {}

  private void fill(int backlog) throws Exception {
    try (CuratorFramework client = LockLoad.connect(endpoint);
        DistributedQueue<String> queue = QueueBuilder.builder(client, null, this, path).buildQueue()) {
      queue.start();
      for (int i = client.checkExists().forPath(path).getNumChildren(); i < backlog; ++i) {
        queue.put(String.format("%0" + PAYLOAD_BYTES + "d", ++added));
      }
      if (!queue.flushPuts(5, TimeUnit.MINUTES)) LockLoad.giveUp("the backlog was not stored");
    }
  }

  private void run(String round, long lengthMs, long warmUpMs) throws Exception {
    if (!round.matches("(work|threads)(:[1-9]\\d*){2}")) LockLoad.giveUp("'" + round + "' is no round");
    String[] parts = round.split(":");
    int workers = Integer.parseInt(parts[1]);
    int backlog = Integer.parseInt(parts[2]);
    boolean sharesClient = parts[0].equals("threads");
    fill(backlog);
    ExecutorService threads = Executors.newFixedThreadPool(workers);
    List<CuratorFramework> clients = new ArrayList<>();
    List<DistributedQueue<String>> queues = new ArrayList<>();
    for (int i = 0; i < (sharesClient ? 1 : workers); ++i) {
      clients.add(LockLoad.connect(endpoint));
      clients.get(i).blockUntilConnected();
      // Without a lock path, a task would be lost with its worker.
      QueueBuilder<String> builder = QueueBuilder.builder(clients.get(i), this, this, path).lockPath(path + "-locks");
      queues.add((sharesClient ? builder.executor(threads) : builder).buildQueue());
    }
    for (DistributedQueue<String> queue : queues) queue.start();
    Thread.sleep(warmUpMs);
    System.out.println("begin");
    int before = taken.size();
    long began = System.nanoTime();
    // On a busy machine, a short round may be over before its first task.
    do {
      Thread.sleep(lengthMs);
    } while (taken.size() == before && System.nanoTime() - began < TimeUnit.MINUTES.toNanos(1));
    int counted = taken.size() - before;
    double seconds = (System.nanoTime() - began) / 1e9;
    System.out.println("end");
    isOver = true;
    if (counted == 0 || taken.size() > backlog / 2) {
      LockLoad.giveUp("the round has finished no task, or more than half of the backlog");
    }
    threads.shutdownNow();
    for (DistributedQueue<String> queue : queues) queue.close();
    clients.parallelStream().forEach(CuratorFramework::close);
    System.out.println(String.format(Locale.ROOT, "%s counted=%d rate=%.1f", round, counted, counted / seconds));
  }

  public static void main(String[] words) {
    if (words.length != 3) {
      System.err.println("usage: TaskLoad NAME SECONDS WARM_UP_SECONDS; see task-load");
      System.exit(2);
    }
    try {
      for (Scanner input = new Scanner(System.in); input.hasNext(); System.out.println("done")) {
        new TaskLoad(input.next(), words[0]).run(input.next(),
            Math.round(1000 * Double.parseDouble(words[1])), Math.round(1000 * Double.parseDouble(words[2])));
      }
    } catch (Exception failure) {
      LockLoad.giveUp(failure);
    }
  }
}
