/** Gives a session its signs, and lends them what they need of it. */
import { toHex } from 'zookeeper-protocol-ts';
import { closeDead } from '../crash/close-dead.ts';
import { CrashFolder } from '../crash/crash-folder.ts';
import type { CrashOption } from '../crash/crash-option.ts';
import { messageOf } from '../errors/failure.ts';
import { FolderSession } from '../folder/folder-session.ts';
import type { SessionSign } from '../folder/session-sign.ts';
import { namesFolder } from '../session/connect-string.ts';
import type { Transport } from '../session/ports.ts';
import type { Session } from '../session/session.ts';
import type { SessionKey } from '../session/session-options.ts';
import { tcpTransport } from '../transport/tcp-transport.ts';
import type { Report } from './report-option.ts';

interface SignOwner {
  readonly connectString: string;
  readonly transport: Transport;
  readonly crashOption: CrashOption | undefined;
  readonly report: Report | undefined;
  warn(line: string): void;
  /** Runs a call into the program in order with the session's events. */
  deliver(call: () => void): void;
  session(): Session;
  servers(): readonly string[];
  /** Whether it is connected to a server with a quorum, and not closing. */
  isServed(): boolean;
  sync(): Promise<unknown>;
}

export function toSigns(owner: SignOwner): readonly SessionSign[] {
  const { crashOption, warn, deliver, servers, sync, report = (error) => warn(messageOf(error)) } = owner;
  const folder = new FolderSession({
    // Behind a custom transport, the folder may be that of another machine, or a simulated one.
    isLocal: owner.transport.connect === tcpTransport.connect,
    report: (error) => deliver(() => report(error, {})),
    abandon: () => deliver(() => owner.session().abandon()),
  });
  // The host of a shared folder sees each death itself.
  if (crashOption === undefined || namesFolder(owner.connectString)) return [folder];
  const close = (dead: SessionKey) =>
    closeDead(dead, owner.session(), () =>
      deliver(() => warn(`closing the session ${toHex(dead.id)}, because its process has died`)),
    );
  return [folder, new CrashFolder({ ...crashOption, servers, sync, warn, close, canClose: owner.isServed })];
}
