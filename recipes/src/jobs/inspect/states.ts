/** Which tickets make up each state of jobs, and in which order. */
import type { TicketState } from '../store/layout.ts';
import { filledFolders, sizeOf } from '../store/listing.ts';
import { Locator } from '../store/locate.ts';
import { isDue, readTicket } from '../store/ticket.ts';
import { inGroups, inSmallGroups, type JobEntry, toEntries } from './entries.ts';
import type { JobState } from './job-info.ts';
import { type Section, walk } from './pages.ts';
import { type Passed, passedIn } from './passed-times.ts';
import type { Survey } from './survey.ts';

/** Those that a survey for the state must read. */
export const ticketStatesOf = (state: JobState): readonly TicketState[] =>
  state === 'running' ? [] : state === 'waiting' ? ['waiting', 'delayed'] : [state];

/** Later jobs of the state are absent, although their znodes may linger. */
export const keptCountOf = ({ keep }: Survey, state: JobState): number =>
  state === 'done' || state === 'failed' ? keep[state].count : Number.POSITIVE_INFINITY;

/** The delayed jobs that are due, and that no worker is there to move. */
export const dueIn = (survey: Survey): Promise<Passed> =>
  passedIn(survey, survey.hasWorkers ? [] : survey.folders.delayed, survey.now);

export async function listRunning({ reader, layout }: Survey): Promise<JobEntry[]> {
  const claims = [...(await new Locator(reader, layout).claims()).values()];
  return claims
    .sort((a, b) => (a.ticket.name < b.ticket.name ? -1 : 1))
    .map((claim) => ({ ticket: claim.ticket, claim }));
}

/**
 * Yields all jobs of the state, as many as may be read at once. A search is how people try a deletion, so it goes by a job's own
 * time, as that does.
 */
export async function* walkState(survey: Survey, state: JobState): AsyncGenerator<JobEntry[]> {
  if (state === 'running') return yield* inSmallGroups(await listRunning(survey));
  let left = keptCountOf(survey, state);
  for await (const names of walk(survey.reader, sectionsOf(survey, state, true))) {
    for (const some of inGroups(names.slice(0, left))) yield* inSmallGroups(toEntries(some, state));
    left -= names.length;
    if (left <= 0) return;
  }
}

/**
 * A later section is read only if the page reaches it.
 * @param byOwnTime whether a job behind its key is delayed until it is due. Otherwise it is waiting, as in the counts.
 */
export async function* sectionsOf(
  survey: Survey,
  state: Exclude<JobState, 'running'>,
  byOwnTime = false,
): AsyncGenerator<Section> {
  const { reader, layout, folders, keep, hasWorkers, now } = survey;
  const after = (time: number) => ({ side: 'after', time }) as const;
  if (state === 'delayed') {
    yield { folders: folders.delayed, order: 'time', throttled: 'none', cut: hasWorkers ? undefined : after(now) };
    if (byOwnTime) yield await blockedSection(survey, state);
  } else if (state === 'waiting') {
    const due = await dueIn(survey);
    yield {
      folders: [...folders.waiting, ...due.folders],
      order: 'ticket',
      throttled: 'none',
      cut: { side: 'upTo', time: now },
    };
    const [blocked, [permits]] = await Promise.all([
      blockedSection(survey, byOwnTime ? state : undefined),
      reader.sizes(layout.version > 1 && folders.delayed.length > 0 ? [layout.permits] : []),
    ]);
    yield { folders: permits ? folders.delayed : [], order: 'ticket', throttled: 'only' };
    yield blocked;
  } else if (state === 'dependent') yield { folders: folders.dependent, order: 'ticket' };
  else yield { folders: folders[state], order: 'newest', cut: after(now - keep[state].ageMs) };
}

/** The jobs behind their key. @param only those whose own time gives them this state */
async function blockedSection({ reader, layout, now }: Survey, only?: 'waiting' | 'delayed'): Promise<Section> {
  const [folders, claims] = await Promise.all([
    filledFolders(reader, layout.foldersOf('blocked')),
    new Locator(reader, layout).claims(),
  ]);
  const has = (name: string) => {
    const ticket = readTicket(name);
    // A job that was replaced while it ran counts as running.
    return ticket !== undefined && (claims.has(ticket.id) || only === (isDue(ticket, now) ? 'delayed' : 'waiting'));
  };
  const count = only === undefined ? claims.size : sizeOf(folders);
  return { folders, order: 'ticket', except: count === 0 ? undefined : { count, has } };
}
