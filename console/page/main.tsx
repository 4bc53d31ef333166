import { render } from 'preact';
import type { Hello } from '../src/api.ts';
import { messageOf } from '../src/wording.ts';
import { App } from './app.tsx';
import { call } from './call.ts';
import { keepFocus } from './focus.ts';
import { Notice } from './part/controls.tsx';
import { restoreTheme } from './theme.ts';
import { Gate, SignInForm } from './view/sign-in.tsx';

const RETRY_MS = 2000;
const root = document.getElementById('app') ?? document.body;
let starts = 0;

/** Runs again after each change of the login. The new key discards all that the last login saw. */
async function start(): Promise<void> {
  try {
    const hello = await call<Hello>('hello');
    if (hello.isAdmitted) return render(<App key={starts++} hello={hello} onLoginChange={start} />, root);
    render(
      <Gate>
        <SignInForm hello={hello} onDone={start} />
      </Gate>,
      root,
    );
  } catch (error) {
    render(
      <Gate>
        <Notice level="error">{messageOf(error)}</Notice>
      </Gate>,
      root,
    );
    setTimeout(start, RETRY_MS);
  }
}

// If this call is lost, the back end notices that the polls have ended.
addEventListener('pagehide', () => call('leave', {}, { keepalive: true }).catch(() => undefined));
// The answer to this page's request has moved the token into a cookie. Links and bookmarks must not carry it.
if (new URLSearchParams(location.search).has('token'))
  history.replaceState(null, '', location.pathname + location.hash);
restoreTheme();
keepFocus(root);
void start();
