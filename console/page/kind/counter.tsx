import { ago, number } from '../format.ts';
import type { Look } from '../look.ts';
import { Trend } from '../part/chart.tsx';
import { Facts } from '../part/controls.tsx';

export const look: Look = {
  singular: 'counter',
  plural: 'Counters',
  icon: 'M10 4L8 20M16 4l-2 16M5 9h15M4 15h15',
  tone: 'slate',
  Body: ({ recipe: { value = '', trend, changedAt }, now }) => (
    <>
      <Facts
        layout="figures"
        facts={[
          ['Value', /^-?\d+$/.test(value) ? BigInt(value).toLocaleString('en') : value],
          ['Writes / s', number(trend?.added)],
          ['Changed', ago(changedAt, now)],
        ]}
      />
      <Trend of="Value" values={trend?.values} startsAtLeast />
    </>
  ),
};
