import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Hello } from '../../src/api.ts';
import { call } from '../call.ts';
import { useAction, wordsIn } from '../part/controls.tsx';

const SCHEMES = { none: "The console's own", sasl: 'SASL account', digest: 'digest (not verified)' };

/** The whole page, for a visitor who is not admitted. */
export const Gate = ({ children }: { children: ComponentChildren }) => (
  <main class="gate">
    <div class="card">
      <h1 class="brand">
        <img src="icon.svg" alt="" width="32" height="32" />
        zkconsole
      </h1>
      {children}
    </div>
  </main>
);

export function SignInForm({ hello: { schemes, needsPassword }, onDone }: { hello: Hello; onDone(): void }) {
  const [scheme, setScheme] = useState(schemes[0]);
  const { onSubmit, isBusy, failure } = useAction();
  return (
    <form
      class="stack"
      onSubmit={onSubmit((form) =>
        call('sign-in', { ...Object.fromEntries(form), username: wordsIn(form, 'username'), scheme }).then(onDone),
      )}
    >
      {needsPassword && (
        <label>
          Console password
          <input name="consolePassword" type="password" required autocomplete="current-password" />
        </label>
      )}
      {schemes.length > 1 && (
        <label>
          Identity in ZooKeeper
          <select value={scheme} onChange={(event) => setScheme(schemes[event.currentTarget.selectedIndex])}>
            {schemes.map((each) => (
              <option key={each} value={each}>
                {SCHEMES[each]}
              </option>
            ))}
          </select>
        </label>
      )}
      {scheme !== 'none' && (
        <>
          <label>
            User
            <input name="username" required autocomplete="username" />
          </label>
          <label>
            Password
            <input name="password" type="password" required autocomplete="current-password" />
          </label>
        </>
      )}
      {failure}
      <button type="submit" class="primary" aria-busy={isBusy}>
        Sign in
      </button>
      <small>The console keeps your credentials in memory only.</small>
    </form>
  );
}
