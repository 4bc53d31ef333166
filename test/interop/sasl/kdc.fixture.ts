/** A throwaway realm with MIT's KDC on the loopback. The environment of this process and its children points to it. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { vi } from 'vitest';
import { freePort } from '../../support/process/free-ports.fixture.ts';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import { run } from './peers.fixture.ts';

export const REALM = 'TEST.LOCAL';
export const KDC_FILES = ['/usr/sbin/krb5kdc', '/usr/sbin/kadmin.local', '/usr/bin/kinit'];

/** All principals get a key in `keytab`; the first one gets a ticket. */
export async function startKdc(principals: readonly string[]) {
  const folder = await mkdtemp(join(tmpdir(), 'kdc-'));
  const [config, keytab, address] = [
    join(folder, 'krb5.conf'),
    join(folder, 'keytab'),
    `127.0.0.1:${await freePort()}`,
  ];
  await writeFile(
    config,
    `[libdefaults]
default_realm = ${REALM}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_canonicalize_hostname = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
${REALM} = {
  kdc = ${address}
  kdc_listen = ${address}
  kdc_tcp_listen = ${address}
  database_name = ${folder}/principals
  key_stash_file = ${folder}/stash
}
`,
  );
  Object.assign(process.env, {
    KRB5_CONFIG: config,
    KRB5_KDC_PROFILE: config,
    KRB5CCNAME: `FILE:${folder}/tickets`,
    KRB5RCACHEDIR: folder,
  });
  await run('/usr/sbin/kdb5_util', ['create', '-s', '-P', 'throwaway']);
  for (const name of principals) await run('/usr/sbin/kadmin.local', ['addprinc', '-randkey', name]);
  await run('/usr/sbin/kadmin.local', ['ktadd', '-k', keytab, ...principals]);
  const kdc = await GuardedProcess.start(['/usr/sbin/krb5kdc', '-n'], join(folder, 'output'));
  await vi.waitFor(() => run('/usr/bin/kinit', ['-k', '-t', keytab, ...principals.slice(0, 1)]), { timeout: 120_000 });
  const stop = async (): Promise<void> => {
    await kdc.end('SIGKILL');
    await rm(folder, { recursive: true, force: true });
  };
  return { folder, config, keytab, stop };
}
