import { INSTANCE_HEADER } from '../src/api.ts';

/** Over plain HTTP, browsers have no `randomUUID`. */
export const randomId = (): string => crypto.getRandomValues(new Uint32Array(4)).join('-');

/** Names this tab in the back end. */
const page = randomId();

/** Of a mounted console: the process that serves this tab. Empty while any may. */
let instance = '';
/** If one other process gets a call this often, ours has ended. A random balancer does that to one call in 4,000. */
const MISSES_MAX = 12;

export class CallError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export async function call<Answer = void>(name: string, body: object = {}, init: RequestInit = {}): Promise<Answer> {
  const response = await send(name, { method: 'POST', body: JSON.stringify({ page, ...body }), ...init });
  if (response.ok) return response.json();
  const isOurs = response.headers.get('Content-Type')?.startsWith('text/plain');
  throw new CallError(
    response.status,
    isOurs ? await response.text() : `A proxy or the application answers with status ${response.status}.`,
  );
}

/** The URL is relative, so the page works below any base path. Status 204 says that another process got the call. */
async function send(name: string, init: RequestInit): Promise<Response> {
  const misses: string[] = [];
  for (;;) {
    const headers = { 'Content-Type': 'application/json', [INSTANCE_HEADER]: instance };
    const response = await fetch(`api/${name}`, { ...init, headers }).catch(() => {
      throw new CallError(0, 'The console does not answer.');
    });
    const answering = response.headers.get(INSTANCE_HEADER) ?? '';
    if (response.status !== 204 || answering === '') {
      if (response.ok || response.status === 503) instance = answering;
      return response;
    }
    misses.push(answering);
    if (misses.filter((each) => each === answering).length >= MISSES_MAX) instance = '';
  }
}
