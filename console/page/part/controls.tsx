import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Problem } from '../../src/api.ts';
import { messageOf } from '../../src/wording.ts';
import { number } from '../format.ts';
import { go, hrefTo, type Route } from '../route.ts';
import { Icon } from './icon.tsx';

type Parent<Props> = Props & { children?: ComponentChildren };

export const Notice = ({ level, children }: Parent<{ level: Problem['level'] | 'good' }>) => (
  <div class={`notice ${level}`} role={level === 'error' ? 'alert' : 'status'}>
    {children}
  </div>
);

export const Empty = ({ title, children }: Parent<{ title: string }>) => (
  <div class="empty">
    <h2>{title}</h2>
    {children && <p>{children}</p>}
  </div>
);

export const PathLink = ({ path, children = path }: Parent<{ path: string }>) => (
  <a class="path" href={hrefTo({ view: 'tree', path })}>
    {children}
  </a>
);

/** Leaves out the facts without a value. */
export const Facts = ({
  facts,
  layout = 'facts',
}: {
  facts: readonly (readonly [string, ComponentChildren])[];
  layout?: 'facts' | 'figures';
}) => (
  <dl class={layout}>
    {facts.map(
      ([name, value]) =>
        value !== undefined && (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ),
    )}
  </dl>
);

/** Links that set one parameter of the URL. */
export function Choices({
  parameter,
  chosen,
  choices,
}: {
  parameter: 'kind' | 'state' | 'as';
  chosen: string;
  choices: readonly (readonly [value: string, label: string, count?: number])[];
}) {
  return (
    <div class="choices">
      {choices.map(([value, label, count]) => (
        <a
          key={value}
          href={hrefTo({ [parameter]: value, group: '', id: '', page: '' })}
          aria-current={value === chosen}
        >
          {label} {count !== undefined && <span class="muted">{number(count)}</span>}
        </a>
      ))}
    </div>
  );
}

export const Filter = ({ route, label }: { route: Route; label: string }) => (
  <input
    type="search"
    class="filter"
    aria-label={label}
    placeholder={label}
    value={route.filter}
    onInput={(event) => go({ filter: event.currentTarget.value, page: '' }, { replaces: true })}
  />
);

/** From 0. The URL counts from 1. */
export const pageOf = ({ page }: Route): number => (/^[1-9]\d{0,5}$/.test(page) ? Number(page) - 1 : 0);

export function Pager({ route, total, size }: { route: Route; total: number; size: number }) {
  const [page, pages] = [pageOf(route) + 1, Math.max(1, Math.ceil(total / size))];
  if (page === 1 && pages === 1) return null;
  return (
    <nav class="bar pager" aria-label="Pages">
      {page > 1 && (
        <a class="button" href={hrefTo({ page: String(Math.min(page - 1, pages)) })}>
          Previous
        </a>
      )}
      <span class="muted">
        Page {page} of {pages}
      </span>
      {page < pages && (
        <a class="button" href={hrefTo({ page: String(page + 1) })}>
          Next
        </a>
      )}
    </nav>
  );
}

/** @param onStop while a write runs. The dialog then stays until it can tell the outcome. */
export function Dialog({
  title,
  onClose,
  onStop,
  children,
}: Parent<{ title: string; onClose(): void; onStop?: (() => void) | undefined }>) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    dialog.current?.showModal();
    dialog.current?.querySelector<HTMLElement>('input, textarea')?.focus();
  }, []);
  // A browser lets no page refuse a second Escape, so the dialog opens again.
  const onEscaped = (): void => {
    if (onStop === undefined) return onClose();
    dialog.current?.showModal();
    onStop();
  };
  return (
    <dialog ref={dialog} aria-label={title} onClose={onEscaped}>
      <div class="bar spread">
        <h2>{title}</h2>
        <button type="button" class="quiet" aria-label="Close" onClick={onStop ?? onClose}>
          <Icon name="close" />
        </button>
      </div>
      {children}
    </dialog>
  );
}

/** A name, a path or a search text of a form. Pasted ones often come with spaces. */
export const wordsIn = (form: FormData, name: string): string => String(form.get(name) ?? '').trim();

/** For a field that must have more than spaces. */
export const NOT_BLANK = { required: true, pattern: '.*\\S.*' };

/** Runs a call for a button or a form, and keeps its failure for display. */
export function useAction() {
  const [state, setState] = useState<{ isBusy: boolean; failure?: string }>({ isBusy: false });
  const run = async (action: () => Promise<unknown>): Promise<void> => {
    setState({ isBusy: true });
    try {
      await action();
      setState({ isBusy: false });
    } catch (error) {
      setState({ isBusy: false, failure: messageOf(error) });
    }
  };
  const onSubmit =
    (action: (form: FormData) => Promise<unknown>) => (event: Event & { currentTarget: HTMLFormElement }) => {
      event.preventDefault();
      if (!state.isBusy) void run(() => action(new FormData(event.currentTarget)));
    };
  return {
    run,
    onSubmit,
    isBusy: state.isBusy,
    failure: state.failure && <Notice level="error">{state.failure}</Notice>,
  };
}
