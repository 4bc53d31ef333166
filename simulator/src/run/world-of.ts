/** The `world` that the test's body gets. It checks the arguments, and passes each call on. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, nameOfKind, optionNames } from 'zookeeper-client-ts/internal';
import type { FaultOptions, Remote, SimulatedProcess, SimulatedProcessOptions, SimulatedWorld } from '../api.ts';
import { checkMs } from '../arguments.ts';
import { SimulationError } from '../simulation-error.ts';
import type { Checks } from './checks.ts';
import { FAULT_KINDS, type PlannedFault } from './fault-plan.ts';
import { Faults, type ProcessFault } from './faults.ts';
import { OpenWaits } from './open-waits.ts';
import type { Scene } from './scene.ts';
import { Servers } from './servers.ts';
import { Services } from './services.ts';
import { toText } from './story.ts';
import { RESTART_MS, Supervisor } from './supervisor.ts';

const WITHIN_MS_DEFAULT = 120_000;
const FAULT_OPTIONS = optionNames<keyof FaultOptions>({ forMs: true, kinds: true });
const PROCESS_OPTIONS = optionNames<keyof SimulatedProcessOptions>({
  env: true,
  args: true,
  restartOnCrash: 'flag',
  mayListen: 'flag',
});

interface Parts {
  readonly world: SimulatedWorld;
  readonly faults: Faults;
  readonly waits: OpenWaits;
  /** Call it when the body has returned. It fails a run that has ended too early. */
  readonly onEnd: () => void;
}

export function worldOf(scene: Scene, checks: Checks, plan: readonly PlannedFault[] | undefined): Parts {
  const waits = new OpenWaits(scene);
  const servers = new Servers(scene);
  const services = new Services(scene);
  const supervisors: Supervisor[] = [];
  const faults = new Faults({ scene, servers, services, supervisors, plan });
  /** A promise of an ended run would never settle. */
  const whileRunning =
    <Arguments extends unknown[], Result>(call: (...args: Arguments) => Result) =>
    (...args: Arguments): Result => {
      if (!scene.body.isDead) return call(...args);
      throw new SimulationError('REFUSED', 'this run has ended: use a world only inside the function that gets it');
    };

  const toHandle = (supervisor: Supervisor): SimulatedProcess => {
    const striker = (kind: ProcessFault, name: string, msDefault?: number) =>
      whileRunning((given: number | undefined = msDefault) => {
        const ms = checkMs(name, given, { mayBeEndless: true });
        return scene.until((done) => faults.strike(kind, supervisor, ms, done));
      });
    return {
      name: supervisor.name,
      output: supervisor.output,
      get state() {
        return supervisor.state;
      },
      freeze: striker('freeze', 'ms'),
      cutOff: striker('cutOff', 'ms'),
      kill: striker('kill', 'downMs', RESTART_MS),
      sigterm: striker('sigterm', 'downMs', RESTART_MS),
    };
  };

  const unleash = async (options: FaultOptions) => {
    const { forMs, kinds } = checkFaults(options);
    await scene.until((done) => faults.unleash(forMs, kinds, done));
  };

  const world: SimulatedWorld = {
    seed: scene.world.seed,
    ensemble: whileRunning((size: number) => waits.follow('world.ensemble(…)', servers.start(size))),
    // `Services` makes a remote function of each method.
    service: whileRunning(<T extends object>(name: string, methods: T) => services.add(name, methods) as Remote<T>),
    process: whileRunning((name: string, main: (() => unknown) | URL, options: SimulatedProcessOptions = {}) => {
      checkProcess(main, options);
      scene.claimName(name);
      const supervisor = new Supervisor(scene, { ...options, name, main }, () => faults.isActive);
      supervisors.push(supervisor);
      return toHandle(supervisor);
    }),
    always: whileRunning(checks.always.bind(checks)),
    sometimes: whileRunning(checks.sometimes.bind(checks)),
    eventually: whileRunning((name, condition, withinMs = WITHIN_MS_DEFAULT) =>
      waits.follow(`world.eventually(${toText(name)}, …)`, checks.eventually(name, condition, withinMs)),
    ),
    faults: whileRunning((options: FaultOptions) => waits.follow('world.faults(…)', unleash(options))),
  };
  const onEnd = () => {
    waits.onEnd();
    faults.onEnd();
    checkStarts(scene, supervisors);
  };
  return { world, faults, waits, onEnd };
}

function checkStarts(scene: Scene, supervisors: readonly Supervisor[]): void {
  const remedy = 'Wait for its work, with await world.eventually(…) or await world.faults(…).';
  for (const { name, hasRun, keepsFailing } of supervisors) {
    if (keepsFailing)
      scene.doubts.add(`the process ${name} fails again and again, so it may never have done its work.`);
    if (hasRun) continue;
    const text = `the test ends before the process ${name} has started. ${remedy}`;
    if (supervisors.some((other) => other.hasRun)) scene.doubts.add(text);
    else scene.fail({ code: 'CHECK_FAILED', text, signature: 'no start' });
  }
}

function checkProcess(main: unknown, options: SimulatedProcessOptions): void {
  if (typeof main !== 'function' && Reflect.get(Object(main), 'protocol') !== 'file:') {
    const remedy = `pass a function, or a file's URL such as new URL('./main.js', import.meta.url)`;
    throw new InvalidArgumentError('main', `${remedy}, not ${nameOfKind(main)}`);
  }
  checkOptions('world.process(name, main, options)', options, PROCESS_OPTIONS);
  const { env = {}, args = [] } = options;
  const areTexts = (values: unknown) => Array.isArray(values) && values.every((value) => typeof value === 'string');
  if (typeof env !== 'object' || env === null || !areTexts(Object.values(env))) {
    throw new InvalidArgumentError('env', 'pass an object whose values are strings');
  }
  if (!areTexts(args)) throw new InvalidArgumentError('args', 'pass a list of strings');
}

function checkFaults(options: FaultOptions) {
  checkOptions('world.faults(options)', options, FAULT_OPTIONS);
  const { forMs, kinds = FAULT_KINDS } = options;
  if (!Array.isArray(kinds) || kinds.length === 0 || !kinds.every((kind) => FAULT_KINDS.includes(kind))) {
    throw new InvalidArgumentError('kinds', `pass a list of some of these: ${FAULT_KINDS.join(', ')}`);
  }
  return { forMs: checkMs('forMs', forMs), kinds };
}
