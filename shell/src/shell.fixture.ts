/** For unit tests: a shell on the fake server, and what it has printed. */
import { Writable } from 'node:stream';
import type { Transport } from 'zookeeper-client-ts';
import { FakeServer } from '../../client/src/operations/fake-server.fixture.ts';
import type { OutputForm } from './invocation.ts';
import { jsonPrinter, rawPrinter, type Streams, textPrinter } from './printer.ts';
import { Shell } from './shell.ts';

class Recording extends Writable {
  #text = '';

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#text += chunk.toString();
    done();
  }

  /** The lines since the last call. */
  take(): string[] {
    return this.takeText().split('\n').slice(0, -1);
  }

  /** All since the last call. */
  takeText(): string {
    const text = this.#text;
    this.#text = '';
    return text;
  }
}

export class ShellUnderTest {
  readonly server = new FakeServer();
  readonly output = new Recording();
  readonly error = new Recording();
  readonly shell: Shell;

  /** @param connectString hosts that begin with `down` refuse connections */
  constructor({
    form = 'text' as OutputForm,
    waitsForConnection = false,
    up = true,
    paths = [] as readonly string[],
    connectString = this.server.connectString,
    input = '',
  } = {}) {
    this.server.up = up;
    for (const path of paths) this.server.make(path);
    const options = { connectString, timeoutMs: 30_000, canBeReadOnly: false, waitsForConnection };
    const printers = { text: textPrinter, json: jsonPrinter, raw: (streams: Streams) => rawPrinter(streams, false) };
    const ports = { ...this.server.ports, transport: { connect: this.#connect } };
    this.shell = new Shell(options, printers[form](this), { ports, readInput: async () => Buffer.from(input) });
  }

  readonly #connect: Transport['connect'] = (address, handler) => {
    if (!address.host.startsWith('down')) return this.server.ports.transport.connect(address, handler);
    this.server.clock.soon(() => handler.onClose(new Error(`connect ECONNREFUSED ${address.host}`)));
    return { write: () => undefined, close: () => undefined };
  };

  /** Does a line while as much time passes as it needs, and takes what was printed. */
  async type(line: string): Promise<{ out: string[]; err: string[] }> {
    const done = this.shell.execute(line);
    await this.server.clock.advance(1000);
    await done;
    return this.printed();
  }

  printed(): { out: string[]; err: string[] } {
    return { out: this.output.take(), err: this.error.take() };
  }

  /** Connected, and nothing printed yet. */
  async connected(): Promise<this> {
    await this.server.clock.advance(1000);
    this.printed();
    return this;
  }
}
