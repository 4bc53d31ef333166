import { describe, expect, it } from 'vitest';
import { maskedConfiguration } from './secrets.ts';

describe('the text of a zoo.cfg', () => {
  it.each([
    'ssl.keyStore.password=hush',
    '  ssl.quorum.trustStore.password : hush',
    'ssl.keyStore.password hush',
    'ssl.keyStore.password=a\\\r\n   hush',
    'ssl.keyStore.pass\\\n  word=hush',
    'ssl.keyStore.p\\u0061ssword=hush',
    'zookeeper.DigestAuthenticationProvider.superDigest=super:hush',
    'SASLAuthenticationProvider.superPassword=hush',
    '#ssl.keyStore.password=hush',
    '! ssl.keyStore.password hush',
    '#C:\\users password: hush',
    'JVMFLAGS=-Xmx1g -Dzookeeper.ssl.keyStore.password=hush',
    'metricsProvider.url=https://user:hush@metrics.example/push',
    'metricsProvider.apiKey=hush',
  ])('loses the secret in %j, and keeps the lines around it', (line) => {
    const masked = maskedConfiguration(`a=1\r\n${line}\r\nb=2`);
    expect(masked).not.toContain('hush');
    expect(masked).toMatch(/^a=1\r\n.*\*{8}.*\r\nb=2$/);
  });

  it('stays as it is without secrets', () => {
    const text =
      '# no password here\r\n\n digest.enabled = true\rconnection_throttle_tokens=\\\n 5\nssl.keyStore.location=/k\n';
    expect(maskedConfiguration(text)).toBe(text);
  });
});
