/** A value that follows async work. It stands here because it is part of the machine. */
export { AsyncLocalStorage } from 'node:async_hooks';
