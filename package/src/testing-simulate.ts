/**
 * Runs your code against freezes, kills and partitions.
 * @module
 */
import './node-version.ts';

export {
  type FaultKind,
  type FaultOptions,
  type Remote,
  type SimulatedProcess,
  type SimulatedProcessOptions,
  type SimulatedWorld,
  type SimulateOptions,
  SimulationError,
  type SimulationErrorCode,
  simulate,
} from 'zookeeper-simulator-ts';
