import { useLayoutEffect, useState } from 'preact/hooks';
import type { Action } from '../../src/api.ts';
import { call } from '../call.ts';
import { Confirmation } from './confirmation.tsx';
import { Dialog, useAction } from './controls.tsx';

export interface Offer {
  readonly action: Action;
  readonly title: string;
  readonly verb: string;
  readonly isDangerous?: boolean;
}

/** Asks the back end what an action would do, and has the user confirm that. */
export function ActionDialog({
  offer: { action: edit, title, verb, isDangerous = false },
  ensemble,
  onClose,
}: {
  offer: Offer;
  ensemble: { index: number; name: string };
  onClose(): void;
}) {
  const { run, isBusy, failure } = useAction();
  const [effects, setEffects] = useState<string[]>();
  const body = { ensemble: ensemble.index, edit };
  useLayoutEffect(() => void run(() => call<string[]>('plan', body).then(setEffects)), []);
  return (
    <Dialog title={title} onClose={onClose}>
      {isBusy && <progress aria-label="Working" />}
      {effects && (
        <Confirmation
          {...{ effects, verb, isDangerous, isBusy }}
          note={`On ${ensemble.name}.${isDangerous ? ' There is no undo.' : ''}`}
          back="Cancel"
          onBack={onClose}
          onConfirm={() => run(() => call('write', body).then(onClose))}
        />
      )}
      {failure}
    </Dialog>
  );
}
