import type { Change } from '../../src/api.ts';
import { shownPath } from '../../src/wording.ts';
import type { Ensemble } from '../feed.ts';
import { shortened, time } from '../format.ts';
import { PathLink } from './controls.tsx';

/** Newest first. */
export const changesOf = ({ changes }: Ensemble, isWanted: (change: Change) => boolean) =>
  Object.values(changes)
    .flat()
    .filter(isWanted)
    .sort((a, b) => b.at - a.at || b.id - a.id);

export const Changes = ({ changes }: { changes: ReturnType<typeof changesOf> }) => (
  <table class="changes" aria-label="Changes">
    <thead>
      <tr>
        <th>Time</th>
        <th>Change</th>
        <th>Path</th>
        <th>By</th>
      </tr>
    </thead>
    <tbody>
      {changes.map(({ id, at, topic, text, path, by }) => (
        <tr key={id}>
          <td class="muted">{time(at)}</td>
          <td>{topic === 'znode' ? text : <strong>{text}</strong>}</td>
          <td>{path && <PathLink path={path}>{shownPath(shortened(path))}</PathLink>}</td>
          <td class="muted">{by}</td>
        </tr>
      ))}
    </tbody>
  </table>
);
