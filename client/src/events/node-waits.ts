/**
 * Node's `events.once` and `events.on` take each `error` event for the end of their emitter, and `events.on` calls its
 * `pause` and `resume` to hold events back. Those words mean other things here, and only the stack tells who is calling.
 */

const FRAMES = 16;

/** Whether one of those two is making the present call. Neither calls a program's code. */
export function isCalledByNodeWait(): boolean {
  const limit = Error.stackTraceLimit;
  Reflect.set(Error, 'stackTraceLimit', FRAMES);
  const { stack } = new Error();
  Reflect.set(Error, 'stackTraceLimit', limit);
  return /at (\w+\.)?(once|on|eventHandler|next) \(node:events:/.test(String(stack));
}

/** Whether Node adds this listener to end a wait for another event. */
export const endsNodeWait = (event: PropertyKey, { name }: { readonly name: string }): boolean =>
  event === 'error' && (name === 'errorListener' || name === 'errorHandler') && isCalledByNodeWait();
