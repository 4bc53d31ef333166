/** A machine's folder. It never has the file `initialize`, so no copy of it allows an empty start. */
import { textOf } from '../../ports.ts';
import { digestId } from '../../request/authenticate.ts';
import { systemHash } from '../system-hash.ts';
import type { Authorities } from './authority.ts';
import { HOME, installScript, USER } from './install-script.ts';
import { memberLine } from './installed-folder.ts';
import type { Files } from './output.ts';
import { CLIENT_PORT, isLocal, OPERATOR, type Plan } from './plan.ts';

export function memberFolder(host: string, plan: Plan, { members, clients }: Authorities): Files {
  const id = plan.hosts.indexOf(host) + 1;
  const login = `backup:${members.passwordOf(host)}`;
  return {
    'zoo.cfg': zooCfg(host, plan, login),
    'data/myid': `${id}\n`,
    // A host's name may be too long for a subject. No client's name has a space.
    'server.pem': members.issue({ subject: `CN=server ${id}`, hosts: [host], usages: ['serverAuth', 'clientAuth'] }),
    'trusted-members.pem': `${members.certificate}`,
    'trusted-clients.pem': `${clients.certificate}${members.certificate}`,
    'backup.login': `${login}\n`,
    'zkserver.service': SERVICE,
    'zkserver-backup.service': BACKUP_SERVICE,
    'zkserver-backup.timer': backupTimer(Math.floor(4 + (24 * (id - 1)) / plan.hosts.length) % 24),
    'install.sh': installScript(memberLine(id, members.certificate.serialNumber), SERVICE),
  };
}

function zooCfg(host: string, { hosts }: Plan, login: string): string {
  // Members at 127.0.0.1, 127.0.0.2 and so on share a machine.
  const loopback = isLocal(host) ? host : '127.0.0.1';
  const listening = isLocal(host)
    ? `secureClientPortAddress=${host}`
    : '# A machine may know its own name only as 127.0.1.1, or be behind NAT.\nquorumListenOnAllIPs=true';
  return `# The paths in this file begin at its folder.
relativeToConfig=true
# Never mount a disk here while the server runs. Follow "Use another disk" in docs/operate/machines.md.
dataDir=data
autopurge.purgeInterval=1
# A member that has lost its data waits for a leader, and never begins an empty ensemble.
db.autocreate=false
standaloneEnabled=false

tickTime=2000
initLimit=10
syncLimit=5
${hosts.map((each, at) => `server.${at + 1}=${textOf({ host: each, port: 2888 })}:3888`).join('\n')}
${listening}

sslQuorum=true
ssl.quorum.keyStore.location=server.pem
ssl.quorum.trustStore.location=trusted-members.pem

# There is no port without TLS. Members count as clients too, for "zkserver status".
secureClientPort=${CLIENT_PORT}
ssl.keyStore.location=server.pem
ssl.trustStore.location=trusted-clients.pem
X509AuthenticationProvider.superUser=CN=${OPERATOR}
4lw.commands.whitelist=srvr,mntr,dirs,cons

# Health and backups. The password is in backup.login.
admin.serverAddress=${loopback}
admin.serverPort=8080
admin.snapshot.enabled=true
DigestAuthenticationProvider.superDigest=${digestId(login, { config: {}, hash: systemHash })}

metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
metricsProvider.httpHost=${loopback}
metricsProvider.httpPort=7000
`;
}

const CONFINED = `User=${USER}
WorkingDirectory=${HOME}
UMask=0077
NoNewPrivileges=true
ProtectSystem=full`;

const SERVICE = `[Unit]
Description=ZooKeeper server
Wants=network-online.target
After=network-online.target
# The log may have a disk of its own.
RequiresMountsFor=${HOME}/data ${HOME}/data/log

[Service]
# A command that was run with sudo leaves files that belong to root.
ExecStartPre=+/bin/chown -R ${USER}: ${HOME}/data/
ExecStart=/usr/bin/env zkserver start-foreground zoo.cfg
# The built-in console has no certificate. Use zkconsole with the operator's.
Environment=ZKCONSOLE_ENABLED=false
Restart=on-failure
RestartSec=5
# A server with a large heap is two processes, and the first passes the signal on.
KillMode=mixed
SyslogIdentifier=zkserver
${CONFINED}

[Install]
WantedBy=multi-user.target
`;

const BACKUP_SERVICE = `[Unit]
Description=Backup of the ZooKeeper server
After=zkserver.service
RequiresMountsFor=${HOME}/backups

[Service]
Type=oneshot
ExecStart=/usr/bin/env zkserver backup --to backups --keep 7 --login backup.login zoo.cfg
# The check loads the whole tree. If memory is short, the server must survive.
OOMScoreAdjust=1000
Nice=10
SyslogIdentifier=zkserver-backup
${CONFINED}
`;

const backupTimer = (hour: number): string => `[Unit]
Description=Daily backup of the ZooKeeper server

[Timer]
# The members take turns.
OnCalendar=*-*-* ${String(hour).padStart(2, '0')}:00 UTC
RandomizedDelaySec=15min
Persistent=true

[Install]
WantedBy=timers.target
`;
