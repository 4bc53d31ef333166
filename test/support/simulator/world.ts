import { World as SimulatedWorld, type WorldOptions } from '../../../simulator/src/machine/world.ts';
import { NondeterminismTrap } from './nondeterminism-trap.ts';

/** The world for our own code, which must see the machine only through its ports. */
export class World extends SimulatedWorld {
  constructor(options: Omit<WorldOptions, 'guard'>) {
    super({ ...options, guard: new NondeterminismTrap() });
  }
}
