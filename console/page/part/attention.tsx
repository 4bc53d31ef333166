/** The top of the first page: what needs attention, in all ensembles. */
import { lookOf } from 'page:kinds';
import type { Attention as Findings, Problem, Report } from '../../src/api.ts';
import { capitalized, counted, shownPath } from '../../src/wording.ts';
import type { Ensemble } from '../feed.ts';
import { duration, number } from '../format.ts';
import { hrefTo } from '../route.ts';
import { Icon } from './icon.tsx';

/** More would push the cards off the screen. */
const UNFOLDED_MAX = 6;
const CLOCK_MS_MAX = 30_000;

export function Attention({ ensembles }: { ensembles: readonly Ensemble[] }) {
  const hasSeveral = ensembles.length > 1;
  const ofServers = ensembles.flatMap((ensemble) =>
    (ensemble.report?.attention?.servers ?? []).map((problem) => ({
      level: problem.level,
      entry: (
        <ServerEntry key={`${ensemble.name} ${problem.peak ?? problem.text}`} {...{ ensemble, problem, hasSeveral }} />
      ),
    })),
  );
  const ofRecipes = ensembles.flatMap((ensemble) =>
    (ensemble.report?.attention?.troubles ?? []).map((trouble) => ({
      level: trouble.level,
      entry: <Entry key={`${ensemble.name} ${trouble.path} ${trouble.code}`} {...{ ensemble, trouble, hasSeveral }} />,
    })),
  );
  // The servers come first, so that no number of stuck recipes folds a missing member away.
  const entries = [ofServers, ofRecipes]
    .flatMap((list) => list.sort((a, b) => Number(a.level !== 'error') - Number(b.level !== 'error')))
    .map(({ entry }) => entry);
  const total = ensembles.reduce((sum, { report }) => sum + (report?.attention?.total ?? 0), 0);
  const notes = ensembles.flatMap(({ name, report }) =>
    notesOf(report).map((note) => <small key={name + note}>{hasSeveral ? `${name}: ${note}` : note}</small>),
  );
  if (total === 0)
    return (
      <section class="calm" aria-label="Attention">
        <Verdict reports={ensembles.map(({ report }) => report)} />
        {notes}
      </section>
    );
  return (
    <section class="card attention" aria-label="Attention">
      <h2>
        Needs attention <span class="muted">{number(total)}</span>
      </h2>
      <ul>{entries.slice(0, UNFOLDED_MAX)}</ul>
      {total > UNFOLDED_MAX && (
        <details>
          <summary>{number(total - UNFOLDED_MAX)} more</summary>
          <ul>{entries.slice(UNFOLDED_MAX)}</ul>
          {total > entries.length && <small>The list ends here. The cards show the others.</small>}
        </details>
      )}
      {notes}
    </section>
  );
}

/** It claims no more than the console has seen. */
function Verdict({ reports }: { reports: readonly (Report | undefined)[] }) {
  const reached = reports.flatMap((report) => (report?.outage ? [] : [report]));
  if (reached.length === 0) return null;
  if (reached.some((report) => report?.attention?.isChecking ?? true)) return <p>Checking what needs attention…</p>;
  const isWhole = reports.every((each) => each?.recipes.coversTree && !each.outage && !each.attention?.unreadable);
  const isBlind = reached.some((report) => report?.ensemble.blindSpot);
  const scope = isWhole && !isBlind ? '' : ' in the recipes that the console sees';
  return (
    <p>
      <span class="dot" /> Nothing needs attention{scope}.
    </p>
  );
}

function notesOf(report: Report | undefined): string[] {
  if (report?.outage) return ['Without a connection, the console cannot tell what needs attention now.'];
  const { unreadable = 0, clockAheadMs = 0 } = report?.attention ?? {};
  const side = clockAheadMs > 0 ? 'ahead of' : 'behind';
  return [
    report?.ensemble.blindSpot ?? false,
    unreadable > 0 && `${capitalized(counted(unreadable, 'recipe'))} could not be read.`,
    Math.abs(clockAheadMs) > CLOCK_MS_MAX &&
      `The console's clock is about ${duration(Math.abs(clockAheadMs))} ${side} the servers', so the times on the cards are off.`,
  ].filter((note) => typeof note === 'string');
}

function Entry({
  ensemble: { name, open },
  trouble: { path, kind, level, text, state = '' },
  hasSeveral,
}: {
  ensemble: Ensemble;
  trouble: Findings['troubles'][number];
  hasSeveral: boolean;
}) {
  const look = lookOf(kind);
  return (
    <li class={level}>
      <Icon path={look.icon} />
      <span class="where">
        <span class="unseen">{`${level}, ${look.singular}`}</span> <bdi class="path">{shownPath(path)}</bdi>{' '}
        {hasSeveral && <span class="badge">{name}</span>}
      </span>
      <a href={hrefTo({ view: 'recipe', path, state, ...(hasSeveral && { ensemble: name, open }) })}>{text}</a>
    </li>
  );
}

function ServerEntry({
  ensemble: { name, open },
  problem: { level, text },
  hasSeveral,
}: {
  ensemble: Ensemble;
  problem: Problem;
  hasSeveral: boolean;
}) {
  return (
    <li class={level}>
      <Icon name="server" />
      <span class="where">
        <span class="unseen">{`${level},`}</span> <span class="path">Servers</span>{' '}
        {hasSeveral && <span class="badge">{name}</span>}
      </span>
      <a href={hrefTo({ view: 'ensemble', ...(hasSeveral && { ensemble: name, open }) })}>{text}</a>
    </li>
  );
}
