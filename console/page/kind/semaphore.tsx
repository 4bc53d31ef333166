import { joined, number } from '../format.ts';
import type { Look } from '../look.ts';
import { Line, waitersOf } from '../part/line.tsx';

export const look: Look = {
  singular: 'semaphore',
  plural: 'Semaphores',
  icon: 'M5 5h5v5H5zM14 5h5v5h-5zM5 14h5v5H5zM14 16.5h5',
  tone: 'teal',
  activeRole: 'Lease',
  toFree: 'To free a lease',
  summaryOf: (recipe) =>
    joined(`${number(recipe.active)}${recipe.value ? ` of ${recipe.value}` : ''} held`, waitersOf(recipe)),
  Body: (props) => <Line {...props} nobody="Nobody holds a lease" />,
};
