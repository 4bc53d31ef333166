import type { Content, Payload } from '../api.ts';
import { textOf, UNZIPPED_BYTES_MAX, unzip } from './content.ts';
import { looksSecret, maskSecrets } from './secrets.ts';

/** Masking takes time, and in `zkserver` that is the server's time. So a list leaves large values to the entry's page. */
const LIMITS = {
  list: { bytes: 65_536, characters: 400, textCharacters: 4000, hexBytes: 32 },
  entry: { bytes: UNZIPPED_BYTES_MAX, characters: 200_000, textCharacters: 200_000, hexBytes: 4096 },
};

/** Turns the data of one list into what the page gets. Hidden secrets stay in the back end. */
export class Display {
  /** Of all that it has displayed. */
  secrets: Content['secrets'] = 'none';
  readonly #path: string;
  readonly #revealsSecrets: boolean;
  readonly #limits: (typeof LIMITS)['list'];
  #bytesLeft = UNZIPPED_BYTES_MAX;

  /** @param path of the recipe. If it looks secret, so does all its data. */
  constructor(path: string, { revealsSecrets, of }: { revealsSecrets: boolean; of: keyof typeof LIMITS }) {
    this.#path = path;
    this.#revealsSecrets = revealsSecrets;
    this.#limits = LIMITS[of];
  }

  bytes(stored: Uint8Array): Payload {
    const data = Buffer.from(stored.buffer, stored.byteOffset, stored.length);
    const bytesMax = Math.min(this.#limits.bytes, this.#bytesLeft);
    const { unzipped, isTooLarge } = unzip(data, Math.max(1, bytesMax));
    // Unzipping has cost this much, even though it gave up.
    if (isTooLarge) this.#bytesLeft -= bytesMax;
    const plain = unzipped ?? data;
    const payload = isTooLarge ? without('large') : this.#show(plain, textOf, this.#limits.characters);
    return { ...payload, bytes: data.length, isUnzipped: unzipped !== undefined };
  }

  /** For text that may have control characters, such as an error with colours. */
  text(text: string): Payload {
    const data = Buffer.from(text);
    return { ...this.#show(data, () => text, this.#limits.textCharacters), bytes: data.length, isUnzipped: false };
  }

  /** Masks before it cuts: JSON without its end would not be recognized. */
  #show(
    data: Buffer,
    toText: (data: Buffer) => string | undefined,
    characters: number,
  ): Pick<Payload, 'form' | 'text' | 'isCut'> {
    const { bytes, hexBytes } = this.#limits;
    if (data.length > Math.min(bytes, this.#bytesLeft)) return without('large');
    this.#bytesLeft -= data.length;
    const text = toText(data);
    const whole = text ?? data.toString();
    const masked = looksSecret(this.#path) ? '' : maskSecrets(whole);
    if (masked !== whole) this.secrets = this.#revealsSecrets ? 'shown' : 'hidden';
    const shown = this.#revealsSecrets ? whole : masked;
    if (shown !== whole && (text === undefined || shown === '')) return without('secret');
    if (text !== undefined) return { form: 'text', text: shown.slice(0, characters), isCut: shown.length > characters };
    return {
      form: 'hex',
      text: data.toString('hex', 0, hexBytes).replace(/..\B/g, '$& '),
      isCut: data.length > hexBytes,
    };
  }
}

const without = (form: 'large' | 'secret') => ({ form, text: '', isCut: false });
