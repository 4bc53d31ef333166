import type { Action } from '../api.ts';
import { NOTHING_WRITTEN } from '../api.ts';
import type { Link } from '../ensemble/link.ts';
import { kindOf } from '../kind/table.ts';
import { recognize } from '../recipe/recognize.ts';
import { Refusal } from '../refusal.ts';
import type { Plan, Source } from '../site/kind.ts';
import { type Summary, withSummaries } from '../znode/summary.ts';
import { refuseMaskedAcl } from './plan.ts';

/** Has the recipe's kind plan an action. The znodes that it creates get the ACL of the recipe's own znode. */
export async function planAction(
  link: Link,
  action: Action,
  from: Pick<Source, 'signal' | 'jobSearch'>,
): Promise<Plan> {
  const { client, session } = link;
  const { path } = action;
  const known = new Map<string, Summary>();
  const recipe = await withSummaries(session, (lookUp) => recognize(path, lookUp), known);
  const problem = known.get(path)?.problem;
  if (problem !== undefined) throw new Refusal(403, `${path}: ${problem}`);
  const plan =
    recipe && (await kindOf(recipe).plan?.({ client, recipe, lookUp: (each) => known.get(each), ...from }, action));
  if (plan === undefined) throw new Refusal(409, `${path} is no recipe with actions. ${NOTHING_WRITTEN}`);
  const { aclPath = path } = plan;
  const { acl } = await session.getACL(aclPath);
  refuseMaskedAcl(aclPath, acl);
  return {
    ...plan,
    carryOut(order) {
      link.recipeAcls.set(path, acl);
      return plan.carryOut(order);
    },
  };
}
