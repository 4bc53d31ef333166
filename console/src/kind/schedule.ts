import { joinPath, nameOf, parentOf } from 'zookeeper-client-ts';
import type { Kind } from '../site/kind.ts';
import { lineAt, lossInLine } from '../site/line.ts';
import { hasSibling, isBeside, NOBODY, siblingWithout } from '../site/site.ts';
import { readScheduleFacts, type ScheduleFacts } from '../trouble/schedule.ts';
import { counted } from '../wording.ts';

/** The suffixes of a schedule's two siblings. Earlier versions of `oncePerPeriod` wrote only the second. */
const STATE = '-schedule-state';
const LAST_RUN = '-last-run';
const SUFFIX = /-(schedule-state|last-run)$/;

export const schedule: Kind<ScheduleFacts> = {
  name: 'schedule',
  recognize(site) {
    const hasInstances = site.names.contenders.length > 0;
    const line = () => (hasInstances ? lineAt(site) : NOBODY);
    if (hasSibling(site, STATE)) return { ...line(), variant: 'Schedule' };
    const isPeriodic = (hasInstances || site.before?.kind === 'schedule') && hasSibling(site, LAST_RUN);
    return isPeriodic ? { ...line(), variant: 'oncePerPeriod', isGuess: true } : undefined;
  },
  // The path is a container, so it goes with the last instance. That is when an operator needs the card most.
  recognizeAbsent: (path, lookUp) =>
    isBeside(path, nameOf(path) + STATE, lookUp) ? { ...NOBODY, variant: 'Schedule' } : undefined,
  wholeOf(path, lookUp) {
    if (!SUFFIX.test(path)) return undefined;
    const main = nameOf(path).replace(SUFFIX, '');
    const isStored = !['', '.', '..'].includes(main) && isBeside(path, main + STATE, lookUp);
    return isStored ? joinPath(parentOf(path), main) : siblingWithout(path, /-last-run$/, lookUp);
  },
  isNeverDeserted: true,
  holderOf: ({ members }) => members[0],
  headlineOf: ({ members }) => `${members[0]?.label ?? 'Nobody'} runs the schedule`,
  stateOf: ({ active, waiting }) => `this schedule has ${counted(active + waiting, 'instance')}`,
  lossOf: (member) => lossInLine(member) ?? 'Without its records, a schedule may repeat or skip a run.',
  async readCard({ client, recipe, signal }) {
    const details = await readScheduleFacts(client, recipe.path, signal);
    return { value: details === undefined ? {} : { details } };
  },
};
