import io.etcd.jetcd.Client;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Registers an instance, while two threads take turns with the lock "deploy". Ctrl-C ends it. */
public final class Deploy {
  private static final long DRAIN_MS = 3000;

  private interface Task {
    void run(Session session) throws ExecutionException, InterruptedException;
  }

  private static void deploy(Session session) throws ExecutionException, InterruptedException {
    long fence = session.lock("deploy");
    System.out.println("holding deploy with fence " + fence);
    session.lost.get(); // Your work goes here. It must stop as soon as session.lost is done.
    System.out.println("stopped the work with fence " + fence);
  }

  /** An interrupt drains the instance. Keep serving until that is over. */
  private static void register(Session session) throws ExecutionException, InterruptedException {
    session.announce("web", "web-1", "10.0.0.7:8080", "up");
    try {
      session.lost.get();
    } catch (InterruptedException end) {
      try {
        session.announce("web", "web-1", "10.0.0.7:8080", "draining");
        Thread.sleep(DRAIN_MS);
      } finally {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** Runs the task with one new session after the other, until the thread is interrupted. */
  private static Void repeat(Client client, Task task) throws InterruptedException {
    while (true) {
      try (Session session = new Session(client)) {
        task.run(session);
      } catch (ExecutionException failure) {
        System.err.println(failure.getMessage());
      }
      Thread.sleep(1000);
    }
  }

  public static void main(String[] endpoints) {
    Client client = Client.builder().endpoints(endpoints).build();
    ExecutorService threads = Executors.newCachedThreadPool();
    for (Task task : List.<Task>of(Deploy::register, Deploy::deploy, Deploy::deploy)) {
      threads.submit(() -> repeat(client, task));
    }
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      threads.shutdownNow();
      try {
        threads.awaitTermination(20, TimeUnit.SECONDS);
      } catch (InterruptedException ignored) {
        // The leases expire by themselves.
      }
    }));
  }
}
