/** Strikes processes and servers: where the test says so, and where the plan does. */
import type { FaultKind } from '../api.ts';
import type { Guest } from '../guest/guest.ts';
import { type PlannedFault, planFaults } from './fault-plan.ts';
import type { Scene } from './scene.ts';
import { type Servers, toSessionTimeoutMs } from './servers.ts';
import type { Services } from './services.ts';
import { toSeconds } from './story.ts';
import type { Supervisor } from './supervisor.ts';

export type ProcessFault = 'freeze' | 'kill' | 'sigterm' | 'cutOff';

/** Lengths are measured in this where no client has named a session timeout. */
const TIMEOUT_MS_DEFAULT = 10_000;
/** A request has reached its server by then, or not. */
const IN_FLIGHT_MS_MAX = 4;

interface Parts {
  readonly scene: Scene;
  readonly servers: Servers;
  readonly services: Services;
  readonly supervisors: readonly Supervisor[];
  /** Strikes instead of the drawn faults. */
  readonly plan: readonly PlannedFault[] | undefined;
}

export class Faults {
  /** The planned faults that have struck, in that order. */
  readonly struck: PlannedFault[] = [];
  readonly #parts: Parts;
  /** The kinds that the calls of `faults` have allowed. */
  readonly #allowed = new Set<FaultKind>();
  #roundCount = 0;
  #activeCount = 0;
  /** Aimed faults whose time has come, oldest first. Each counts the calls that it still lets pass. */
  readonly #lurking = new Map<Armed, number>();

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.scene.afterRequest = (guest, request) => void this.#onSent(guest, 'request', ` at its ${request}`);
    parts.services.afterCall = (guest) => this.#onSent(guest, 'call', '');
  }

  get isActive(): boolean {
    return this.#activeCount > 0;
  }

  /** The body has ended. */
  onEnd(): void {
    const { scene, supervisors } = this.#parts;
    const isOnProcess = (kind: FaultKind) => !kind.startsWith('server');
    const needsProcess = supervisors.length > 0 && [...this.#allowed].some(isOnProcess);
    if (this.#allowed.size === 0 || this.struck.some(({ kind }) => !needsProcess || isOnProcess(kind))) return;
    const remedy = 'Start servers and processes first, keep them running, and check forMs and kinds.';
    scene.doubts.add(`no fault of world.faults has struck${needsProcess ? ' a process' : ''}. ${remedy}`);
  }

  /** Calls back when `forMs` is over, and the planned faults have healed. */
  unleash(forMs: number, kinds: readonly FaultKind[], done: () => void): void {
    const { scene, servers, services, plan } = this.#parts;
    for (const kind of kinds) this.#allowed.add(kind);
    const hasServices = services.count > 0;
    const serversMin: Partial<Record<FaultKind, number>> = { cutOff: 1, disconnect: 1, serverCrash: 1, serverSplit: 2 };
    const possible = kinds.filter(
      (kind) => servers.names.length >= (serversMin[kind] ?? 0) && (hasServices || kind !== 'slowCall'),
    );
    const round = { index: this.#roundCount++, forMs, kinds: possible, hasServices };
    const planned = plan?.filter((fault) => fault.round.index === round.index) ?? planFaults(scene.world.seed, round);
    let openCount = 1;
    const onEnded = () => {
      if (--openCount === 0) done();
    };
    const hold = () => {
      openCount++;
      return onEnded;
    };
    const armed = planned.map((fault) => ({ ...fault, hold }));
    for (const fault of armed) scene.later(fault.afterMs, () => this.#onDue(fault));
    scene.later(forMs, () => {
      for (const fault of armed) this.#lurking.delete(fault);
      onEnded();
    });
  }

  /** @param moment words for the story */
  strike(kind: ProcessFault, victim: Supervisor, ms: number, healed: () => void, moment = ''): void {
    const { servers } = this.#parts;
    const { name } = victim;
    const time = Number.isFinite(ms) ? toSeconds(ms) : 'ever';
    switch (kind) {
      case 'freeze':
        return this.#last(name, `freezes${moment} for ${time}`, { ms, heal: victim.freeze(), healed });
      case 'cutOff':
        return this.#last(name, `is cut off${moment} for ${time}`, { ms, heal: servers.isolate(name), healed });
      case 'kill':
        return victim.stop('SIGKILL', ms, this.#begin(name, `is killed${moment}`, healed));
      case 'sigterm':
        return victim.stop('SIGTERM', ms, this.#begin(name, `gets SIGTERM${moment}`, healed));
    }
  }

  #onDue(fault: Armed): void {
    if (fault.aim !== undefined) return void this.#lurking.set(fault, fault.aim.skips);
    if (fault.kind === 'serverCrash' || fault.kind === 'serverSplit') return this.#strikeServer(fault);
    const running = this.#parts.supervisors.filter(({ state }) => state === 'running');
    const victim = running[fault.choice % running.length];
    if (victim !== undefined) this.#strikeProcess(fault, victim, '');
  }

  /** @returns how much longer the call takes, ms */
  #onSent(guest: Guest, what: 'call' | 'request', moment: string): number {
    if (this.#lurking.size === 0) return 0;
    const { scene, supervisors } = this.#parts;
    const victim = supervisors.find((supervisor) => supervisor === guest.parent);
    if (victim?.state !== 'running') return 0;
    for (const [fault, skips] of this.#lurking) {
      if (fault.aim?.at !== what) continue;
      this.#lurking.set(fault, skips - 1);
      if (skips > 0) continue;
      this.#lurking.delete(fault);
      if (fault.kind === 'slowCall') return this.#slowDown(fault, victim);
      // The process finishes its event first, and its message leaves.
      const onEnded = fault.hold();
      scene.later(what === 'request' ? fault.choice % IN_FLIGHT_MS_MAX : 0, () => {
        if (victim.state === 'running') this.#strikeProcess(fault, victim, moment);
        onEnded();
      });
      return 0;
    }
    return 0;
  }

  #slowDown(fault: Armed, { name }: Supervisor): number {
    const ms = this.#lengthMs(fault, name);
    this.#last(name, `its call takes ${toSeconds(ms)} to arrive`, { ms, healed: this.#count(fault) });
    return ms;
  }

  #strikeProcess(fault: Armed, victim: Supervisor, moment: string): void {
    const { kind } = fault;
    const healed = this.#count(fault);
    if (kind !== 'disconnect') {
      // The other kinds have their own methods.
      return this.strike(kind as ProcessFault, victim, this.#lengthMs(fault, victim.name), healed, moment);
    }
    this.#parts.scene.world.network.resetConnections(victim.name);
    this.#begin(victim.name, `loses its connections${moment}`, healed)();
  }

  #strikeServer(fault: Armed): void {
    const { servers } = this.#parts;
    const name = servers.names[fault.choice % servers.names.length] ?? '';
    const ms = this.#lengthMs(fault, undefined);
    const losesPower = fault.choice >= 2 ** 31;
    const heal = fault.kind === 'serverSplit' ? servers.isolate(name) : servers.crash(name, { losesPower });
    if (heal === undefined) return;
    const crash = losesPower ? 'loses its power' : 'is killed, and stays down';
    const what = fault.kind === 'serverSplit' ? 'is split from the other servers' : crash;
    this.#last(name, `${what} for ${toSeconds(ms)}`, { ms, heal, healed: this.#count(fault) });
  }

  #count({ hold, ...fault }: Armed): () => void {
    this.struck.push(fault);
    return hold();
  }

  #lengthMs({ length }: Armed, victim: string | undefined): number {
    const timeouts = this.#parts.scene.sessionTimeoutsMs;
    const longest = [...timeouts.values()].reduce((a, b) => Math.max(a, b), 0) || TIMEOUT_MS_DEFAULT;
    return Math.ceil(length * toSessionTimeoutMs(timeouts.get(victim ?? '') ?? longest));
  }

  #last(who: string, text: string, { ms, heal, healed }: { ms: number; heal?: () => void; healed: () => void }): void {
    const { scene } = this.#parts;
    const end = this.#begin(who, text, healed);
    scene.later(ms, () => {
      if (heal !== undefined) scene.tell(who, 'healing', 'is back to normal');
      heal?.();
      end();
    });
  }

  /** @returns what to call when the fault has healed */
  #begin(who: string, text: string, healed: () => void): () => void {
    this.#parts.scene.tell(who, 'fault', text);
    this.#activeCount++;
    for (const supervisor of this.#parts.supervisors) supervisor.onFault();
    return () => {
      this.#activeCount--;
      healed();
    };
  }
}

interface Armed extends PlannedFault {
  /** Keeps the call of `faults` open until the result is called. */
  readonly hold: () => () => void;
}
