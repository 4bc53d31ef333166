import { labelledGauge } from '../../admin/prometheus.ts';
import type { ConnectionView } from '../../admin/server-view.ts';
import type { TlsContexts } from './tls-contexts.ts';

/** Each client may have a subject of its own. Only those that end first matter. */
const SUBJECTS_MAX = 100;

/** When the server's certificates and those of its clients end, as Prometheus text. */
export function certificateMetrics(tls: TlsContexts, connections: Iterable<ConnectionView>): string {
  const own = tls.certificates.map(([port, { validTo }]) => [port, toSeconds(validTo)] as const);
  const ofClients = new Map<string, number>();
  for (const { certificate } of connections) {
    if (certificate === undefined) continue;
    const end = toSeconds(certificate.validTo);
    ofClients.set(certificate.subject, Math.min(end, ofClients.get(certificate.subject) ?? end));
  }
  const first = [...ofClients].sort(([, a], [, b]) => a - b).slice(0, SUBJECTS_MAX);
  return (
    labelledGauge('certificate_expiry_timestamp_seconds', 'port', own) +
    labelledGauge('client_certificate_expiry_timestamp_seconds', 'subject', first)
  );
}

const toSeconds = (date: string): number => Date.parse(date) / 1000;
