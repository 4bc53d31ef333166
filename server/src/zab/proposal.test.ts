import { expect, it } from 'vitest';
import { proposalBytesMax } from './proposal.ts';

it('a transaction may take twice jute.maxbuffer, and at least 1024 bytes more', () => {
  expect([0xfffff, 100].map(proposalBytesMax)).toEqual([2 * 0xfffff, 1124]);
});
