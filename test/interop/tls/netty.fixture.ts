import { whyNoApacheZooKeeper, whyNotWithout } from '../../support/apache/apache-zookeeper.ts';

const JARS = 'all buffer codec common handler resolver transport transport-native-epoll transport-native-unix-common'
  .split(' ')
  .map((name) => `/usr/share/java/netty-${name}.jar`);

/** A JVM flag. Debian's zookeeper.jar does not name all parts of Netty that TLS needs. */
export const WITH_NETTY = `-Xbootclasspath/a:${JARS.join(':')}`;

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped, TLS beside Java: ${missing}`);
export const lacksJavaTls = (missing ?? whyNotWithout('TLS beside Java', JARS)) !== undefined;
