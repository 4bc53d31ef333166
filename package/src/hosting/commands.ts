import { ANY_FOLDER, allowHosting } from 'zookeeper-client-ts/internal';
import { refuseMissingFolder } from 'zookeeper-shell-ts/tools';

/** Lets a command host the folders that it is given. It loads the server only then, so it starts no later. */
export function hostAnyFolder(): void {
  allowHosting(ANY_FOLDER, async (folder) => {
    refuseMissingFolder(folder);
    await (await import('./start-host.ts')).startHost(folder, 'command');
  });
}
