/**
 * The module and the decorators for NestJS.
 * @module
 */
import './node-version.ts';

export {
  Cron,
  type CronOptions,
  CURATOR_LOCKS,
  CURATOR_OPTIONS,
  CuratorHealthIndicator,
  CuratorModule,
  type CuratorModuleOptions,
  getModelToken,
  getQueueToken,
  InjectLocks,
  InjectModel,
  InjectQueue,
  Leader,
  OnWorkerEvent,
  Processor,
  type ProcessorOptions,
  type RegisterQueueOptions,
  WorkerHost,
} from 'zookeeper-nestjs-ts';
