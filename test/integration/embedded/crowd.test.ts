// @module-tag long
/** Many processes race to host one folder. */
import { mkdtemp } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';
import { startProgram } from '../../support/process/program.fixture.ts';
import { write } from '../../support/process/user.fixture.ts';

const PROCESSES = 8;
const ROUNDS = 50;
/** Each folder is fresh in its first round. The others find what these signals have left. */
const ENDS = ['SIGKILL', 'SIGTERM', 'SIGKILL', 'SIGTERM', 'SIGKILL'] as const;
/** Each candidate says so after 3 s, which a round can take on a busy machine. */
const WAITING = /^.*zookeeper:recipe waiting at \/leader .*\n/m;

/** It connects at SIGUSR2. The loading of its modules would spread the starts over seconds on a small machine. */
const MEMBER = `
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { closeOnSignals, connect, lead } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const [folder, round] = process.argv.slice(2);
const alive = setInterval(() => undefined, 60_000);
const go = once(process, 'SIGUSR2');
console.log('loaded');
await go;
clearInterval(alive);

const client = await connect(embedded(folder));
closeOnSignals(client, { timeoutMs: 8_000 });
const leader = lead(client, '/leader', () => console.log('leads'), { id: round });
let ids = [];
while (ids.filter((id) => id === round).length < ${PROCESSES}) {
  await sleep(50);
  ids = (await leader.getParticipants()).map(({ id }) => id);
}
console.log('sees ' + ids.length);
`;

const inProject = installExamples();

it(`${PROCESSES} processes that start at once all connect and elect one leader, ${ROUNDS} times`, async () => {
  const cwd = await write(await mkdtemp(inProject('crowd-')), { 'member.mjs': MEMBER });
  for (let round = 0; round < ROUNDS; round++) {
    const words = ['member.mjs', `data-${Math.floor(round / ENDS.length)}`, String(round)];
    const members = Array.from({ length: PROCESSES }, () => startProgram(process.execPath, words, { cwd }));
    const complaints = () => members.map(({ stderr }) => stderr.replace(WAITING, '')).join('');
    await Promise.all(members.map((member) => member.prints('loaded')));
    for (const member of members) void member.stop('SIGUSR2');

    // Eight participants: they have one server, and the last round's sessions are gone.
    await Promise.all(members.map((member) => member.prints(`sees ${PROCESSES}\n`)));
    const leaders = () => members.filter(({ stdout }) => stdout.includes('leads'));
    await expect.poll(leaders, { message: `round ${round}` }).not.toHaveLength(0);
    expect(leaders(), `round ${round}`).toHaveLength(1);
    expect(complaints(), `round ${round}`).toBe('');

    const signal = ENDS[round % ENDS.length];
    const ends = await Promise.all(members.map((member) => member.stop(signal)));
    expect(ends, `round ${round}`).toEqual(members.map(() => signal));
    expect(complaints(), `round ${round}, after ${signal}`).toBe('');
  }
});
