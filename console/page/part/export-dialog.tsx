import { useLayoutEffect, useState } from 'preact/hooks';
import { counted } from '../../src/wording.ts';
import { call } from '../call.ts';
import { nameOf } from '../route.ts';
import { Dialog, Notice, useAction } from './controls.tsx';

interface Subtree {
  readonly znodes: readonly unknown[];
  readonly ephemerals: number;
  readonly unreadable: readonly string[];
}

export function ExportDialog({ path, ensemble, onClose }: { path: string; ensemble: number; onClose(): void }) {
  const { run, isBusy, failure } = useAction();
  const [file, setFile] = useState<Subtree & { url: string }>();
  useLayoutEffect(() => {
    const closing = new AbortController();
    let url = '';
    void run(async () => {
      const subtree = await call<Subtree>('export', { ensemble, path }, { signal: closing.signal });
      // One znode a line, for diff and grep.
      url = URL.createObjectURL(
        new Blob([JSON.stringify(subtree).replaceAll('{"path":', '\n$&'), '\n'], { type: 'application/json' }),
      );
      setFile({ ...subtree, url });
    });
    return () => {
      closing.abort();
      URL.revokeObjectURL(url);
    };
  }, []);
  return (
    <Dialog title={`Export ${path}`} onClose={onClose}>
      {isBusy && <progress aria-label="Reading the subtree" />}
      {file && (
        <>
          <p>The file has {counted(file.znodes.length, 'znode')} with data and ACLs, secrets included.</p>
          {file.ephemerals > 0 && <p>It leaves out {counted(file.ephemerals, 'ephemeral znode')}.</p>}
          {file.unreadable.length > 0 && (
            <Notice level="warning">
              It lacks {counted(file.unreadable.length, 'subtree')} that you may not read, such as {file.unreadable[0]}.
            </Notice>
          )}
          <div class="bar end">
            <a class="button primary" href={file.url} download={`${path === '/' ? 'root' : nameOf(path)}.znodes.json`}>
              Save the file
            </a>
          </div>
        </>
      )}
      {failure}
    </Dialog>
  );
}
