export { CuratorModule } from './curator-module.ts';
export {
  Cron,
  type CronOptions,
  InjectLocks,
  InjectModel,
  InjectQueue,
  Leader,
  OnWorkerEvent,
  Processor,
  WorkerHost,
} from './decorators.ts';
export { CuratorHealthIndicator } from './health-indicator.ts';
export type { CuratorModuleOptions, ProcessorOptions, RegisterQueueOptions } from './options.ts';
export { CURATOR_LOCKS, CURATOR_OPTIONS, getModelToken, getQueueToken } from './tokens.ts';
