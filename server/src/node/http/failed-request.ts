import type { ServerResponse } from 'node:http';

/** Ends the response to a request whose code has failed, in whatever state that code has left it. Never throws. */
export function endAsFailed(response: ServerResponse, what: string): void {
  // The connection may serve another request by now.
  if (response.writableEnded) return;
  try {
    for (const name of response.getHeaderNames()) if (name.startsWith('content-')) response.removeHeader(name);
    // An error in `process.nextTick` leaves the connection's parser broken, so the next request needs another one.
    response.writeHead(500, 'Internal Server Error', { 'Content-Type': 'text/plain', Connection: 'close' });
    response.end(`${what} failed: see the server's log\n`);
  } catch {
    // The headers are sent already. A cut connection tells the caller that the answer is incomplete.
    response.destroy();
  }
}
