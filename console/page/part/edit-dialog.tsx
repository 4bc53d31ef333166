import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { CONFLICT_STATUS, type Edit, type Value } from '../../src/api.ts';
import { fileText, fromBase64, fromHex, indentJson, isBinary, toBase64, toHex, toText } from '../bytes.ts';
import { CallError } from '../call.ts';
import { go, parentOf } from '../route.ts';
import { Confirmation, type Proposal, useWriting } from './confirmation.tsx';
import { Dialog, useAction, wordsIn } from './controls.tsx';

/** The znode as it was when the dialog opened. Later changes don't reach the form. */
export type Intent = { readonly path: string } & (
  | { readonly kind: 'create' | 'import' }
  | { readonly kind: 'set'; readonly value: Value }
  | { readonly kind: 'delete'; readonly czxid: string }
);

/** Why a value with hidden secrets can't be edited. */
export const SHOW_SECRETS = 'Show the secrets first';

const WORDS = {
  create: { title: 'New child of', verb: 'Create' },
  set: { title: 'Edit', verb: 'Save' },
  delete: { title: 'Delete', verb: 'Delete' },
  import: { title: 'Import into', verb: 'Import' },
};

/** A form, and then a confirmation that names the effects. @param present the znode's value now */
export function EditDialog({
  intent,
  present,
  ensemble,
  onClose,
}: {
  intent: Intent;
  present: Value | undefined;
  ensemble: { index: number; name: string };
  onClose(): void;
}) {
  const { run, onSubmit, isBusy, failure } = useAction();
  const writing = useWriting(ensemble.index);
  const [hasConflict, setHasConflict] = useState(false);
  const { proposal } = writing;
  const { kind, path } = intent;
  /** What the draft replaces. It moves on once for each conflict, so that no later change is overwritten unseen. */
  const base = useRef({ value: intent.kind === 'set' ? intent.value : undefined, isOutdated: false });
  const { value: seen, isOutdated } = base.current;
  // A merge with a masked version would store its masks.
  const other = present?.secrets === 'hidden' ? undefined : present;
  if (isOutdated && other !== undefined && other.mzxid !== seen?.mzxid)
    base.current = { value: other, isOutdated: false };
  const old = base.current.value;
  const backToDraft = (error: unknown): never => {
    if (kind === 'set' && error instanceof CallError && error.status === CONFLICT_STATUS) {
      base.current.isOutdated = true;
      setHasConflict(true);
      writing.withdraw();
    }
    throw error;
  };
  const review = async (form: FormData): Promise<void> => {
    const edit = await toEdit(intent, form, old);
    const losesJson = edit.kind === 'set' && old !== undefined && isJson(old) && !isJson(edit);
    await writing.propose(edit, losesJson ? ['The old data is JSON, and the new data is not.'] : []).catch(backToDraft);
  };
  const write = async (confirmed: Proposal): Promise<void> => {
    if (!(await writing.write(confirmed).catch(backToDraft))) return;
    onClose();
    go({ path: kind === 'delete' ? parentOf(path) : confirmed.edit.path }, { replaces: true });
  };
  useLayoutEffect(() => {
    if (kind === 'delete') void run(() => review(new FormData()));
  }, []);
  return (
    <Dialog
      title={`${WORDS[kind].title} ${path}`}
      onClose={onClose}
      onStop={writing.isWriting ? writing.stop : undefined}
    >
      <form class="stack" hidden={proposal !== undefined || kind === 'delete'} onSubmit={onSubmit(review)}>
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
        {hasConflict && old && other && (
          <label>
            The other version
            <textarea readOnly rows={5} value={toDraft(fromBase64(old.base64)).text} />
          </label>
        )}
        <div class="bar end">
          {hasConflict && <small class="grow">Your draft is kept. {nextStep(present)}</small>}
          <button type="submit" class="primary">
            Review
          </button>
        </div>
      </form>
      {isBusy && <progress aria-label="Working" />}
      {proposal && (
        <Confirmation
          {...{ writing, proposal }}
          note={`On ${ensemble.name}. There is no undo.`}
          back={kind === 'delete' ? 'Cancel' : 'Back'}
          verb={WORDS[kind].verb}
          isDangerous={kind === 'delete'}
          onBack={kind === 'delete' ? onClose : writing.withdraw}
          onConfirm={() => run(() => write(proposal))}
        />
      )}
      {failure}
    </Dialog>
  );
}

/** After a conflict. A znode that is gone is not created again: it may have been ephemeral, or have had an ACL of its own. */
function nextStep(present: Value | undefined): string {
  if (present === undefined)
    return 'The znode is gone. If you still need it, copy the draft, and use “New child” on its parent.';
  if (present.secrets === 'hidden')
    return `The other version has secrets. Copy the draft, and close this dialog. ${SHOW_SECRETS}, and edit again.`;
  return 'Merge what you need into it, and review it again.';
}

const isJson = ({ base64 }: { base64: string }): boolean => indentJson(toText(fromBase64(base64))) !== undefined;

interface Draft {
  readonly text: string;
  /** `lf`, `crlf` or `hex`. */
  readonly encoding: string;
}

/** A text area turns every line end into LF. Data that it would damage is edited as hex. */
function toDraft(bytes: Uint8Array): Draft {
  const text = toText(bytes);
  const hasCr = text.includes('\r');
  if (isBinary(text) || (hasCr && /\r(?!\n)|(?<!\r)\n/.test(text))) return { text: toHex(bytes), encoding: 'hex' };
  return { text, encoding: hasCr ? 'crlf' : 'lf' };
}

const bytesOf = ({ text, encoding }: Draft): Uint8Array =>
  encoding === 'hex'
    ? fromHex(text)
    : new TextEncoder().encode(text.replace(/\r?\n/g, encoding === 'crlf' ? '\r\n' : '\n'));

/** Between hex and text, the bytes stay the same. @throws Error if they can't */
function converted(draft: Draft, encoding: string): Draft {
  if (encoding === 'hex') return { text: toHex(bytesOf(draft)), encoding };
  if (draft.encoding !== 'hex') return { ...draft, encoding };
  const asText = toDraft(bytesOf(draft));
  if (asText.encoding === 'hex') throw new Error('These bytes are no plain text, so they stay hex.');
  return asText.text.includes('\n') ? asText : { ...asText, encoding };
}

function DataFields({ base64 }: { base64: string }) {
  const [draft, setDraft] = useState(() => toDraft(fromBase64(base64)));
  const { run, failure } = useAction();
  return (
    <>
      <label>
        Data
        <textarea
          name="data"
          rows={10}
          spellcheck={false}
          value={draft.text}
          onInput={(event) => setDraft({ ...draft, text: event.currentTarget.value })}
        />
      </label>
      <label>
        Edit it as
        <select
          name="encoding"
          value={draft.encoding}
          onChange={({ currentTarget: { value } }) => run(async () => setDraft(converted(draft, value)))}
        >
          <option value="lf">Text</option>
          <option value="crlf">Text with Windows line ends</option>
          <option value="hex">Hex</option>
        </select>
      </label>
      {failure}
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

/** @param old the value that an edit replaces */
async function toEdit(intent: Intent, form: FormData, old: Value | undefined): Promise<Edit> {
  const { path } = intent;
  const base64 = toBase64(bytesOf({ text: String(form.get('data') ?? ''), encoding: String(form.get('encoding')) }));
  switch (intent.kind) {
    case 'create':
      return { kind: 'create', path: `${path === '/' ? '' : path}/${wordsIn(form, 'name')}`, base64 };
    case 'set':
      return { kind: 'set', path, base64, mzxid: (old ?? intent.value).mzxid };
    case 'delete':
      return intent;
    case 'import':
      return {
        kind: 'import',
        path: wordsIn(form, 'path'),
        file: fileText(new Uint8Array(await new Response(form.get('file')).arrayBuffer())),
        overwrites: form.has('overwrites'),
      };
  }
}
