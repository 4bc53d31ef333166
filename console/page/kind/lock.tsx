import type { Look } from '../look.ts';
import { Line, waitersOf } from '../part/line.tsx';

export const look: Look = {
  singular: 'lock',
  plural: 'Locks',
  icon: 'M6 11h12v9H6zM8.5 11V8a3.5 3.5 0 0 1 7 0v3',
  tone: 'amber',
  activeRole: 'Holder',
  toFree: 'To free the lock',
  summaryOf: waitersOf,
  Body: (props) => <Line {...props} nobody="Nobody holds this lock" />,
};
