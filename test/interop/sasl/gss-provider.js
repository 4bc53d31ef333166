/** A GssProvider for tests, for both sides. Python's gssapi does the work in a child process, which ends with this one. */
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const python = spawn('/usr/bin/python3', [fileURLToPath(new URL('gss-context.py', import.meta.url))], {
  stdio: ['pipe', 'pipe', 'inherit'],
});
const waiting = [];
createInterface(python.stdout).on('line', (line) => waiting.shift()(JSON.parse(line)));
for (const handle of [python, python.stdin, python.stdout]) handle.unref();
let nextId = 0;

function newContext(login, target) {
  const id = nextId++;
  const call = async (method, bytes = []) => {
    python.stdin.write(
      `${JSON.stringify({ id, method, login, target, token: Buffer.from(bytes).toString('base64') })}\n`,
    );
    const { error, token = '', ...rest } = await new Promise((resolve) => waiting.push(resolve));
    if (error !== undefined) throw new Error(error);
    return { ...rest, token: Buffer.from(token, 'base64') };
  };
  return {
    step: (token) => call('step', token),
    wrap: async (bytes) => (await call('wrap', bytes)).token,
    unwrap: async (token) => (await call('unwrap', token)).token,
    close: () => void call('close'),
  };
}

export default {
  initiate: (serverPrincipal, login) => newContext(login, serverPrincipal),
  accept: (login) => newContext(login),
};
