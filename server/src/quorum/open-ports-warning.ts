import { toServerId } from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../config/config.ts';
import { addressesOf } from '../ensemble.ts';

const LOOPBACK = /^(127(\.\d+){3}|::1|localhost)$/;

/** The line for the start of a member whose ports admit any machine that reaches them (CVE-2018-8012). */
export function openPortsWarning(config: ServerConfig): string | undefined {
  const self = config.ensemble?.member(toServerId(config.serverId));
  const needsCertificate =
    config.sslQuorum && !config.portUnification && (config.quorumTls?.clientAuth ?? 'need') === 'need';
  if (self === undefined || needsCertificate || config.quorumSasl?.required) return undefined;
  const isLocal = addressesOf(self).every(({ quorumAddress }) => LOOPBACK.test(quorumAddress.host));
  if (isLocal && !config.quorumListenOnAllIPs) return undefined;
  const ports = [self.quorumAddress.port, config.observerMasterPort].filter(Boolean).join(', ');
  return (
    `any machine that reaches the ports ${ports} and ${self.electionAddress.port} can join the ensemble. ` +
    'Protect them with a firewall, sslQuorum or quorum.auth.serverRequireSasl'
  );
}
