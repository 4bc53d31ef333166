import { useState } from 'preact/hooks';
import type { ShardKey, ShardsContents, ShardsDetails } from '../../src/kind/shards.ts';
import { counted } from '../../src/wording.ts';
import { ago, duration, number } from '../format.ts';
import { type CardProps, hasTrouble, type Look } from '../look.ts';
import { ActionDialog, type Offer } from '../part/action-dialog.tsx';
import { Contents, Marks } from '../part/contents.tsx';
import { Choices, Facts, Notice } from '../part/controls.tsx';
import { hrefTo } from '../route.ts';
import type { ViewProps } from '../view/view.ts';

export const look: Look<ShardsDetails> = {
  singular: 'shards',
  plural: 'Shards',
  icon: 'M12 3.5a8.5 8.5 0 1 0 0 17a8.5 8.5 0 0 0 0-17M12 3.5V12l7.4 4.2M12 12l-7.4 4.2',
  tone: 'violet',
  Body,
  Contents: SharesAndKeys,
};

/** From this age on, the card says how old its figures are. */
const OLD_MS = 3000;

function Body({ recipe: { active, details, troubles }, now }: CardProps<ShardsDetails>) {
  const isAlarming = hasTrouble(troubles, 'unowned-keys');
  const sizes = details?.shares.filter(({ knownKeys }) => knownKeys !== undefined).map(({ owned }) => owned) ?? [];
  sizes.sort((a, b) => a - b);
  const range = [...new Set([sizes[0], sizes.at(-1)])].map(number).join(' to ');
  return (
    <>
      <Facts
        layout="figures"
        facts={[
          ['Instances', number(active)],
          ['Keys', number(details?.keys)],
          [
            'No owner',
            <span key="unowned" class={isAlarming ? 'alarming' : ''}>
              {number(details?.unowned)}
            </span>,
          ],
          ['Changing hands', number(details?.awaited)],
        ]}
      />
      {details && details.unreadable > 0 && (
        <Notice level="warning">The console can't read {counted(details.unreadable, 'key')}.</Notice>
      )}
      <Facts
        facts={[
          ['Keys each', sizes.length > 0 && details?.shareCount === details?.shares.length ? range : undefined],
          ['Key lists', details && details.keyLists > 1 ? `${details.keyLists}: the instances disagree` : undefined],
          ['Counted', details && now - details.countedAt >= OLD_MS ? ago(details.countedAt, now) : undefined],
        ]}
      />
    </>
  );
}

function SharesAndKeys(props: ViewProps & CardProps<ShardsDetails>) {
  const { hello, ensemble, route, recipe, now } = props;
  const { path, active, details } = recipe;
  const [offer, setOffer] = useState<Offer>();
  if (details === undefined) return null;
  const action = { kind: 'action', path, name: 'remove', id: '', state: '' } as const;
  const chosen = details.shares.filter(({ filter }) => filter === route.state);
  return (
    <>
      {details.shares.length > 0 && <Shares details={details} />}
      <Contents<ShardsContents>
        {...props}
        noun="key"
        findBy="name"
        nothing={route.state === 'awaited' ? 'No key is changing hands' : 'No key is owned'}
        columns={['Key', 'Owner', 'Waiting']}
        rowsOf={({ keys }) => keys.map((each, index) => <Row key={index} {...each} now={now} />)}
      >
        <Choices
          parameter="state"
          chosen={route.state}
          choices={[
            ['', 'All', details.owned + details.unreadable],
            ['awaited', 'Changing hands', details.awaited],
            ...chosen.map(({ filter, label, owned, awaited }) => [filter, label, owned + awaited] as const),
          ]}
        />
        {hello.allowsWrites && active === 0 && (
          <button
            type="button"
            onClick={() => setOffer({ action, title: `Remove: ${path}`, verb: 'Remove', isDangerous: true })}
          >
            Remove
          </button>
        )}
      </Contents>
      {offer && <ActionDialog offer={offer} ensemble={ensemble} onClose={() => setOffer(undefined)} />}
    </>
  );
}

function Shares({ details: { shares, shareCount } }: { details: ShardsDetails }) {
  const largest = shares.reduce((most, { owned }) => Math.max(most, owned), 1);
  return (
    <table class="shares violet" aria-label="Instances">
      <thead>
        <tr>
          <th>Instance</th>
          <th>Owns</th>
          <th>Waits for</th>
          <th>Knows</th>
        </tr>
      </thead>
      <tbody>
        {shares.map(({ filter, label, session, owned, awaited, knownKeys }) => (
          <tr key={filter}>
            <td>
              <a href={hrefTo({ state: filter, id: '', page: '' })}>
                <bdi>{label}</bdi>
              </a>{' '}
              {knownKeys === undefined && <span class="badge amber">leaving</span>}{' '}
              <small class="path">{session}</small>
            </td>
            <td>
              <progress aria-hidden="true" max={largest} value={owned} /> {number(owned)}
            </td>
            <td data-label="waits for">{number(awaited)}</td>
            <td data-label="knows">{number(knownKeys)}</td>
          </tr>
        ))}
        {shareCount > shares.length && (
          <tr>
            <td class="muted" colSpan={4}>
              and {number(shareCount - shares.length)} more
            </td>
          </tr>
        )}
      </tbody>
    </table>
  );
}

function Row({ label, owner, waiters, waiterCount, problem, now }: ShardKey & { now: number }) {
  return (
    <tr>
      <td class="path">{label === '' ? <small>the empty key</small> : <bdi>{label}</bdi>}</td>
      <td>
        {problem && <p class="fault">{problem}</p>}
        {owner ? <bdi>{owner.label}</bdi> : !problem && <span class="badge warning">no owner</span>}{' '}
        <Marks marks={[['Token', owner?.token]]} />
      </td>
      <td class="moments">
        {waiters.map((waiter) => (
          <p key={waiter.token}>
            <bdi>{waiter.label}</bdi> <span class="muted">waits {duration(now - waiter.joinedAt)}</span>
          </p>
        ))}
        {waiterCount > waiters.length && <small>and {number(waiterCount - waiters.length)} more</small>}
      </td>
    </tr>
  );
}
