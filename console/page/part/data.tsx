import { useMemo, useState } from 'preact/hooks';
import type { Value } from '../../src/api.ts';
import { fromBase64, hexDump, indentJson, isBinary, toText } from '../bytes.ts';
import { Choices, Notice } from './controls.tsx';

/** Laying out a megabyte takes long, so the rest waits for a click. */
const FIRST = { characters: 32_768, bytes: 4096 };
const LABELS: Readonly<Record<string, string>> = { text: 'Text', json: 'JSON', hex: 'Hex', unzipped: 'Unzipped' };

/** The forms that the value has, the best one first. Bytes are shown as hex. */
function formsOf({ base64, unzipped, secrets }: Value): Map<string, string | Uint8Array> {
  const bytes = fromBase64(base64);
  const text = toText(bytes);
  const json = indentJson(text);
  const forms = new Map<string, string | Uint8Array>();
  if (unzipped !== undefined) {
    const inner = fromBase64(unzipped);
    const innerText = toText(inner);
    forms.set('unzipped', isBinary(innerText) ? inner : (indentJson(innerText) ?? innerText));
  }
  if (json !== undefined) forms.set('json', json);
  if (!isBinary(text)) forms.set('text', text);
  if (secrets !== 'hidden') forms.set('hex', bytes);
  return forms.set('text', text);
}

export function Data({ value, as, onReveal }: { value: Value; as: string; onReveal(reveals: boolean): void }) {
  const [showsAll, setShowsAll] = useState(false);
  const forms = useMemo(() => formsOf(value), [value]);
  const [form = 'text'] = forms.has(as) ? [as] : forms.keys();
  const content = forms.get(form) ?? '';
  const isText = typeof content === 'string';
  const end = showsAll ? content.length : FIRST[isText ? 'characters' : 'bytes'];
  const shown = useMemo(() => (isText ? content.slice(0, end) : hexDump(content.subarray(0, end))), [content, end]);
  const isHidden = value.secrets === 'hidden';
  return (
    <section class="card" aria-label="Data">
      <div class="bar">
        <h3 class="grow">Data</h3>
        {value.secrets !== 'none' && (
          <button type="button" onClick={() => onReveal(isHidden)}>
            {isHidden ? 'Show secrets' : 'Hide secrets'}
          </button>
        )}
        {value.base64 !== '' && (
          <Choices parameter="as" chosen={form} choices={Object.entries(LABELS).filter(([name]) => forms.has(name))} />
        )}
      </div>
      {value.unzipProblem && <Notice level="warning">{value.unzipProblem}</Notice>}
      {value.base64 === '' ? (
        <p class="muted">{isHidden ? 'Hidden, because a name looks secret.' : 'This znode has no data.'}</p>
      ) : (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: keys must be able to scroll it
        <pre class={isText ? 'wrapped' : ''} tabIndex={0}>
          {shown}
        </pre>
      )}
      {end < content.length && (
        <button type="button" onClick={() => setShowsAll(true)}>
          Show the rest
        </button>
      )}
    </section>
  );
}
