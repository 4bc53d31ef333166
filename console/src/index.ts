export { EmbeddedConsole } from './command/embedded.ts';
export { main } from './command/main.ts';
export { type ConsoleOptions, type RunningConsole, startConsole } from './command/start-console.ts';
