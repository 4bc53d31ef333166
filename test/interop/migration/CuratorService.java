import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import sun.misc.Signal;

/** The service of migration.test.ts on Java Curator. Arguments: connect string, id. */
public class CuratorService {
  public static class Details {
    public String owner;
  }

  public static void main(String[] args) throws Exception {
    var id = args[1];
    var stop = new CountDownLatch(1);
    Signal.handle(new Signal("TERM"), signal -> stop.countDown());
    var details = new Details();
    details.owner = id;
    var instance = ServiceInstance.<Details>builder().name("web").id(id).address("127.0.0.1").payload(details).build();
    try (var client = CuratorFrameworkFactory.newClient(args[0], new ExponentialBackoffRetry(1000, 3));
        var discovery = ServiceDiscoveryBuilder.builder(Details.class).client(client).basePath("/services").build();
        var latch = new LeaderLatch(client, "/leader", id)) {
      client.start();
      // No discovery.start(): its listener deletes and recreates the instance at CONNECTED, which may come after this registration.
      discovery.registerService(instance);
      say(id, "registered");
      latch.start();
      var mutex = new InterProcessMutex(client, "/lock");
      var isLeader = false;
      while (stop.getCount() > 0) {
        if (latch.hasLeadership() != isLeader) {
          isLeader = !isLeader;
          say(id, isLeader ? "leads" : "resigns");
        }
        mutex.acquire();
        say(id, "locks");
        var owners = discovery.queryForInstances("web").stream().map(each -> each.getPayload().owner);
        say(id, "sees " + owners.collect(Collectors.joining(" ")));
        stop.await(20, TimeUnit.MILLISECONDS);
        say(id, "unlocks");
        mutex.release();
      }
      if (isLeader) say(id, "resigns");
      say(id, "leaves");
    }
  }

  /** One write for each line: other processes append to the same file. */
  private static void say(String id, String text) {
    System.out.print(id + " " + text + "\n");
  }
}
