/**
 * A mail service on a job queue. Start as many workers as you need. On SIGTERM a worker finishes its jobs. If it
 * crashes or freezes, other workers get its jobs after the session timeout.
 *
 *     npx tsx node_modules/curator-ts/examples/job-worker.ts
 *
 * With the arguments `kim@example.org 500`, it sends one mail in 500 ms, and prints the result. With `retry`, it gives
 * the failed jobs new attempts. CONNECT names servers in place of the folder ./data.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { closeOnSignals, connect, type Job, JobQueue, UnrecoverableError } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

async function send({ id, data: to, attempt, signal }: Job<string>): Promise<string> {
  console.log(`begins ${id}, attempt ${attempt}`);
  if (!to.includes('@')) throw new UnrecoverableError(`${to} is no address`);
  await sleep(Number(process.env.WORK_MS ?? 100), undefined, { signal });
  return `sent to ${to}`;
}

const [command, delayMs = '0'] = process.argv.slice(2);
const client = await connect(process.env.CONNECT ?? embedded('./data'));
const mails = new JobQueue<string, string>(client, '/jobs/mail');
if (command === undefined) {
  mails.work(send, { concurrency: 8, attempts: 5, timeoutMs: 30_000 });
  closeOnSignals(client);
} else {
  // A command has nothing to finish, so a signal ends it at once. Repeating it is safe: the id names the mail.
  if (command === 'retry') for (const { id } of await mails.getJobs('failed')) await mails.retry(id);
  else {
    const job = await mails.add(command, { id: `welcome-${command}`, delayMs: Number(delayMs) });
    console.log(await job.result().catch(String));
  }
  await client.close();
}
