import { useLayoutEffect, useState } from 'preact/hooks';
import type { Selected } from '../../src/api.ts';
import { date, duration, number, size } from '../format.ts';
import { Facts, Notice, PathLink, useAction, wordsIn } from '../part/controls.tsx';
import { Data } from '../part/data.tsx';
import { EditDialog, type Intent, SHOW_SECRETS } from '../part/edit-dialog.tsx';
import { ExportDialog } from '../part/export-dialog.tsx';
import { RecipeCard } from '../part/recipe-card.tsx';
import { TreeRows } from '../part/tree-rows.tsx';
import { ancestorsOf, go, hrefTo, nameOf } from '../route.ts';
import { revealsSecrets, type View, type ViewProps } from './view.ts';

export const treeView: View = {
  name: 'tree',
  title: 'Tree',
  query: (route, state) => ({
    rowsFrom: state.rowsFrom,
    selected: route.path || '/',
    revealsSecrets: revealsSecrets(route, state),
  }),
  Content: Tree,
};

function Tree(props: ViewProps) {
  const { route, report, update } = props;
  const path = route.path || '/';
  const selected = report.selected?.path === path ? report.selected : undefined;
  const { onSubmit } = useAction();
  useLayoutEffect(() => {
    const closed = ancestorsOf(path).filter((folder) => !route.open.includes(folder));
    if (closed.length > 0) go({ open: [...route.open, ...closed] }, { replaces: true });
  }, [route]);
  useLayoutEffect(() => () => update({ revealed: undefined }), [path]);

  const onSelect = (chosen: string, { byKey, opens }: { byKey: boolean; opens?: boolean }): void => {
    const open = opens
      ? [...route.open, chosen]
      : route.open.filter((folder) => !`${folder}/`.startsWith(`${chosen}/`));
    go({ path: chosen, as: '', ...(opens !== undefined && chosen !== '/' && { open }) }, { replaces: byKey });
  };
  const goToPath = async (form: FormData): Promise<void> => {
    go({ path: `/${wordsIn(form, 'path').replace(/^\/|\/$/g, '')}` });
    document.querySelector<HTMLElement>('.tree')?.focus();
  };
  return (
    <div class="split">
      <div class="card browser">
        <form onSubmit={onSubmit(goToPath)}>
          <input name="path" aria-label="Go to a path" placeholder="Go to a path" autocomplete="off" />
        </form>
        {report.tree && (
          <TreeRows
            tree={report.tree}
            open={route.open}
            selected={path}
            selectedIndex={selected && report.tree.selectedIndex}
            onWindow={(rowsFrom) => update({ rowsFrom })}
            onSelect={onSelect}
          />
        )}
      </div>
      <Znode key={path} {...props} path={path} selected={selected} />
    </div>
  );
}

function Znode({
  hello,
  route,
  ensemble,
  report: { now },
  update,
  path,
  selected,
}: ViewProps & { path: string; selected: Selected | undefined }) {
  const [dialog, setDialog] = useState<Intent | 'export'>();
  const { stat, problem, recipe } = selected ?? {};
  const value = problem === undefined ? stat && ensemble.value : undefined;
  const close = () => setDialog(undefined);
  const when = (at: number, zxid: string) =>
    at === 0 ? undefined : (
      <>
        {date(at)}{' '}
        <small>
          {duration(now - at)} ago, zxid {zxid}
        </small>
      </>
    );
  const isHidden = value?.secrets === 'hidden';
  return (
    <div class="stack">
      <div class="bar spread">
        <h2 class="path crumbs">
          {ancestorsOf(path).map((folder) => (
            <PathLink key={folder} path={folder}>
              /{nameOf(folder)}
            </PathLink>
          ))}
          {path === '/' ? path : `/${nameOf(path)}`}
        </h2>
        {stat && (
          <div class="bar">
            {stat.children > 0 && (
              <a class="button" href={hrefTo({ view: 'search', path })}>
                Search here
              </a>
            )}
            <button type="button" onClick={() => setDialog('export')}>
              Export
            </button>
            {hello.allowsWrites && (
              <>
                <button type="button" onClick={() => setDialog({ kind: 'import', path })}>
                  Import
                </button>
                <button
                  type="button"
                  disabled={stat.owner !== undefined}
                  onClick={() => setDialog({ kind: 'create', path })}
                >
                  New child
                </button>
                <button
                  type="button"
                  disabled={!value || isHidden}
                  title={isHidden ? SHOW_SECRETS : undefined}
                  onClick={() => value && setDialog({ kind: 'set', path, value })}
                >
                  Edit
                </button>
                <button
                  type="button"
                  disabled={path === '/'}
                  onClick={() => setDialog({ kind: 'delete', path, czxid: stat.czxid })}
                >
                  Delete
                </button>
              </>
            )}
          </div>
        )}
      </div>
      {problem && <Notice level="warning">{problem}</Notice>}
      {recipe && <RecipeCard recipe={recipe} now={now} />}
      {value && (
        <Data value={value} as={route.as} onReveal={(reveals) => update({ revealed: reveals ? route : undefined })} />
      )}
      {stat && (
        <section class="card" aria-label="Details">
          <h3>Details</h3>
          <Facts
            facts={[
              ['Lifetime', stat.owner ? `Ephemeral: ends with ${stat.owner}` : 'Not bound to a session'],
              ['Size', size(stat.bytes)],
              ['Children', number(stat.children)],
              ['Version', number(stat.version)],
              ['Created', when(stat.createdAt, stat.czxid)],
              ['Changed', when(stat.changedAt, stat.mzxid)],
              ['ACL', value?.acl.map((entry) => <p key={entry}>{entry}</p>)],
            ]}
          />
        </section>
      )}
      {dialog === 'export' ? (
        <ExportDialog path={path} ensemble={ensemble.index} onClose={close} />
      ) : (
        dialog && <EditDialog intent={dialog} present={value} ensemble={ensemble} onClose={close} />
      )}
    </div>
  );
}
