import { expect, it, vi } from 'vitest';
import { ErrorCode, EventType, JuteReader, KeeperState } from 'zookeeper-protocol-ts';
import { OFFERS_PATH } from 'zookeeper-protocol-ts/internal';
import { OfferLine } from './offer-line.ts';
import type { SessionRequest } from './request/session-request.ts';

const NOTHING = new JuteReader(new Uint8Array());
const WISH = { upTo: 1, spares: 0, useMs: 100 };

function afterInquiry(code: number, type?: EventType) {
  const [sent, onFailure] = [[] as SessionRequest[], vi.fn()];
  const line = new OfferLine((request) => sent.push(request));
  line.inquire(vi.fn(), onFailure);
  if (type !== undefined) line.onEvent({ type, state: KeeperState.SyncConnected, path: OFFERS_PATH }, NOTHING);
  sent.pop()?.onReply(code, NOTHING);
  return { line, sent, onFailure };
}

it('a znode at the path of the inquiry does not count as offers', () => {
  const { line } = afterInquiry(ErrorCode.OK, EventType.NodeCreated);
  expect([line.hasOffers, line.open('/q', vi.fn())]).toEqual([false, undefined]);
});

it('a throttled inquiry fails, so that its caller pauses', () => {
  const { line, onFailure } = afterInquiry(ErrorCode.THROTTLED_OP);
  expect([line.hasOffers, onFailure.mock.lastCall?.[0].code]).toEqual([undefined, 'THROTTLED_OP']);
});

it('an asker sends nothing after its connection has ended', () => {
  const [{ line, sent }, onNotice] = [afterInquiry(ErrorCode.NO_NODE, EventType.None), vi.fn()];
  const asker = line.open('/q', onNotice);
  asker?.wish(WISH);
  line.onDisconnected();
  asker?.wish(WISH);
  asker?.close();
  expect([sent.length, onNotice.mock.calls, line.open('/q', onNotice)]).toEqual([1, [[undefined]], undefined]);
});
