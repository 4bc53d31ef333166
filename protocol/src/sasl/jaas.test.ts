import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { JaasError, jaasAccounts, jaasCredentials, parseJaas } from './jaas.ts';

const files: { what: string; text: string; sections?: object }[] = JSON.parse(
  readFileSync(new URL('../../fixtures/jaas-files.json', import.meta.url), 'utf8'),
).files;
const parse = (text: string) =>
  parseJaas(text, { file: 'jaas.conf', properties: new Map([['user.dir', '<value of user.dir>']]) });

test.each(files.filter(({ what }) => what !== 'BOM'))('reads a file as Java does: $what', ({ text, sections }) => {
  if (sections === undefined) return expect(() => parse(text)).toThrow(JaasError);
  const read = [...parse(text)].map(([name, modules]) => [name, modules.map(({ place, ...module }) => module)]);
  expect(Object.fromEntries(read)).toEqual(sections);
});

test('finds the first section after a byte order mark', () => {
  expect([...parse('\ufeffServer { M required; };').keys()]).toEqual(['Server']);
});

test.each([
  ['user_bob=123hush;', 'jaas.conf:3: expected a value in double quotes: user_bob="…"'],
  ['user_bob=my hush;', 'jaas.conf:3: expected an option in the form name="value"'],
  ['user_bob=my hush=1;', 'jaas.conf:3: expected a value in double quotes'],
  ['user_bob="hush"', 'jaas.conf:4: expected an option in the form name="value", or ; after the last option'],
  ['user_a="x"; user_bob="hush";', 'only the last option ends with ;'],
  [`user_bob="\${hush}";`, 'jaas.conf:3: user_bob refers to a Java property that is not set'],
])('names line and remedy, and no password, for %s', (line, message) => {
  const read = () => parse(`Server {\r\n M required\r\n ${line}\r\n};`);
  expect(read).toThrow(message);
  expect(read).not.toThrow('hush');
});

test('takes accounts from all modules, and credentials from the one that has them', () => {
  const jaas = parse('S { A required user_a="1"; B optional user_b="2" username=u password=p; }; T { A required; };');
  expect(jaasAccounts(jaas, 'S')).toEqual({ mechanism: 'DIGEST-MD5', users: { a: '1', b: '2' } });
  expect(jaasCredentials(jaas, 'S')).toEqual({ mechanism: 'DIGEST-MD5', username: 'u', password: 'p' });
  expect(jaasCredentials(jaas, 'Client')).toBeUndefined();
  expect(() => jaasCredentials(jaas, 'T')).toThrow('jaas.conf:1: the section T needs username');
});
