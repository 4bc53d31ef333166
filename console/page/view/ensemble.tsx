import type { EnsembleStatus, ServerStatus } from '../../src/api.ts';
import { capitalized, counted } from '../../src/wording.ts';
import { duration, number, size } from '../format.ts';
import { Facts, Notice } from '../part/controls.tsx';
import { Icon } from '../part/icon.tsx';
import type { View } from './view.ts';

export const ensembleView: View = {
  name: 'ensemble',
  title: 'Ensemble',
  Content: ({ report: { ensemble } }) => (
    <>
      <Problems status={ensemble} />
      <div class="cards">
        {ensemble.servers.map((server) => (
          <Server key={server.address} server={server} />
        ))}
      </div>
      {ensemble.problems.map(
        ({ level, text }) =>
          level === 'hint' && (
            <Notice key={text} level={level}>
              {text}
            </Notice>
          ),
      )}
    </>
  ),
};

export function Problems({ status: { servers, problems, blindSpot } }: { status: EnsembleStatus }) {
  const serious = problems.filter(({ level }) => level !== 'hint');
  if (servers.length === 0) return <Notice level="hint">Asking the servers…</Notice>;
  const answering = servers.filter(({ role }) => role !== 'unreachable').length;
  const answers = capitalized(counted(answering, 'server answers', 'servers answer'));
  if (serious.length === 0)
    return (
      <Notice level={blindSpot ? 'hint' : 'good'}>
        {blindSpot ? `${answers}. ${blindSpot}` : `No problems. ${answers}.`}
      </Notice>
    );
  return (
    <>
      {serious.map(({ level, text }) => (
        <Notice key={text} level={level}>
          {text}
        </Notice>
      ))}
    </>
  );
}

const TONES: Readonly<Record<string, string>> = {
  leader: 'violet',
  unreachable: 'error',
  'not serving': 'error',
  'read-only': 'warning',
};
export const toneOf = ({ role }: ServerStatus): string => TONES[role] ?? 'good';

function Server({ server }: { server: ServerStatus }) {
  const { address, role, version, zxid, failure, figures } = server;
  const shown = (value: number | undefined, format: (value: number) => string) =>
    value === undefined ? '–' : format(value);
  const ms = (value: number) => `${number(value)} ms`;
  return (
    <article class={`card ${toneOf(server)}`} aria-label={address}>
      <header>
        <span class="emblem">
          <Icon name={role === 'leader' ? 'crown' : 'server'} />
        </span>
        <div>
          <h2 class="path">{address}</h2>
          {version && <small>Version {version}</small>}
        </div>
        <span class={`badge ${toneOf(server)}`}>{role}</span>
      </header>
      {zxid === undefined ? (
        <p class="nobody">{failure ?? 'This server reports no figures.'}</p>
      ) : (
        <>
          <Facts
            layout="figures"
            facts={[
              ['Latency', shown(figures.latencyMs, ms)],
              ['Connections', number(figures.connections)],
              ['Watches', number(figures.watches)],
            ]}
          />
          <Facts
            facts={[
              [
                'Lag',
                role === 'standalone'
                  ? undefined
                  : shown(figures.lag, (lag) => (lag === 0 ? 'none' : counted(lag, 'transaction'))),
              ],
              ['Last zxid', zxid],
              ['Longest latency', shown(figures.latencyMaxMs, ms)],
              ['Waiting requests', number(figures.outstanding)],
              ['Sessions', number(figures.sessions)],
              ['Znodes', number(figures.znodes)],
              ['Disk', shown(figures.diskBytes, size)],
              ['Up for', shown(figures.uptimeMs, duration)],
            ]}
          />
        </>
      )}
    </article>
  );
}
