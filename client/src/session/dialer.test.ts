import { runInNewContext } from 'node:vm';
import { describe, expect, test } from 'vitest';
import { parseConnectString } from './connect-string.ts';
import { FakeMachine } from './fake-machine.fixture.ts';
import { Session } from './session.ts';

/** A session that looks for `zk:2181`, and what became of its attempts. */
function startSession(names, hosts = ['zk']) {
  const machine = new FakeMachine({ names });
  const failures = [];
  const session = new Session({
    hosts: hosts.map((host) => ({ host, port: 2181 })),
    timeoutMs: 30_000,
    ports: machine.ports,
    handler: {
      onState: () => undefined,
      onConnectionFailure: (_, error) => failures.push(error.message),
      onEvent: () => undefined,
      watchesToRestore: () => [],
    },
  });
  machine.drain();
  return { machine, session, failures };
}

const triedBy = (machine) => machine.links.map(({ address }) => address.host);

describe('a name with several addresses', () => {
  test('is connected to by the next address when a server without a quorum hangs up', () => {
    const { machine, session } = startSession({ zk: ['10.0.0.1', '10.0.0.2', '10.0.0.3'] });
    for (let i = 0; i < 2; i++) {
      machine.link.open();
      machine.link.fail();
      machine.advance(100);
    }
    machine.link.accept();
    expect(session.state).toBe('CONNECTED');
    expect(session.server).toBe('zk:2181');
    expect(triedBy(machine).sort()).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3']);
  });

  test('costs one attempt if some of them refuse the connection', () => {
    const { machine, session, failures } = startSession({ zk: ['::1', '127.0.0.1'] });
    machine.link.fail(new Error('connect ECONNREFUSED ::1:2181'));
    machine.link.accept();
    expect([session.state, failures]).toEqual(['CONNECTED', []]);
  });

  test('fails with what each of them said, and pauses before they are tried again', () => {
    const { machine, failures } = startSession({ zk: ['10.0.0.1', '10.0.0.2'] });
    machine.link.fail(new Error('refused'));
    machine.link.fail(new Error('no route'));
    expect(failures).toEqual(['refused; no route']);
    machine.advance(1099);
    expect(machine.links).toHaveLength(2);
    machine.advance(1);
    expect(machine.links).toHaveLength(3);
  });

  test('gives each of them its share of the time', () => {
    const { machine } = startSession({ zk: ['10.0.0.1', '10.0.0.2', '10.0.0.3'] });
    machine.advance(30_000);
    expect(new Set(triedBy(machine)).size).toBe(3);
  });

  test('is looked up for each attempt', () => {
    const { machine, session } = startSession({ zk: ['10.0.0.1'] });
    machine.link.accept();
    machine.names = { zk: ['10.0.0.9'] };
    machine.link.fail();
    machine.advance(2000);
    machine.link.accept();
    expect([session.state, machine.link.address.host]).toEqual(['CONNECTED', '10.0.0.9']);
  });
});

describe('a name', () => {
  test('without an address is reported, and the next host is tried', () => {
    const { machine, session, failures } = startSession({ zk2: ['10.0.0.2'] }, ['zk2', 'zk1']);
    machine.advance(200);
    machine.link.accept();
    expect([session.state, failures]).toEqual(['CONNECTED', ['getaddrinfo ENOTFOUND zk1']]);
    expect(machine.link.address.host).toBe('10.0.0.2');
  });

  test('is reported in the same way where Node throws errors of another realm, as under jest', () => {
    const { failures } = startSession({ zk: runInNewContext("new Error('getaddrinfo ENOTFOUND zk')") });
    expect(failures).toEqual(['getaddrinfo ENOTFOUND zk']);
  });

  test.each(['.', '..', './data', ' ./data', '../data', '~/data', '.\\data'])(
    'that comes from the path %j fails, and the reason says how to name a folder',
    (path) => {
      const { failures } = startSession({}, [parseConnectString(path).hosts[0].host]);
      expect(failures).toEqual([expect.stringMatching(/names no host.*absolute path.*embedded\(\).*file:\/var\/data/)]);
    },
  );

  test('whose look-up hangs is given up in time', () => {
    const { machine, session, failures } = startSession({ zk1: 'hangs', zk2: ['10.0.0.2'] }, ['zk2', 'zk1']);
    expect(machine.links).toHaveLength(0);
    machine.advance(15_100);
    machine.link.accept();
    expect([session.state, failures]).toEqual(['CONNECTED', ['no connection in time']]);
  });

  test('is handed to a transport that looks it up itself', () => {
    const { machine } = startSession(undefined);
    expect(triedBy(machine)).toEqual(['zk']);
  });

  test('that is an address is not looked up', () => {
    const { machine } = startSession({}, ['10.1.1.1']);
    expect(triedBy(machine)).toEqual(['10.1.1.1']);
    expect(triedBy(startSession({}, ['fe80::1']).machine)).toEqual(['fe80::1']);
  });
});
