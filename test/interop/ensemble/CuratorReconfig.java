import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.data.Stat;

/** Adds a server with Apache Curator, and prints the new list. Arguments: a connect string, and a server line. */
public class CuratorReconfig {
  public static void main(String[] args) throws Exception {
    try (CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], new RetryNTimes(3, 500))) {
      client.start();
      Stat stat = new Stat();
      client.getConfig().storingStatIn(stat).forEnsemble();
      System.out.println(new String(client.reconfig().joining(args[1]).fromConfig(stat.getMzxid()).forEnsemble()));
    }
  }
}
