import { useLayoutEffect, useRef } from 'preact/hooks';

interface Props {
  readonly effects: readonly string[];
  readonly note: string;
  readonly back: string;
  readonly verb: string;
  readonly isDangerous: boolean;
  readonly isBusy: boolean;
  onBack(): void;
  onConfirm(): void;
}

/** The last step of every write. The way back has the focus, so that a stray Enter writes nothing. */
export function Confirmation({ effects, note, back, verb, isDangerous, isBusy, onBack, onConfirm }: Props) {
  const backButton = useRef<HTMLButtonElement>(null);
  useLayoutEffect(() => backButton.current?.focus(), []);
  return (
    <>
      <ul class="notice warning effects">
        {[...new Set(effects)].map((effect) => (
          <li key={effect}>{effect}</li>
        ))}
      </ul>
      <div class="bar end">
        <small class="grow">{note}</small>
        <button ref={backButton} type="button" onClick={onBack}>
          {back}
        </button>
        <button type="button" class={isDangerous ? 'danger' : 'primary'} disabled={isBusy} onClick={onConfirm}>
          {verb}
        </button>
      </div>
    </>
  );
}
