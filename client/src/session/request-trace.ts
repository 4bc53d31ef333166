/** Wire details of one request, for tracing. The session fills them in as the request proceeds. */
import type { SessionId, Xid, Zxid } from 'zookeeper-protocol-ts';

export interface RequestTrace {
  /** `host:port` that it was sent to. Undefined, like the next three, as long as it was not sent. */
  server: string | undefined;
  sessionId: SessionId | undefined;
  xid: Xid | undefined;
  /** The size of the request, including its header but not the length prefix. */
  requestBytes: number | undefined;
  /** The zxid of the reply. This field and the next two are undefined until the reply arrives. */
  zxid: Zxid | undefined;
  responseBytes: number | undefined;
  /** `OK`, or the name of the code that the server refused with (`NO_NODE`); the number of an unknown one. */
  errorCode: string | undefined;
}
