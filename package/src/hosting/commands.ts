import { ANY_FOLDER, allowHosting } from 'zookeeper-client-ts/internal';

/** Lets a command host the folders that it is given. It loads the server only then, so it starts no later. */
export function hostAnyFolder(): void {
  allowHosting(ANY_FOLDER, async (folder) => (await import('./start-host.ts')).startHost(folder, 'command'));
}
