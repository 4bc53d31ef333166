import { useLayoutEffect, useState } from 'preact/hooks';
import type { Hello } from '../src/api.ts';
import { call } from './call.ts';
import type { Ensemble, Feed } from './feed.ts';
import { Dialog, Facts } from './part/controls.tsx';
import { Icon } from './part/icon.tsx';
import { go, hrefTo } from './route.ts';
import { toggleTheme } from './theme.ts';
import { SignInForm } from './view/sign-in.tsx';
import type { View } from './view/view.ts';

interface Props {
  readonly hello: Hello;
  readonly feed: Feed;
  readonly ensemble: Ensemble | undefined;
  readonly tabs: readonly View[];
  readonly current: View;
  onLoginChange(): void;
}

export function Header({ hello, feed, ensemble, tabs, current, onLoginChange }: Props) {
  const [dialog, setDialog] = useState<'keys' | 'login'>();
  const { ensembles } = feed;
  const show = (other: Ensemble | undefined) =>
    other && go({ view: current.name, ensemble: other.name, open: other.open });
  const problems = ensemble?.report?.ensemble.problems.filter(({ level }) => level !== 'hint').length ?? 0;
  const isOffline = feed.failure ?? ensemble?.report?.outage;
  const [tone, status] = isOffline
    ? ['error', 'Offline']
    : ensemble?.report?.isConnected
      ? ['good', 'Live']
      : ['hint', 'Connecting'];
  const shortcuts: Shortcut[] = [
    ...tabs.map(({ name, title }, index): Shortcut => [String(index + 1), title, () => go({ view: name })]),
    ['/', 'Filter, or go to a path', () => document.querySelector<HTMLElement>('main input')?.focus()],
    ['e', 'Next ensemble', () => show(ensembles[((ensemble?.index ?? 0) + 1) % ensembles.length])],
    ['d', 'Dark or light', toggleTheme],
    ['?', 'This list', () => setDialog('keys')],
  ];
  useShortcuts(shortcuts);
  const close = () => setDialog(undefined);
  return (
    <header class="top">
      <span class="brand">
        <img src="icon.svg" alt="" width="26" height="26" />
        <span>zkconsole</span>
      </span>
      <nav aria-label="Views">
        {tabs.map((tab) => (
          <a key={tab.name} href={hrefTo({ view: tab.name })} aria-current={tab === current && 'page'}>
            {tab.title}
            {tab.name === 'ensemble' && problems > 0 && (
              <span class="badge error">
                {problems}
                <span class="unseen"> problems</span>
              </span>
            )}
          </a>
        ))}
      </nav>
      <div class="place">
        {ensembles.length === 1 ? (
          <span class="clipped">{ensemble?.name}</span>
        ) : (
          <select
            aria-label="Ensemble"
            value={ensemble?.name}
            onChange={(event) => show(ensembles[event.currentTarget.selectedIndex])}
          >
            {ensembles.map(({ name }) => (
              <option key={name} value={name}>
                {name}
              </option>
            ))}
          </select>
        )}
        <span class={`badge dot ${tone}`}>{status}</span>
        <span class={`badge wide-only ${hello.allowsWrites ? 'warning' : ''}`}>
          {hello.allowsWrites ? 'Writes allowed' : 'Read-only'}
        </span>
      </div>
      <button type="button" class="quiet" aria-label="Dark or light" title="Dark or light" onClick={toggleTheme}>
        <Icon name="moon" />
      </button>
      <button type="button" class="quiet wide-only" aria-label="Keys" title="Keys" onClick={() => setDialog('keys')}>
        <Icon name="keyboard" />
      </button>
      {hello.isMounted ? undefined : hello.user === undefined ? (
        <button type="button" onClick={() => setDialog('login')}>
          Sign in
        </button>
      ) : (
        <button type="button" onClick={() => call('sign-out').then(onLoginChange, onLoginChange)}>
          Sign out <span class="wide-only">{hello.user}</span>
        </button>
      )}
      {dialog === 'login' && (
        <Dialog title="Sign in" onClose={close}>
          <SignInForm hello={hello} onDone={onLoginChange} />
        </Dialog>
      )}
      {dialog === 'keys' && (
        <Dialog title="Keys" onClose={close}>
          <Facts facts={[...shortcuts, ...TREE_KEYS].map(([key, what]) => [what, <kbd key={key}>{key}</kbd>])} />
        </Dialog>
      )}
    </header>
  );
}

type Shortcut = readonly [key: string, what: string, run: () => void];

const TREE_KEYS = [
  ['↑ ↓ PgUp PgDn Home End', 'Move in the tree'],
  ['→ ← Enter', 'Open or close a folder'],
] as const;

function useShortcuts(shortcuts: readonly Shortcut[]): void {
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent): void => {
      if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog')) return;
      const field = document.querySelector<HTMLElement>(':is(input, select):focus');
      if (event.key === 'Escape') field?.blur();
      const [, , run] = shortcuts.find(([key]) => key === event.key) ?? [];
      if (field || run === undefined) return;
      event.preventDefault();
      run();
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  });
}
