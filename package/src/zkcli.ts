/** `zkcli` with the commands that need recipes. Each of them is loaded when it is used, so the others start no later. */
import { main } from 'zookeeper-client-ts/zkcli/internal';
import { recipeCommands } from 'zookeeper-console-ts/shell';
import { hostAnyFolder } from './hosting/commands.ts';

hostAnyFolder();
// Without a listener, Node opens its debugger to every user of the machine.
process.on('SIGUSR1', () => undefined);
process.exitCode = await main(process.argv.slice(2), recipeCommands);
