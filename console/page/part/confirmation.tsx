import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Action, type Edit, NOTHING_WRITTEN, type Question } from '../../src/api.ts';
import { messageOf } from '../../src/wording.ts';
import { CallError, call, randomId } from '../call.ts';
import { Notice } from './controls.tsx';

export interface Proposal extends Question {
  readonly edit: Edit | Action;
  /** The same for each attempt, so that the back end writes once. */
  readonly id: string;
  /** The user has confirmed an earlier question, but more had come meanwhile. */
  readonly isRepeated: boolean;
}

export type Writing = ReturnType<typeof useWriting>;

/** The two steps of a dialog's write. */
export function useWriting(ensemble: number) {
  const [proposal, setProposal] = useState<Proposal>();
  const [isWriting, setIsWriting] = useState(false);
  const mayHaveWritten = useRef(false);
  const send = <Answer,>(name: string, body: object): Promise<Answer> =>
    call<Answer>(name, { ensemble, ...body }).catch((error: unknown) => {
      const status = error instanceof CallError ? error.status : 0;
      if (name === 'write' && (status === 0 || status >= 500)) {
        mayHaveWritten.current = true;
        throw new CallError(status, `It is not known whether this was written. ${messageOf(error)}`);
      }
      const truth = mayHaveWritten.current ? 'Your earlier attempt may have been written.' : NOTHING_WRITTEN;
      throw new CallError(status, messageOf(error).replace(NOTHING_WRITTEN, truth));
    });
  // The write's own answer tells how far it got. Until then the button stays, for another try.
  const stop = (): void => void call('stop-write', { ensemble }).catch(() => undefined);
  return {
    proposal,
    isWriting,
    withdraw: () => setProposal(undefined),
    async propose(edit: Edit | Action, warnings: readonly string[] = []): Promise<void> {
      const { effects, scope } = await send<Question>('plan', { edit });
      setProposal({ edit, scope, effects: [...effects, ...warnings], id: randomId(), isRepeated: false });
    },
    /** Resolves to false if the user must confirm again. */
    async write({ edit, scope, id, isRepeated }: Proposal): Promise<boolean> {
      setIsWriting(true);
      // The browser's Back takes the dialog away, and with it the button that stops the write.
      addEventListener('popstate', stop);
      const body = { edit, scope, id, isRepeated };
      const question = await send<Question | null>('write', body).finally(() => {
        removeEventListener('popstate', stop);
        setIsWriting(false);
      });
      if (question !== null) setProposal({ ...question, edit, id: randomId(), isRepeated: true });
      return question === null;
    },
    stop,
  };
}

interface Props {
  readonly writing: Writing;
  readonly proposal: Proposal;
  readonly note: string;
  readonly back: string;
  readonly verb: string;
  readonly isDangerous: boolean;
  onBack(): void;
  onConfirm(): void;
}

/** The last step of every write. The way back has the focus, so that a stray Enter writes nothing. */
export function Confirmation({ writing, proposal, note, back, verb, isDangerous, onBack, onConfirm }: Props) {
  const { isWriting, stop } = writing;
  const backButton = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => backButton.current?.focus(), [isWriting]);
  return (
    <>
      {proposal.isRepeated && !isWriting && (
        <Notice level="error">This has changed since you were asked. Please read it and confirm again.</Notice>
      )}
      <ul class="notice warning effects">
        {[...new Set(proposal.effects)].map((effect) => (
          <li key={effect}>{effect}</li>
        ))}
      </ul>
      <div class="bar end">
        <small class="grow">{note}</small>
        <button ref={backButton} type="button" onClick={isWriting ? stop : onBack}>
          {isWriting ? 'Stop' : back}
        </button>
        <button
          type="button"
          class={isDangerous ? 'danger' : 'primary'}
          disabled={isWriting}
          // The second half of a double click must not answer a new question.
          onClick={({ detail }) => (detail < 2 || !proposal.isRepeated) && onConfirm()}
        >
          {verb}
        </button>
      </div>
    </>
  );
}
