import { resolve } from 'node:path';
import { toPropertyValue } from 'zookeeper-protocol-ts/internal';
import type { Authorities } from './authority.ts';
import type { Files } from './output.ts';
import { connectStringOf, OPERATOR, type Plan } from './plan.ts';

/** An application's folder, which is copied to where that runs. */
export const applicationFolder = (name: string, plan: Plan, authorities: Authorities): Files => ({
  ...clientFiles(name, plan, authorities),
  'client.properties': properties((file) => file),
  'main.mjs': program(name),
});

/** The operator's folder, without the authorities. It stays in its place, and is used from other working folders. */
export const operatorFolder = (out: string, plan: Plan, authorities: Authorities): Files => ({
  ...clientFiles(OPERATOR, plan, authorities),
  'client.properties': properties((file) => resolve(out, OPERATOR, file)),
});

const clientFiles = (name: string, plan: Plan, { members, clients }: Authorities): Files => ({
  'connect-string': `${connectStringOf(plan)}\n`,
  'client.pem': clients.issue({ subject: `CN=${name}`, usages: ['clientAuth'] }),
  'ca.pem': `${members.certificate}`,
});

const properties = (
  pathOf: (file: string) => string,
): string => `# For zkcli, zkconsole and Java's client. Relative paths begin at the working folder.
zookeeper.client.secure=true
zookeeper.clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty
zookeeper.ssl.keyStore.location=${toPropertyValue(pathOf('client.pem'))}
zookeeper.ssl.trustStore.location=${toPropertyValue(pathOf('ca.pem'))}
`;

/** Apart from the program's text, so that tools which search for imports don't take it for one of the server's. */
const PACKAGE = "'curator-ts'";

const program = (name: string): string => `import { readFileSync } from 'node:fs';
import { closeOnSignals, connect, lead } from ${PACKAGE};

const read = (name) => readFileSync(new URL(name, import.meta.url), 'utf8');

const client = await connect(read('connect-string').trim(), {
  // Each connection reads the files again, so it finds a renewed certificate.
  tls: () => ({ ca: read('ca.pem'), cert: read('client.pem'), key: read('client.pem') }),
});
closeOnSignals(client);

lead(client, '/${name}/example', ({ token }) => console.log('leading, with fencing token', String(token)));
`;
