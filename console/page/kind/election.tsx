import type { Look } from '../look.ts';
import { ICONS } from '../part/icon.tsx';
import { Line, waitersOf } from '../part/line.tsx';

export const look: Look = {
  singular: 'election',
  plural: 'Elections',
  icon: ICONS.crown,
  tone: 'violet',
  activeRole: 'Leader',
  toFree: 'To get another leader',
  summaryOf: waitersOf,
  Body: (props) => <Line {...props} nobody="Nobody leads" />,
};
