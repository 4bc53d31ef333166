import type { SearchStatus } from '../../src/api.ts';
import { counted } from '../../src/wording.ts';
import { call } from '../call.ts';
import { number } from '../format.ts';
import { useAction } from './controls.tsx';

const STATES = { running: 'Searching', done: 'Searched', stopped: 'Stopped searching' };

export function SearchProgress({ search, ensemble }: { search: SearchStatus; ensemble: number }) {
  const { state, path, visited, total, recipes, sealed, unreadable } = search;
  const { run, failure } = useAction();
  return (
    <div class="card bar progress">
      <span>
        <strong>
          {STATES[state]} {path}:
        </strong>{' '}
        {number(visited)}
        {state !== 'done' && total !== undefined && ` of ${number(total)}`} znodes, {counted(recipes, 'recipe')}
        {unreadable > 0 && `, ${counted(unreadable, 'unreadable znode')}`}
        {sealed > 0 && <small> The znodes inside {counted(sealed, 'recipe')} are left out.</small>}
      </span>
      {state === 'running' && (
        <>
          <progress aria-label="Search" {...(total !== undefined && { value: visited, max: total })} />
          <button type="button" onClick={() => run(() => call('stop-search', { ensemble }))}>
            Stop
          </button>
        </>
      )}
      {failure}
    </div>
  );
}
