import { useLayoutEffect, useState } from 'preact/hooks';
import type { Action } from '../../src/api.ts';
import { Confirmation, useWriting } from './confirmation.tsx';
import { Dialog, useAction } from './controls.tsx';

export interface Offer {
  readonly action: Action;
  readonly title: string;
  readonly verb: string;
  readonly isDangerous?: boolean;
  /** The button that closes the dialog, if “Cancel” would be ambiguous. */
  readonly back?: string;
  /** Lets the user choose the action's `id`. */
  readonly choice?: { readonly label: string; readonly ids: readonly (readonly [id: string, label: string])[] };
}

export type OnOffer = (name: string, words: Omit<Offer, 'action'>, target?: { id: string; state: string }) => void;

/** Asks the back end what an action would do, and has the user confirm that. */
export function ActionDialog({
  offer: { action, title, verb, isDangerous = false, back = 'Cancel', choice },
  ensemble,
  onClose,
}: {
  offer: Offer;
  ensemble: { index: number; name: string };
  onClose(): void;
}) {
  const { run, isBusy, failure } = useAction();
  const writing = useWriting(ensemble.index);
  const { proposal } = writing;
  const [id, setId] = useState(action.id);
  useLayoutEffect(() => {
    // The user must never confirm the effects of another choice.
    writing.withdraw();
    void run(() => writing.propose({ ...action, id }));
  }, [id]);
  return (
    <Dialog title={title} onClose={onClose} onStop={writing.isWriting ? writing.stop : undefined}>
      {choice && (
        <label>
          {choice.label}
          <select value={id} disabled={isBusy} onChange={(event) => setId(event.currentTarget.value)}>
            {choice.ids.map(([value, label]) => (
              <option key={value} value={value}>
                {label}
              </option>
            ))}
          </select>
        </label>
      )}
      {isBusy && <progress aria-label="Working" />}
      {proposal && (
        <Confirmation
          {...{ writing, proposal, verb, isDangerous, back }}
          note={`On ${ensemble.name}.${isDangerous ? ' There is no undo.' : ''}`}
          onBack={onClose}
          onConfirm={() => run(async () => (await writing.write(proposal)) && onClose())}
        />
      )}
      {failure}
    </Dialog>
  );
}
