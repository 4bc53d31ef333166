export {
  PersistentWatcher,
  type PersistentWatcherEvents,
  type PersistentWatcherOptions,
} from '../cache/persistent-watcher.ts';
