/** All places, and what the published types take without calling a program's code for its own sake. */
import { FUNCTION_PLACES } from './function-places.fixture.ts';
import { LISTENER_PLACES } from './listener-places.fixture.ts';
import { WORK_PLACES } from './work-places.fixture.ts';

export const PLACES = [...WORK_PLACES, ...LISTENER_PLACES, ...FUNCTION_PLACES];

/** Published names without a row, by the reason. */
export const WITHOUT_ROW: Record<string, RegExp> = {
  'it only describes the values that Jsonified changes': /^Parsed\b/,
  'a port stands for the machine': /^(Clock|Timer|Transport|Connection|ConnectionHandler|Ports)\./,
  'it is the random source of the client': /\(_?random\)$|^RetryContext\.random$/,
  'a program passes on what it has got from us':
    /^(Consumable|ConsumableQueue|FollowUpQueue|Held|InterProcessLock|QueueMessage)\./,
  'ownedKeys$ takes the handle of shards, which it has got from us': /^ShardsHandle\.(?!on\()/,
  'it is a part of our own that a constructor or a deprecated export shows':
    /^(Add|AnyFunction|Attempt)$|^(Arithmetic|CallTerms|Caller|FairLockOptions|Grant|NamingOptions|OperationScope|PendingAdd|RetryingCaller|ServiceCacheParts)\.|^(\w+Builder|EventSource|onAbort|startLimit)\b|^SharedCountReader\.on\(/,
  'once and addListener call on, whose events have their rows': /^ListenerOf$|^Listenable\.on\(/,
  'it is called as a logger': /^(pinoLogger|winstonLogger)\(/,
  'the program calls it itself': /^SpanMessage\.runInContext\(/,
};
