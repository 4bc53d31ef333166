/** Names this tab in the back end. */
const page = crypto.randomUUID();

export class CallError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The URL is relative, so the page works below any base path. */
export async function call<Answer = void>(name: string, body: object = {}, init: RequestInit = {}): Promise<Answer> {
  const request = {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ page, ...body }),
  };
  const response = await fetch(`api/${name}`, { ...request, ...init }).catch(() => {
    throw new CallError(0, 'The console does not answer.');
  });
  if (response.ok) return response.json();
  const isOurs = response.headers.get('Content-Type')?.startsWith('text/plain');
  throw new CallError(
    response.status,
    isOurs ? await response.text() : `A proxy answers with status ${response.status}.`,
  );
}
