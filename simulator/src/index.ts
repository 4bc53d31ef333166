export type {
  FaultKind,
  FaultOptions,
  Remote,
  SimulatedProcess,
  SimulatedProcessOptions,
  SimulatedWorld,
  SimulateOptions,
} from './api.ts';
export { simulate } from './simulate.ts';
export { SimulationError, type SimulationErrorCode } from './simulation-error.ts';
