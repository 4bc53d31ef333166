/** The check before `npm run bench -- day --apache`. */
import { spawnSync } from 'node:child_process';
import { ask, classPath, MeasuredServer } from '../servers.ts';

/**
 * Starts one of Apache's servers and asks it. Only a start shows whether the class path has all dependencies.
 *
 * @throws Error with a message for the user
 */
export async function apacheVersion(): Promise<string> {
  if (spawnSync('java', ['-version']).status !== 0) {
    throw new Error("--apache needs a working java in PATH. Install Debian's default-jre-headless.");
  }
  await using server = await MeasuredServer.start('Apache ZooKeeper').catch((cause: unknown) => {
    throw new Error(
      `--apache: Apache ZooKeeper does not start with the class path "${classPath}".\n` +
        "Install Debian's libzookeeper-java, or set JAVA_CLASS_PATH to ZooKeeper's jars and their dependencies.",
      { cause },
    );
  });
  return /version: ([\d.]+)/.exec((await ask(server.port, 'srvr')) ?? '')?.[1] ?? 'of an unknown version';
}
