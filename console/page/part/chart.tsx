import { number } from '../format.ts';

/** A point without a value breaks the line. */
export type Point = readonly [x: number, value: number | undefined];

interface Props {
  readonly label: string;
  readonly points: readonly Point[];
  /** The words below its left and right end. */
  readonly ends: readonly [string, string];
  /** The scale begins at the least value, and not at 0. */
  readonly startsAtLeast?: boolean | undefined;
}

/** An area chart with its label and its scales. It fills the width of its box. */
export function Chart({ label, points, ends, startsAtLeast }: Props) {
  const values = points.flatMap(([, value]) => value ?? []);
  const bottom = startsAtLeast ? values.reduce((a, b) => Math.min(a, b), values[0] ?? 0) : 0;
  const top = Math.ceil(values.reduce((a, b) => Math.max(a, b), bottom + 1));
  const [left, right] = [points[0]?.[0] ?? 0, points.at(-1)?.[0] ?? 0];
  const runs: [number, number][][] = [[]];
  for (const [x, value] of points) {
    if (value === undefined) runs.push([]);
    else runs.at(-1)?.push([(100 * (x - left)) / (right - left || 1), (100 * (top - value)) / (top - bottom || 1)]);
  }
  const drawn = runs.filter((run) => run.length > 1);
  return (
    <figure class="chart">
      <div class="scale">
        <small>{number(top)}</small>
        <small>{number(bottom)}</small>
      </div>
      <svg
        viewBox="0 0 100 100"
        preserveAspectRatio="none"
        role="img"
        aria-label={`${label}, from ${number(bottom)} to ${number(top)}`}
      >
        <path class="rules" d="M0 0H100M0 50H100M0 100H100" />
        <path class="area" d={drawn.map((run) => `M${run.join('L')}V100H${run[0]?.[0]}Z`).join('')} />
        <path class="line" d={drawn.map((run) => `M${run.join('L')}`).join('')} />
      </svg>
      <figcaption>
        <small>{ends[0]}</small>
        <small class="label">{label}</small>
        <small>{ends[1]}</small>
      </figcaption>
    </figure>
  );
}

/** A card's samples, one a second. */
export const Trend = ({
  of,
  values = [],
  startsAtLeast,
}: {
  of: string;
  values: readonly number[] | undefined;
  startsAtLeast?: boolean;
}) => (
  <Chart
    label={of}
    points={values.map((value, index) => [index, value])}
    ends={[values.length > 1 ? `−${values.length - 1} s` : '', 'now']}
    startsAtLeast={startsAtLeast}
  />
);
