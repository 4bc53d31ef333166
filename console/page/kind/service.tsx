import { number } from '../format.ts';
import type { Look } from '../look.ts';
import { ICONS } from '../part/icon.tsx';
import { Line } from '../part/line.tsx';

export const look: Look = {
  singular: 'service',
  plural: 'Services',
  icon: ICONS.server,
  tone: 'green',
  activeRole: 'Instance',
  summaryOf: ({ active }) => `${number(active)} registered`,
  Body: (props) => <Line {...props} nobody="No instance is registered" />,
};
