import { useLayoutEffect, useState } from 'preact/hooks';
import type { Edit, Value } from '../../src/api.ts';
import { fileText, fromBase64, fromHex, indentJson, isBinary, toBase64, toHex, toText } from '../bytes.ts';
import { call } from '../call.ts';
import { go, parentOf } from '../route.ts';
import { Confirmation } from './confirmation.tsx';
import { Dialog, useAction } from './controls.tsx';

/** The znode as it was when the dialog opened. Later changes don't reach the form. */
export type Intent = { readonly path: string } & (
  | { readonly kind: 'create' | 'import' }
  | { readonly kind: 'set'; readonly value: Value }
  | { readonly kind: 'delete'; readonly czxid: string }
);

const WORDS = {
  create: { title: 'New child of', verb: 'Create' },
  set: { title: 'Edit', verb: 'Save' },
  delete: { title: 'Delete', verb: 'Delete' },
  import: { title: 'Import into', verb: 'Import' },
};

/** A form, and then a confirmation that names the effects. */
export function EditDialog({
  intent,
  ensemble,
  onClose,
}: {
  intent: Intent;
  ensemble: { index: number; name: string };
  onClose(): void;
}) {
  const { run, onSubmit, isBusy, failure } = useAction();
  const [plan, setPlan] = useState<{ edit: Edit; effects: string[] }>();
  const { kind, path } = intent;
  const review = async (form: FormData): Promise<void> => {
    const edit = await toEdit(intent, form);
    const effects = await call<string[]>('plan', { ensemble: ensemble.index, edit });
    if (intent.kind === 'set' && edit.kind === 'set' && isJson(intent.value) && !isJson(edit))
      effects.push('The old data is JSON, and the new data is not.');
    setPlan({ edit, effects });
  };
  const write = async (edit: Edit): Promise<void> => {
    await call('write', { ensemble: ensemble.index, edit });
    onClose();
    go({ path: kind === 'delete' ? parentOf(path) : edit.path }, { replaces: true });
  };
  useLayoutEffect(() => {
    if (kind === 'delete') void run(() => review(new FormData()));
  }, []);
  return (
    <Dialog title={`${WORDS[kind].title} ${path}`} onClose={onClose}>
      <form class="stack" hidden={plan !== undefined || kind === 'delete'} onSubmit={onSubmit(review)}>
        {kind === 'create' && (
          <label>
            Name
            <input name="name" required pattern="[^\/]+" title="A name has no slash" autocomplete="off" />
          </label>
        )}
        {kind === 'import' ? (
          <ImportFields path={path} />
        ) : (
          kind !== 'delete' && <DataFields base64={intent.kind === 'set' ? intent.value.base64 : ''} />
        )}
        <div class="bar end">
          <button type="submit" class="primary" disabled={isBusy}>
            Review
          </button>
        </div>
      </form>
      {isBusy && <progress aria-label="Working" />}
      {plan && (
        <Confirmation
          effects={plan.effects}
          note={`On ${ensemble.name}. There is no undo.`}
          back={kind === 'delete' ? 'Cancel' : 'Back'}
          verb={WORDS[kind].verb}
          isDangerous={kind === 'delete'}
          isBusy={isBusy}
          onBack={kind === 'delete' ? onClose : () => setPlan(undefined)}
          onConfirm={() => run(() => write(plan.edit))}
        />
      )}
      {failure}
    </Dialog>
  );
}

const isJson = ({ base64 }: { base64: string }): boolean => indentJson(toText(fromBase64(base64))) !== undefined;

/** A text area turns every line end into LF. Data that it would damage is edited as hex. */
function toDraft(base64: string): { text: string; encoding: 'lf' | 'crlf' | 'hex' } {
  const bytes = fromBase64(base64);
  const text = toText(bytes);
  const hasCr = text.includes('\r');
  if (isBinary(text) || (hasCr && /\r(?!\n)|(?<!\r)\n/.test(text))) return { text: toHex(bytes), encoding: 'hex' };
  return { text, encoding: hasCr ? 'crlf' : 'lf' };
}

function DataFields({ base64 }: { base64: string }) {
  const [draft, setDraft] = useState<{ text: string; encoding: string }>(() => toDraft(base64));
  return (
    <>
      <label>
        Data
        <textarea name="data" rows={10} spellcheck={false} defaultValue={draft.text} />
      </label>
      <label>
        Read it as
        <select
          name="encoding"
          value={draft.encoding}
          onChange={(event) => setDraft({ ...draft, encoding: event.currentTarget.value })}
        >
          <option value="lf">Text</option>
          <option value="crlf">Text with Windows line ends</option>
          <option value="hex">Hex</option>
        </select>
      </label>
    </>
  );
}

const ImportFields = ({ path }: { path: string }) => (
  <>
    <label>
      Exported file
      <input name="file" type="file" required />
    </label>
    <label>
      Path for the file's root
      <input name="path" required defaultValue={path} />
    </label>
    <label class="check">
      <input name="overwrites" type="checkbox" />
      Overwrite the data of existing znodes
    </label>
  </>
);

async function toEdit(intent: Intent, form: FormData): Promise<Edit> {
  const { path } = intent;
  const [encoding, data] = [form.get('encoding'), String(form.get('data') ?? '')];
  const base64 = toBase64(
    encoding === 'hex'
      ? fromHex(data)
      : new TextEncoder().encode(data.replace(/\r?\n/g, encoding === 'crlf' ? '\r\n' : '\n')),
  );
  switch (intent.kind) {
    case 'create':
      return { kind: 'create', path: `${path === '/' ? '' : path}/${form.get('name')}`, base64 };
    case 'set':
      return { kind: 'set', path, base64, mzxid: intent.value.mzxid };
    case 'delete':
      return intent;
    case 'import':
      return {
        kind: 'import',
        path: String(form.get('path')),
        file: fileText(new Uint8Array(await new Response(form.get('file')).arrayBuffer())),
        overwrites: form.has('overwrites'),
      };
  }
}
