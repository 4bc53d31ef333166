/** The decorators, named as in `@nestjs/bullmq` and `@nestjs/schedule`. */
import { Inject, Injectable, type Scope } from '@nestjs/common';
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkFlag, checkOptions, nameOfKind } from 'zookeeper-client-ts/internal';
import type { Job, JobQueueEvents, Model, ScheduleOptions } from 'zookeeper-recipes-ts';
import { type Injected, isInjected, resolveArgument } from './injected.ts';
import type { LeaderOptions, ProcessorOptions } from './options.ts';
import { checkName } from './paths.ts';
import { addRole } from './roles.ts';
import { CURATOR_LOCKS, getModelToken, getQueueToken } from './tokens.ts';

const QUEUE_OPTIONS = new Set(['name', 'scope']);

/**
 * Lets the method `process` of a provider work on the jobs of a registered queue, as `JobQueue.work` does. A provider with
 * the scope of a request is made for each job, which is its `REQUEST`. The method may return an Observable, whose last
 * value is the job's result.
 * @param options or `{ inject, useFactory }`, which computes them from other providers
 */
export function Processor(
  queue: string | { readonly name: string; readonly scope?: Scope | undefined },
  options: ProcessorOptions | Injected<ProcessorOptions> = {},
): ClassDecorator {
  const given = typeof queue === 'object' ? queue : { name: queue };
  checkOptions('@Processor({ name, scope }, options)', given, QUEUE_OPTIONS);
  const { name, scope } = given;
  checkName('the queue of @Processor', name);
  return (target) => {
    if (scope !== undefined) Injectable({ scope })(target);
    addRole('@Processor', target.prototype, { kind: 'processor', method: 'process' }, async (module) => ({
      name,
      options: await resolveArgument(module, 'options', options),
    }));
  };
}

/** A base class for a {@link Processor}, as in `@nestjs/bullmq`. It only lets the compiler check `process`. */
export abstract class WorkerHost {
  abstract process(job: Job<unknown>): unknown;
}

/**
 * Calls a method of a {@link Processor} at an event of its queue in this process.
 *
 * | event                  | arguments                                                         |
 * | ---------------------- | ----------------------------------------------------------------- |
 * | `active`               | the job, before `process` gets it                                 |
 * | `completed`, or `done` | its `JobInfo` and its result                                      |
 * | `retrying`             | its `JobInfo`, and the error of an attempt that is not the last   |
 * | `failed`               | its `JobInfo` and the error, when it has failed for good          |
 * | `error`                | an error that no caller receives, such as that of any attempt     |
 */
export function OnWorkerEvent(event: keyof JobQueueEvents<unknown> | 'active' | 'completed'): MethodDecorator {
  return (target, method) =>
    addRole('@OnWorkerEvent', target, { kind: 'listener', method }, async () => ({
      event: event === 'completed' ? 'done' : event,
    }));
}

/** The options of `schedule`, and these. */
export interface CronOptions extends Omit<ScheduleOptions, 'cron' | 'everyMs'> {
  /**
   * All instances meet at `/schedules/<name>`, so keep it when you rename the method. A name that begins with a slash is
   * the whole path.
   */
  readonly name: string;
  /** If true, this instance leaves the ticks to others. */
  readonly disabled?: boolean | undefined;
  /** As in `@nestjs/schedule`. It changes nothing: one run always ends before the next begins. */
  readonly waitForCompletion?: true | undefined;
}

/**
 * Runs a method at each tick, on one of all instances, as `schedule` does. It gets the leadership and the tick's `Date`.
 * It may return an Observable.
 *
 * Unlike in `@nestjs/schedule`, the default time zone is UTC, a tick that throws is retried, and the latest missed tick runs.
 *
 * Each argument can be `{ inject, useFactory }`, which computes it from other providers.
 */
export function Cron(cron: string | Injected<string>, options: CronOptions | Injected<CronOptions>): MethodDecorator {
  if (typeof cron !== 'string' && !isInjected(cron)) {
    const remedy =
      typeof cron === 'object'
        ? 'for work at one time, add a job with { delayMs, id }'
        : 'for one from the configuration, pass { inject, useFactory }';
    throw new InvalidArgumentError('cron', `@Cron takes an expression, not ${nameOfKind(cron)}: ${remedy}`);
  }
  const call = `@Cron(${isInjected(cron) ? 'cron' : `'${cron}'`}, { name })`;
  const fixed = isInjected(options) ? undefined : checkCronOptions(call, options);
  return (target, method) =>
    addRole('@Cron', target, { kind: 'cron', method }, async (module) => {
      const { name, disabled, ofSchedule } =
        fixed ?? checkCronOptions(call, await resolveArgument(module, 'options', options));
      return {
        name,
        disabled,
        options: { ...ofSchedule, cron: disabled ? undefined : await resolveArgument(module, 'cron', cron) },
      };
    });
}

function checkCronOptions(call: string, options: CronOptions) {
  const { name, disabled = false, waitForCompletion = true, ...ofSchedule } = options ?? {};
  checkName(call, name);
  checkFlag('@Cron(cron, options)', 'disabled', disabled);
  if (!waitForCompletion) {
    const remedy = 'for runs side by side, let the method add a job to a queue';
    throw new InvalidArgumentError('waitForCompletion', `the runs of @Cron never overlap: ${remedy}`);
  }
  return { name, disabled, ofSchedule };
}

/**
 * Calls a method whenever this instance becomes the leader of all instances, as `lead` does.
 * It gets the leadership, and must stop its work when `leadership.signal` fires. That also fires when a shutdown begins.
 *
 * If the method returns earlier, the instance still leads. If it throws, the error is logged, and another instance leads.
 * An Observable that it returns runs until it ends, or the signal unsubscribes.
 * @param name the election lies at `/leaders/<name>`. A name that begins with a slash is the whole path
 * @param options or `{ inject, useFactory }`, which computes them from other providers
 */
export function Leader(name: string, options: LeaderOptions | Injected<LeaderOptions> = {}): MethodDecorator {
  checkName('@Leader(name)', name);
  return (target, method) =>
    addRole('@Leader', target, { kind: 'leader', method }, async (module) => ({
      name,
      options: await resolveArgument(module, 'options', options),
    }));
}

/** Injects the `JobQueue` that `CuratorModule.registerQueue` has made. */
export function InjectQueue(name: string): PropertyDecorator & ParameterDecorator {
  return Inject(getQueueToken(name));
}

/** Injects the `Live` value that `CuratorModule.registerModel` has loaded. */
export function InjectModel(model: Pick<Model<'/', unknown>, 'path'>): PropertyDecorator & ParameterDecorator {
  return Inject(getModelToken(model));
}

/** Injects the `LockManager` of the path `/locks`. */
export function InjectLocks(): PropertyDecorator & ParameterDecorator {
  return Inject(CURATOR_LOCKS);
}
