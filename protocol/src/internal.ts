/** The entry point `zookeeper-protocol-ts/internal`: what only our other packages need. Any version may change it. */

export { Asn1Value } from './asn1.ts';
export { sequence } from './der.ts';
export { HISTORY_LOST, LEASES_PATH } from './lease-promise.ts';
export { BEYOND_LIMIT, limitedMultiRequest, NO_ROOM, readReplyLimit } from './operations/limited-multi-read.ts';
export {
  lastWishOf,
  type Notice,
  noticeRecord,
  OFFERS_CODE,
  OFFERS_MAX,
  OFFERS_PATH,
  refusalOf,
  type Wish,
  wishRecord,
} from './operations/offers.ts';
export { wordsOfJvmFlags } from './properties/jvm-flags.ts';
export { BACKSLASH_REMEDY, linesWithLoneBackslash, toPropertyValue } from './properties/properties-file.ts';
export { TEST_TIME, type TestTime, type TimedHandler, type TimedSession, testTimeOf } from './test-time.ts';
export { OWN_VERSION } from './version.ts';
