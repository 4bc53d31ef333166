import { duration, joined } from '../format.ts';
import type { Look } from '../look.ts';
import { Facts } from '../part/controls.tsx';
import { Line, waitersOf } from '../part/line.tsx';

/** Only a simple barrier has `changedAt`. */
export const look: Look = {
  singular: 'barrier',
  plural: 'Barriers',
  icon: 'M3 7h18v6H3zM6 13v7M18 13v7M8 13l3-6M14 13l3-6',
  tone: 'pink',
  activeRole: 'Inside',
  summaryOf: (recipe) => joined(recipe.changedAt === undefined && recipe.value, waitersOf(recipe)),
  Body(props) {
    const { changedAt } = props.recipe;
    if (changedAt === undefined) return <Line {...props} nobody="Nobody waits" />;
    return (
      <Facts
        layout="figures"
        facts={[
          ['State', 'Closed'],
          ['For', duration(props.now - changedAt)],
        ]}
      />
    );
  },
};
