/** The `Date` header of an HTTP response, which `inject` of Fastify makes without a socket. */
import http from 'node:http';
import { wrap } from './wrap.ts';

/** The fields of Node's `OutgoingMessage` that we need. */
interface Outgoing {
  sendDate: boolean;
  _header: string;
}

/** Node keeps the text for all responses, real ones too, and renews it by a real timer. */
export function wrapDateHeader(): void {
  wrap(http.OutgoingMessage.prototype, '_storeHeader', (guest, { self, real }) => {
    const message = self as Outgoing; // the receiver of the method
    if (!message.sendDate) return real();
    message.sendDate = false;
    try {
      real();
    } finally {
      message.sendDate = true;
    }
    if (/\r\ndate:/i.test(message._header)) return undefined;
    message._header = message._header.replace('\r\n', `\r\nDate: ${new Date(guest.wallTime()).toUTCString()}\r\n`);
    return undefined;
  });
}
