import { model } from 'curator-ts';
import { z } from 'zod';

const schema = z.object({ isOpen: z.boolean(), reminderDelayMs: z.number().positive() });

/** Change them while the shop runs: `npx zkcli create /shop/settings '{"isOpen":false,"reminderDelayMs":5000}'`. */
export const Settings = model('/settings', schema);
export type ShopSettings = z.infer<typeof schema>;

export const DEFAULT_SETTINGS: ShopSettings = { isOpen: true, reminderDelayMs: 3 * 86_400_000 };
