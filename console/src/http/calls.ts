/** What an admitted page can ask for. */
import { type Action, type Edit, NOTHING_WRITTEN, type Query, type Question } from '../api.ts';
import { planAction } from '../edit/action.ts';
import { planEdit } from '../edit/plan.ts';
import { exportSubtree } from '../edit/subtree-file.ts';
import type { Fields } from '../fields.ts';
import { isUnanswered, Refusal, statusOfWrite } from '../refusal.ts';
import type { Plan } from '../site/kind.ts';
import type { EnsembleView } from '../view/ensemble-view.ts';
import { messageOf } from '../wording.ts';
import type { Login } from './login.ts';

export interface Call {
  readonly body: Fields;
  readonly login: Login;
  readonly logins: readonly Login[];
  readonly roots: readonly string[];
  /** Aborts when the browser hangs up. */
  readonly signal: AbortSignal;
}

type Calls = ReadonlyMap<string, (call: Call) => unknown>;

const RECIPES_MAX = 100;
const OPEN_MAX = 500;

export const READS: Calls = new Map<string, (call: Call) => unknown>([
  ['poll', poll],
  ['leave', ({ login, body }) => login.closePage(body.text('page'))],
  ['search', startSearch],
  ['stop-search', (call) => viewOf(call).stopSearch()],
  ['search-jobs', (call) => startJobSearch(call, call.body.text('text'))],
  ['group-jobs', (call) => startJobSearch(call, undefined)],
  ['stop-job-search', (call) => viewOf(call).jobSearchIn(call.body.path('path'))?.stop()],
  ['export', (call) => exportSubtree(viewOf(call).link.session, call.body.path('path'), call.signal)],
]);

export const WRITES: Calls = new Map<string, (call: Call) => unknown>([
  ['plan', async (call) => toQuestion(await planOf(call, toEdit(call.body.object('edit'))))],
  ['write', writeOnce],
  ['stop-write', (call) => viewOf(call).write?.stop()],
]);

async function poll({ body, login, roots, signal }: Call): Promise<unknown> {
  const queries = body.objects('queries').map(toQuery);
  const names = JSON.stringify(login.ensembles.map(({ name }) => name));
  // After a restart, or a login in another tab, the page must not show or edit one ensemble under another's name.
  if (body.text('user', '') !== (login.user ?? '') || JSON.stringify(body.texts('ensembles')) !== names) {
    throw new Refusal(401, 'The login has changed.');
  }
  return login.page(body.text('page'), roots).poll(queries, { waits: body.flag('waits'), signal });
}

function startSearch(call: Call): void {
  const { body } = call;
  viewOf(call).startSearch({
    path: body.path('path'),
    text: body.text('text'),
    includesData: body.flag('includesData'),
  });
}

function startJobSearch(call: Call, text: string | undefined): void {
  viewOf(call).startJobSearch({ path: call.body.path('path'), text, first: call.body.text('first', '') });
}

function planOf(call: Call, edit: Edit | Action): Promise<Plan> {
  const view = viewOf(call);
  const { signal } = call;
  return edit.kind === 'action'
    ? planAction(view.link, edit, { signal, jobSearch: view.jobSearchIn(edit.path) })
    : planEdit(view.link.session, edit, signal);
}

const toQuestion = ({ effects, scope = '' }: Plan): Question => ({ effects, scope });

/** A browser or the user sends a write again if its answer was lost. It gets the answer of the first one. */
async function writeOnce(call: Call): Promise<unknown> {
  const [view, id] = [viewOf(call), call.body.text('id', '')];
  if (id !== '' && view.write?.id === id) return view.write.answer;
  const stopping = new AbortController();
  const answer = write(call, stopping.signal);
  view.write = { id, answer, stop: () => stopping.abort(new Refusal(409, 'You have stopped it.')) };
  try {
    return await answer;
  } catch (error) {
    if (view.write?.answer === answer) view.write = undefined;
    throw error;
  }
}

async function write(call: Call, stop: AbortSignal): Promise<Question | undefined> {
  const { body, login, logins } = call;
  const edit = toEdit(body.object('edit'));
  const own = viewOf(call);
  // A confirmed write ends when the user stops it, and not when the browser hangs up.
  const plan = await planOf({ ...call, signal: stop }, edit).finally(() => {
    if (stop.aborted) throw new Refusal(409, `${messageOf(stop.reason)} ${NOTHING_WRITTEN}`);
  });
  const scope = body.text('scope', '');
  if (scope !== (plan.scope ?? '') && !(body.flag('isRepeated') && plan.keepsTo?.(scope))) return toQuestion(plan);
  try {
    await login.finish(plan.carryOut({ scope, signal: stop }));
  } catch (error) {
    throw isUnanswered(error) ? new Refusal(statusOfWrite(error), messageOf(error)) : error;
  } finally {
    own.readAgain();
  }
  const change = {
    topic: edit.kind === 'action' ? 'recipe' : 'znode',
    path: edit.path,
    text: `${typeof plan.outcome === 'string' ? plan.outcome : plan.outcome()} in the console`,
    by: login.user ?? 'a local user',
  } as const;
  const keepsZnode = edit.kind === 'set' || edit.kind === 'action';
  const name = login.ensembles[body.count('ensemble')]?.name;
  for (const other of logins) {
    const index = other.ensembles.findIndex((ensemble) => ensemble.name === name);
    for (const { views } of other.pages.values()) {
      // Other logins learn only about znodes that they can read themselves.
      if (other === login || (keepsZnode && views[index]?.hasRead(edit.path))) views[index]?.history.add(change);
    }
  }
  return undefined;
}

function viewOf({ login, body }: Call): EnsembleView {
  const view = login.pages.get(body.text('page'))?.views[body.count('ensemble')];
  if (view === undefined) throw new Refusal(409, 'The page is not connected to this ensemble. Try again.');
  return view;
}

function toQuery(query: Fields): Query {
  const recipes = query.has('recipes') ? query.object('recipes') : undefined;
  const contents = query.has('contents') ? query.object('contents') : undefined;
  return {
    open: query.texts('open').slice(-OPEN_MAX),
    revealsSecrets: query.flag('revealsSecrets'),
    wantsMatches: query.flag('wantsMatches'),
    valueTag: query.text('valueTag', ''),
    contentsTag: query.text('contentsTag', ''),
    ...(query.has('refreshes') && { refreshes: query.count('refreshes') }),
    ...(contents && {
      contents: {
        state: contents.text('state'),
        id: contents.text('id'),
        from: contents.count('from'),
        ...(contents.has('group') && { group: contents.text('group') }),
      },
    }),
    ...(query.has('cursor') && { cursor: query.text('cursor') }),
    ...(query.has('selected') && { selected: query.text('selected') }),
    ...(query.has('rowsFrom') && { rowsFrom: query.count('rowsFrom') }),
    ...(recipes && {
      recipes: {
        filter: recipes.text('filter'),
        kind: recipes.text('kind'),
        from: recipes.count('from'),
        count: Math.min(recipes.count('count'), RECIPES_MAX),
      },
    }),
  };
}

function toEdit(edit: Fields): Edit | Action {
  const [kind, path] = [edit.text('kind'), edit.path('path')];
  switch (kind) {
    case 'create':
      return { kind, path, base64: edit.base64('base64') };
    case 'set':
      return { kind, path, base64: edit.base64('base64'), mzxid: edit.text('mzxid') };
    case 'delete':
      return { kind, path, czxid: edit.text('czxid') };
    case 'import':
      return { kind, path, file: edit.text('file'), overwrites: edit.flag('overwrites') };
    case 'action':
      return { kind, path, name: edit.text('name'), id: edit.text('id', ''), state: edit.text('state', '') };
    default:
      throw new Refusal(400, 'The kind of an edit is create, set, delete, import or action.');
  }
}
