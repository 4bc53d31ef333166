import { lookOf } from 'page:kinds';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { TREE_ROWS_MAX, type TreeRow, type TreeWindow } from '../../src/api.ts';
import { number, shortened } from '../format.ts';
import { nameOf, parentOf } from '../route.ts';
import { Icon } from './icon.tsx';

/** As in tree.css. */
const ROW_PX = 28;
/** Browsers limit an element's height. Beyond this one, the rows move faster than the scroll bar. */
const HEIGHT_PX_MAX = 8_000_000;
/** The requested window moves in steps of this many rows. */
const STEP = 20;

interface Props {
  readonly tree: TreeWindow;
  readonly open: readonly string[];
  readonly selected: string;
  /** Undefined until the back end has located the selected path. */
  readonly selectedIndex: number | undefined;
  onWindow(rowsFrom: number): void;
  onSelect(path: string, how: { byKey: boolean; opens?: boolean }): void;
}

/** A tree of any size, of which only the visible rows exist. */
export function TreeRows({ tree: { rows, from, total }, open, selected, selectedIndex, onWindow, onSelect }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const [{ scrollTop, height }, setViewport] = useState({ scrollTop: 0, height: 0 });
  /** A row that a key has chosen before it was loaded. */
  const [awaited, setAwaited] = useState<number>();
  const measure = () => setViewport({ scrollTop: box.current?.scrollTop ?? 0, height: box.current?.clientHeight ?? 0 });
  const canvasPx = Math.min(total * ROW_PX, HEIGHT_PX_MAX);
  const speed = canvasPx > height ? (total * ROW_PX - height) / (canvasPx - height) : 1;
  const top = scrollTop * speed;
  const [first, count] = [Math.floor(top / ROW_PX), Math.ceil(height / ROW_PX) + 1];
  const rowsFrom = Math.max(0, Math.round((first - (TREE_ROWS_MAX - count) / 2) / STEP) * STEP);
  const row = rows.find(({ path }) => path === selected);
  const index = row ? from + rows.indexOf(row) : selectedIndex;
  const isOpen = (path: string) => path === '/' || open.includes(path);
  const isDrawn = (at: number) => at === index || (at >= first - STEP && at < first + count + STEP);

  const scrollTo = (at: number): void => {
    const wanted = Math.min(Math.max(top, (at + 1) * ROW_PX - height), at * ROW_PX);
    if (box.current && height > 0 && wanted !== top) box.current.scrollTop = wanted / speed;
  };
  const moveTo = (wanted: number): void => {
    const at = Math.max(0, Math.min(wanted, total - 1));
    const target = rows[at - from];
    scrollTo(at);
    setAwaited(target ? undefined : at);
    if (target) onSelect(target.path, { byKey: true });
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const at = awaited ?? index ?? first;
    const toggle = () => row?.children && onSelect(selected, { byKey: true, opens: !isOpen(selected) });
    const keys: Record<string, () => unknown> = {
      ArrowDown: () => moveTo(at + 1),
      ArrowUp: () => moveTo(at - 1),
      PageDown: () => moveTo(at + count - 2),
      PageUp: () => moveTo(at - count + 2),
      Home: () => moveTo(0),
      End: () => moveTo(total),
      Enter: toggle,
      ArrowRight: () => (isOpen(selected) ? moveTo(at + 1) : toggle()),
      ArrowLeft: () => (isOpen(selected) && row?.children ? toggle() : onSelect(parentOf(selected), { byKey: true })),
    };
    const run = event.altKey || event.metaKey ? undefined : keys[event.key];
    if (run) event.preventDefault();
    run?.();
  };

  useLayoutEffect(() => {
    const observer = new ResizeObserver(measure);
    if (box.current) observer.observe(box.current);
    return () => observer.disconnect();
  }, []);
  useLayoutEffect(() => onWindow(rowsFrom), [rowsFrom]);
  useLayoutEffect(() => {
    if (index !== undefined) scrollTo(index);
  }, [selected, index === undefined, height === 0]);
  useLayoutEffect(() => {
    if (awaited !== undefined) moveTo(awaited);
  }, [rows]);

  return (
    <div
      ref={box}
      class="tree"
      role="tree"
      aria-label="Znodes"
      tabIndex={0}
      aria-activedescendant={row && `row-${index}`}
      onScroll={measure}
      onKeyDown={onKeyDown}
    >
      <div style={{ height: `${canvasPx}px` }}>
        {rows.map(
          (each, offset) =>
            isDrawn(from + offset) && (
              <Row
                key={each.path}
                id={`row-${from + offset}`}
                row={each}
                topPx={(from + offset) * ROW_PX - top + scrollTop}
                isOpen={isOpen(each.path)}
                isSelected={each === row}
                onSelect={onSelect}
              />
            ),
        )}
      </div>
    </div>
  );
}

type RowProps = Pick<Props, 'onSelect'> & {
  id: string;
  row: TreeRow;
  topPx: number;
  isOpen: boolean;
  isSelected: boolean;
};

function Row({ id, row, topPx, isOpen, isSelected, onSelect }: RowProps) {
  const { path, depth, children = 0, recipe } = row;
  const onClick = ({ target }: MouseEvent): void => {
    const toggles = isSelected || (target instanceof Element && target.closest('.twisty') !== null);
    onSelect(path, { byKey: false, opens: children > 0 && !(toggles && isOpen) });
  };
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the tree handles the keys
    // biome-ignore lint/a11y/useFocusableInteractive: the tree keeps the focus, because rows come and go
    <div
      id={id}
      role="treeitem"
      title={path}
      aria-level={depth + 1}
      aria-posinset={row.position}
      aria-setsize={row.siblings}
      aria-selected={isSelected}
      aria-expanded={children > 0 ? isOpen : undefined}
      style={{ top: `${topPx}px`, paddingLeft: `min(${4 + depth * 16}px, 50%)` }}
      onClick={onClick}
    >
      <span class="twisty">{children > 0 && <Icon name="chevron" />}</span>
      <span class="clipped path">{shortened(nameOf(path))}</span>
      {recipe && <span class={`badge ${lookOf(recipe).tone}`}>{lookOf(recipe).singular}</span>}
      {row.isEphemeral && <span class="badge">ephemeral</span>}
      {row.problem && <span class="badge warning">unreadable</span>}
      {children > 0 && <small>{number(children)}</small>}
    </div>
  );
}
