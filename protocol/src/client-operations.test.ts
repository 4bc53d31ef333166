import { expect, it } from 'vitest';
import { clientOperations } from './client-operations.ts';
import { operations } from './operations.ts';

it.each(Object.entries(clientOperations))("the client's side of %s is that of the whole operation", (name, side) => {
  const { opCode, kind, request, response } = operations[name as keyof typeof clientOperations];
  expect(side).toEqual({ opCode, kind, writeRequest: request.write, readResponse: response.read });
});
