/** The entry point `zookeeper-protocol-ts/internal`: what only our other packages need. */

export { Asn1Value } from './asn1.ts';
export { shareClasses } from './copies.ts';
export { sequence } from './der.ts';
export { emitWarning, surviveFailedOutput } from './failed-output.ts';
export { FOLDER_SESSION_TIMEOUT_MS } from './folder-timeout.ts';
export { toJson, withJson } from './json.ts';
export { HISTORY_LOST, LEASES_PATH, NOTHING_MORE_APPLIED } from './lease-promise.ts';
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
export { printable } from './printable.ts';
export { holdProcess, letGo, setHoldsProcess } from './process-hold.ts';
export { propertiesOfJvmFlags, wordsOfJvmFlags } from './properties/jvm-flags.ts';
export {
  BACKSLASH_REMEDY,
  linesWithLoneBackslash,
  logicalLines,
  PropertySyntaxError,
  readKey,
  readProperties,
  toPropertyValue,
} from './properties/properties-file.ts';
export { SaslConversation, SaslLogin } from './sasl/conversation.ts';
export type { SaslEnvironment } from './sasl/digest-md5.ts';
export {
  type GssContext,
  type GssProvider,
  kerberosProvider,
} from './sasl/gssapi.ts';
export { JaasError, type JaasFile, jaasAccounts, jaasCredentials, parseJaas } from './sasl/jaas.ts';
export type { SaslClientMechanism, SaslExchange, SaslServerMechanism, SaslStep } from './sasl/mechanism.ts';
export {
  problemOfAccounts,
  problemOfCredentials,
  type SaslAccounts,
  type SaslCredentials,
  toClientMechanism,
  toServerMechanism,
} from './sasl/options.ts';
export { areSimilar } from './similar-names.ts';
export { TEST_TIME, type TestTime, type TimedHandler, type TimedSession, testTimeOf } from './test-time.ts';
export { decodeText, isMisread, NOT_UTF8 } from './text.ts';
export { codeOf, errorsIn, isError, toError } from './thrown.ts';
export { OWN_VERSION } from './version.ts';
