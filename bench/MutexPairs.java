/*
 * Takes and releases a free InterProcessMutex of Java Curator. For each input line "HOST:PORT MILLISECONDS", it prints
 * the pairs per second. `recipes-mutex.ts` runs it.
 */
import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryOneTime;

class MutexPairs {
  static InterProcessMutex mutexOn(String hosts) {
    CuratorFramework client = CuratorFrameworkFactory.newClient(hosts, 30000, 10000, new RetryOneTime(100));
    client.start();
    return new InterProcessMutex(client, "/curator");
  }

  public static void main(String[] args) throws Exception {
    Map<String, InterProcessMutex> mutexes = new HashMap<>();
    for (Scanner orders = new Scanner(System.in); orders.hasNext(); ) {
      InterProcessMutex mutex = mutexes.computeIfAbsent(orders.next(), MutexPairs::mutexOn);
      long nanos = orders.nextLong() * 1_000_000;
      long startedAt = System.nanoTime();
      long pairs = 0;
      for (; System.nanoTime() - startedAt < nanos; pairs++) {
        mutex.acquire();
        mutex.release();
      }
      System.out.println(pairs * 1e9 / (System.nanoTime() - startedAt));
    }
    System.exit(0);
  }
}
