/** A point without a value breaks the line. */
export type Point = readonly [x: number, value: number | undefined];

/** An area chart from 0 to `top`. It fills its box. */
export function Chart({ points, top, label }: { points: readonly Point[]; top: number; label: string }) {
  const [left, right] = [points[0]?.[0] ?? 0, points.at(-1)?.[0] ?? 0];
  const runs: [number, number][][] = [[]];
  for (const [x, value] of points) {
    if (value === undefined) runs.push([]);
    else runs.at(-1)?.push([(100 * (x - left)) / (right - left || 1), 100 - (100 * value) / (top || 1)]);
  }
  const drawn = runs.filter((run) => run.length > 1);
  return (
    <svg class="chart" viewBox="0 0 100 100" preserveAspectRatio="none" role="img" aria-label={label}>
      <path class="rules" d="M0 0H100M0 50H100M0 100H100" />
      <path class="area" d={drawn.map((run) => `M${run.join('L')}V100H${run[0]?.[0]}Z`).join('')} />
      <path class="line" d={drawn.map((run) => `M${run.join('L')}`).join('')} />
    </svg>
  );
}

/** A card's samples of the last minute. With `startsAtLeast`, the chart begins at the least value, and not at 0. */
export function Trend({
  of,
  values = [],
  startsAtLeast,
}: {
  of: string;
  values: readonly number[] | undefined;
  startsAtLeast?: boolean;
}) {
  const floor = startsAtLeast ? values.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY) : 0;
  return (
    <Chart
      label={`${of} in the last minute`}
      points={values.map((each, index) => [index, each - floor])}
      top={values.reduce((a, b) => Math.max(a, b), Number.NEGATIVE_INFINITY) - floor}
    />
  );
}
