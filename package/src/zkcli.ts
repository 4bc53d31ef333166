import { main } from 'zookeeper-shell-ts';
import { hostAnyFolder } from './hosting/commands.ts';

hostAnyFolder();
// Without a listener, Node opens its debugger to every user of the machine.
process.on('SIGUSR1', () => undefined);
process.exitCode = await main(process.argv.slice(2));
