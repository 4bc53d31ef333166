/**
 * A candidate's priority stands in the UUID of its znode's name, which other clients overlook. So one list shows all
 * priorities, and the data remain the plain id.
 *
 *     _c_xxxxxxxx-xxxx-8xxx-exxx-<priority as 12 hex digits>-lock-<seq>
 *
 * No random UUID has the variant `e`. Each candidate of `lead` has it, also with the priority 0, and so promises to make
 * way. Any other contender has the priority 0, and keeps its place.
 */

import { InvalidArgumentError } from 'zookeeper-client-ts';

const PRIORITY_END = 2 ** 48;

/** There is none below 0: a candidate without a priority never asks for the leadership. @throws InvalidArgumentError */
export function checkPriority(priority: number, plainName: string | undefined): void {
  if (!Number.isInteger(priority) || priority < 0 || priority >= PRIORITY_END)
    throw new InvalidArgumentError('priority', 'a whole number from 0 to 2 ** 48 - 1 is needed');
  if (priority > 0 && plainName !== undefined)
    throw new InvalidArgumentError('priority', 'a znode with a plainName has no room for it');
}

export const withPriority = (uuid: string, priority: number | undefined): string =>
  priority === undefined
    ? uuid
    : `${uuid.slice(0, 19)}e${uuid.slice(20, 24)}${priority.toString(16).padStart(12, '0')}`;

const WITH_PRIORITY = /^_c_.{13}-8...-e...-([0-9a-f]{12})-lock-/;

export const priorityOf = (name: string): number => Number.parseInt(WITH_PRIORITY.exec(name)?.[1] ?? '0', 16);

export const canMakeWay = (name: string): boolean => WITH_PRIORITY.test(name);
