import java.util.concurrent.Executors;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.*;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.*;
import org.apache.curator.framework.recipes.queue.*;
import org.apache.curator.retry.RetryForever;
import org.apache.curator.x.discovery.*;

/** Uses one recipe of each kind below /java. Each line of input makes it take a step. */
public class CuratorRecipes {
  public static void main(String[] args) throws Exception {
    var client = CuratorFrameworkFactory.newClient(args[0], 120_000, 60_000, new RetryForever(100));
    client.start();
    var waiters = Executors.newCachedThreadPool();
    var first = new LeaderLatch(client, "/java/election", "first");
    first.start();
    first.await();
    new LeaderLatch(client, "/java/election", "second").start();
    var mutex = new InterProcessMutex(client, "/java/mutex");
    mutex.acquire();
    waiters.submit(() -> { mutex.acquire(); return null; });
    var shared = new InterProcessReadWriteLock(client, "/java/shared");
    shared.readLock().acquire();
    waiters.submit(() -> { shared.writeLock().acquire(); return null; });
    var semaphore = new InterProcessSemaphoreV2(client, "/java/semaphore", 1);
    semaphore.acquire();
    waiters.submit(() -> semaphore.acquire());
    new DistributedAtomicLong(client, "/java/counter", new RetryForever(100)).add(42L);
    new DistributedBarrier(client, "/java/barrier").setBarrier();
    waiters.submit(() -> { new DistributedDoubleBarrier(client, "/java/step", 2).enter(); return null; });
    var instance = ServiceInstance.<Void>builder().name("billing").address("192.0.2.1").port(8080).build();
    ServiceDiscoveryBuilder.builder(Void.class).client(client).basePath("/java/services").thisInstance(instance).build().start();
    var jobs = QueueBuilder.builder(client, null, new QueueSerializer<byte[]>() {
      public byte[] serialize(byte[] item) { return item; }
      public byte[] deserialize(byte[] bytes) { return bytes; }
    }, "/java/jobs").buildQueue();
    jobs.start();
    jobs.put(new byte[1]);
    // As a container, the emptied queue would be deleted.
    client.create().forPath("/java/queue");
    var queue = new SimpleDistributedQueue(client, "/java/queue");
    queue.offer(new byte[1]);

    System.in.read();
    first.close();
    for (int i = 0; i < 2; i++) queue.offer(new byte[1]);
    System.in.read();
    for (int i = 0; i < 3; i++) queue.take();
    System.in.read();
    System.exit(0);
  }
}
