/**
 * Curator's side of `swept-containers.test.ts`. `open KIND PATH` makes a recipe, which then lives on, and `use PATH` uses it once.
 * It answers as `CrossPeer` does, with `OPENED`, `USED` or `ERROR`.
 */
import static java.util.concurrent.TimeUnit.SECONDS;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.*;
import org.apache.curator.framework.recipes.leader.*;
import org.apache.curator.framework.recipes.locks.*;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.queue.*;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;
import org.apache.curator.x.discovery.*;

class SweptRecipes {
  static final int WAIT_S = 20;
  static final QueueSerializer<String> TEXT = new QueueSerializer<>() {
    public byte[] serialize(String text) { return text.getBytes(); }
    public String deserialize(byte[] bytes) { return new String(bytes); }
  };
  static CuratorFramework client;

  interface Work { void run() throws Exception; }

  public static void main(String[] args) throws Exception {
    client = CuratorFrameworkFactory.newClient(System.getenv("ZK_HOSTS"), new RetryNTimes(20, 250));
    client.start();
    client.blockUntilConnected();
    Map<String, Work> uses = new HashMap<>();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      try {
        if (words[0].equals("open")) uses.put(words[2], open(words[1], words[2]));
        else uses.get(words[1]).run();
        System.out.println(words[0].equals("open") ? "OPENED 0" : "USED 0");
      } catch (Exception error) {
        System.out.println("ERROR 0 " + line + ": " + error);
      }
    }
  }

  static Work open(String kind, String path) throws Exception {
    QueueBuilder<String> producer = QueueBuilder.builder(client, null, TEXT, path);
    switch (kind) {
      case "producer": {
        DistributedQueue<String> queue = started(producer.buildQueue());
        return () -> queue.put("java");
      }
      case "id-producer": {
        DistributedIdQueue<String> queue = started(producer.buildIdQueue());
        return () -> queue.put("java", "id");
      }
      case "priority-producer": {
        DistributedPriorityQueue<String> queue = started(producer.buildPriorityQueue(0));
        return () -> queue.put("java", 1);
      }
      case "delay-producer": {
        DistributedDelayQueue<String> queue = started(producer.buildDelayQueue());
        return () -> queue.put("java", System.currentTimeMillis());
      }
      case "consumer": {
        BlockingQueue<String> got = new LinkedBlockingQueue<>();
        QueueConsumer<String> consumer = new QueueConsumer<>() {
          public void consumeMessage(String text) { if (text.equals("for Java")) got.add(text); }
          public void stateChanged(CuratorFramework changed, ConnectionState state) {}
        };
        started(QueueBuilder.builder(client, consumer, TEXT, path).lockPath(path + "-locks").buildQueue());
        return () -> check(got.poll(WAIT_S, SECONDS) != null);
      }
      case "simple-queue": {
        SimpleDistributedQueue queue = new SimpleDistributedQueue(client, path);
        return () -> check(queue.poll(WAIT_S, SECONDS) != null && queue.offer("java".getBytes()));
      }
      case "mutex": return locking(new InterProcessMutex(client, path));
      case "write-lock": return locking(new InterProcessReadWriteLock(client, path).writeLock());
      case "semaphore": return locking(new InterProcessSemaphoreMutex(client, path));
      case "latch":
        return () -> {
          try (LeaderLatch latch = new LeaderLatch(client, path)) {
            latch.start();
            check(latch.await(WAIT_S, SECONDS));
          }
        };
      case "selector": {
        BlockingQueue<String> led = new LinkedBlockingQueue<>();
        return () -> {
          try (LeaderSelector selector = new LeaderSelector(client, path, new LeaderSelectorListenerAdapter() {
            public void takeLeadership(CuratorFramework leader) { led.add(path); }
          })) {
            selector.start();
            check(led.poll(WAIT_S, SECONDS) != null);
            while (selector.hasLeadership() || !selector.getParticipants().isEmpty()) Thread.sleep(10);
          }
        };
      }
      case "barrier": {
        DistributedBarrier barrier = new DistributedBarrier(client, path + "/barrier");
        return () -> {
          barrier.setBarrier();
          barrier.removeBarrier();
        };
      }
      case "double-barrier":
        return () -> {
          DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(client, path, 1);
          check(barrier.enter(WAIT_S, SECONDS) && barrier.leave(WAIT_S, SECONDS));
        };
      case "counter": {
        DistributedAtomicLong counter = new DistributedAtomicLong(client, path + "/counter", new RetryNTimes(3, 10));
        return () -> check(counter.increment().succeeded());
      }
      case "own-counter": {
        DistributedAtomicLong counter = new DistributedAtomicLong(client, path, new RetryNTimes(3, 10));
        return () -> check(counter.increment().succeeded());
      }
      case "own-barrier": {
        DistributedBarrier barrier = new DistributedBarrier(client, path);
        return () -> {
          barrier.setBarrier();
          barrier.removeBarrier();
        };
      }
      case "member":
        return () -> {
          try (GroupMember member = new GroupMember(client, path, "java")) {
            member.start();
            until(() -> member.getCurrentMembers().size() > 1 && client.checkExists().forPath(path + "/java") != null);
          }
        };
      case "discovery": {
        ServiceDiscovery<Void> discovery = ServiceDiscoveryBuilder.builder(Void.class).client(client).basePath(path).build();
        discovery.start();
        ServiceCache<Void> cache = discovery.serviceCacheBuilder().name("web").build();
        cache.start();
        return () -> {
          until(() -> !cache.getInstances().isEmpty());
          ServiceInstance<Void> instance = ServiceInstance.<Void>builder().name("web").address("127.0.0.1").build();
          discovery.registerService(instance);
          discovery.unregisterService(instance);
        };
      }
      default: throw new IllegalArgumentException(kind);
    }
  }

  static <Queue extends QueueBase<String>> Queue started(Queue queue) throws Exception {
    queue.start();
    return queue;
  }

  static Work locking(InterProcessLock lock) {
    return () -> {
      check(lock.acquire(WAIT_S, SECONDS));
      lock.release();
    };
  }

  static void until(Callable<Boolean> condition) throws Exception {
    for (int step = 0; !condition.call(); step++) {
      check(step < WAIT_S * 100);
      Thread.sleep(10);
    }
  }

  static void check(boolean holds) {
    if (!holds) throw new IllegalStateException("it has not worked in time");
  }
}
