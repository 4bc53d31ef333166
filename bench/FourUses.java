/**
 * Curator's side of `recipes.ts`: java -cp CURATOR FourUses.java HOSTS ROOT TREE full|short. It prints `row<TAB>figure`.
 * Keep it in step with `recipes-process.ts`. With a lock path, Curator's queue delivers at least once.
 */
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.ExponentialBackoffRetry;

class FourUses {
  static boolean isShort;
  static int items, turns, settleMs;
  static final ExecutorService THREADS = Executors.newCachedThreadPool();
  static final QueueSerializer<String> TEXT = new QueueSerializer<>() {
    public byte[] serialize(String text) { return text.getBytes(); }
    public String deserialize(byte[] bytes) { return new String(bytes); }
  };
  static CuratorFramework first, second;

  interface OnItem { void run(String text) throws Exception; }

  public static void main(String[] args) throws Exception {
    String root = args[1], tree = args[2];
    isShort = args[3].equals("short");
    items = isShort ? 200 : 1000;
    turns = isShort ? 6 : 100;
    settleMs = isShort ? 200 : 10;
    int locksMs = isShort ? 5000 : 2000;
    List<CuratorFramework> all = new ArrayList<>();
    for (int i = 0; i < 8; i++) {
      CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], new ExponentialBackoffRetry(1000, 3));
      client.start();
      client.blockUntilConnected();
      all.add(client);
    }
    first = all.get(0);
    second = all.get(1);
    if (!isShort) locksPerSecond(all, root + "/warm", 3000);
    if (!isShort) locksPerSecond(List.of(first), root + "/warm", 3000);
    say("a mutex, one client, per second", locksPerSecond(List.of(first), root + "/one", locksMs));
    say("a mutex, eight clients, per second", locksPerSecond(all, root + "/eight", locksMs));
    say("from a leader's close to the next leader, ms", handOverMs(root + "/leader"));
    if (!isShort) itemsPerSecond(List.of(first), root + "/q0");
    say("a queue, one consumer, per second", itemsPerSecond(List.of(first), root + "/q1"));
    say("a queue, eight consumers, per second", itemsPerSecond(all, root + "/q8"));
    say("from put to the consumer, ms", deliveryMs(root + "/q"));
    if (!isShort) say("from put to the start, seven consumers that work, ms", startMs(all.subList(1, 8), root + "/q7"));
    say("from a write to the subscriber, ms", changeMs(root + "/value"));
    loadMs(tree);
    say("a cache loads 20,000 znodes, ms", loadMs(tree));
    for (CuratorFramework client : all) client.close();
    System.exit(0);
  }

  static double locksPerSecond(List<CuratorFramework> clients, String path, int ms) throws Exception {
    double startedAt = now();
    List<Callable<Integer>> contenders = new ArrayList<>();
    for (CuratorFramework client : clients) {
      contenders.add(() -> {
        InterProcessMutex mutex = new InterProcessMutex(client, path);
        int count = 0;
        for (; now() < startedAt + ms; count++) {
          mutex.acquire();
          mutex.release();
        }
        return count;
      });
    }
    int count = 0;
    for (Future<Integer> each : THREADS.invokeAll(contenders)) count += each.get();
    return 1000.0 * count / (now() - startedAt);
  }

  static double handOverMs(String path) throws Exception {
    List<Double> took = new ArrayList<>();
    LeaderLatch leader = new LeaderLatch(first, path);
    leader.start();
    leader.await();
    for (int turn = 1; turn <= turns; turn++) {
      LeaderLatch next = new LeaderLatch(turn % 2 == 0 ? first : second, path);
      next.start();
      Thread.sleep(2 * settleMs);
      double startedAt = now();
      leader.close();
      next.await();
      took.add(now() - startedAt);
      leader = next;
    }
    leader.close();
    return median(took);
  }

  static double itemsPerSecond(List<CuratorFramework> clients, String path) throws Exception {
    try (DistributedQueue<String> producer = queueOf(first, path, null)) {
      Callable<Void> put = () -> { producer.put("item"); return null; };
      if (isShort) for (Future<Void> each : THREADS.invokeAll(Collections.nCopies(items, put))) each.get();
      else for (int item = 0; item < items; item++) put.call();
    }
    CountDownLatch left = new CountDownLatch(items);
    List<DistributedQueue<String>> consumers = new ArrayList<>();
    double startedAt = now();
    for (CuratorFramework client : clients) consumers.add(queueOf(client, path, text -> left.countDown()));
    left.await();
    double tookMs = now() - startedAt;
    for (DistributedQueue<String> consumer : consumers) consumer.close();
    return 1000 * items / tookMs;
  }

  static double deliveryMs(String path) throws Exception {
    Semaphore arrivals = new Semaphore(0);
    List<Double> took = new ArrayList<>();
    try (DistributedQueue<String> consumer = queueOf(second, path, text -> arrivals.release());
        DistributedQueue<String> producer = queueOf(first, path, null)) {
      for (int item = 0; item < 2 * turns; item++) {
        Thread.sleep(settleMs);
        double startedAt = now();
        producer.put("item");
        arrivals.acquire();
        took.add(now() - startedAt);
      }
    }
    return median(took);
  }

  /** Most consumers are idle when an item arrives. An item's value is the time of its put, and the first 50 warm up. */
  static double startMs(List<CuratorFramework> clients, String path) throws Exception {
    CountDownLatch left = new CountDownLatch(350);
    List<Double> took = Collections.synchronizedList(new ArrayList<>());
    List<DistributedQueue<String>> consumers = new ArrayList<>();
    for (CuratorFramework client : clients) {
      consumers.add(queueOf(client, path, putAt -> {
        took.add(now() - Double.parseDouble(putAt));
        Thread.sleep(Math.round(30 + 90 * Math.random()));
        left.countDown();
      }));
    }
    try (DistributedQueue<String> producer = queueOf(first, path, null)) {
      double dueAt = now();
      for (int item = 0; item < 350; item++) {
        dueAt -= 30 * Math.log(1 - Math.random());
        Thread.sleep(Math.max(Math.round(dueAt - now()), 0));
        producer.put(Double.toString(now()));
      }
    }
    left.await();
    for (DistributedQueue<String> consumer : consumers) consumer.close();
    return median(took.subList(50, 350));
  }

  /** The first half of the writes warms up. */
  static double changeMs(String path) throws Exception {
    first.create().forPath(path);
    Semaphore arrivals = new Semaphore(0);
    List<Double> took = new ArrayList<>();
    try (CuratorCache cache = CuratorCache.build(second, path, CuratorCache.Options.SINGLE_NODE_CACHE)) {
      cache.listenable().addListener((type, before, after) -> arrivals.release());
      cache.start();
      arrivals.acquire();
      for (int write = 0; write < (isShort ? 20 : 2000); write++) {
        double startedAt = now();
        first.setData().forPath(path, ("v" + write).getBytes());
        arrivals.acquire();
        took.add(now() - startedAt);
      }
    }
    return median(took.subList(took.size() / 2, took.size()));
  }

  static double loadMs(String path) throws Exception {
    CountDownLatch loaded = new CountDownLatch(1);
    try (CuratorCache cache = CuratorCache.build(second, path)) {
      cache.listenable().addListener(CuratorCacheListener.builder().forInitialized(loaded::countDown).build());
      double startedAt = now();
      cache.start();
      loaded.await();
      return now() - startedAt;
    }
  }

  /** Without `onItem`, the queue only produces. */
  static DistributedQueue<String> queueOf(CuratorFramework client, String path, OnItem onItem) throws Exception {
    QueueConsumer<String> consumer = onItem == null ? null : new QueueConsumer<>() {
      public void consumeMessage(String text) throws Exception { onItem.run(text); }
      public void stateChanged(CuratorFramework changed, ConnectionState state) {}
    };
    DistributedQueue<String> queue =
        QueueBuilder.builder(client, consumer, TEXT, path).lockPath(path + "-locks").putInBackground(false).buildQueue();
    queue.start();
    return queue;
  }

  static double now() { return System.nanoTime() / 1e6; }

  static double median(List<Double> values) {
    Collections.sort(values);
    return values.get(values.size() / 2);
  }

  static void say(String row, double figure) { System.out.println(row + "\t" + figure); }
}
