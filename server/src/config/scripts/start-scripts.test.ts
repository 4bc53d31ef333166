// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the texts are shell scripts
import { describe, expect, it } from 'vitest';
import { readJavaFlags } from './start-scripts.ts';

const NAME = 'zookeeper.sessionRequireClientSASLAuth';
const SASL = `-D${NAME}=true`;

const readAll = (files: Record<string, string>, environment: Record<string, string> = {}) =>
  readJavaFlags({ folders: ['/conf'], environment, read: (file) => files[file.replace('/conf/', '')] });
const read = (script: string, environment?: Record<string, string>) =>
  readAll({ 'java.env': script, more: `JVMFLAGS="${SASL}"`, loop: '. /conf/loop' }, environment);

describe('a security setting', () => {
  it.each([
    `JVMFLAGS=${SASL}`,
    `export JVMFLAGS="${SASL}"`,
    `export "SERVER_JVMFLAGS=${SASL}" # a comment; it's here`,
    `#!/bin/sh\r\nset -eu\r\n\r\n  declare -x JVMFLAGS='${SASL}';\r\n`,
    `JVMFLAGS="\\\r\n  ${SASL} \\\r\n"\rexport JVMFLAGS`,
    `JVMFLAGS="\n  -Dzookeeper.snapCount=5\n  ${SASL}\n"`,
    `JVMFLAGS=-Dzookeeper.snapCount=5\\ ${SASL}`,
    `export\u00a0JVMFLAGS="-Dzookeeper.snapCount=5\u00a0${SASL}"`,
    `JVMFLAGS="$JVMFLAGS ${SASL}"\nJVMFLAGS="\${JVMFLAGS} -Dzookeeper.snapCount=5"`,
    `JVMFLAGS=${SASL}\nJVMFLAGS+=" -Dzookeeper.snapCount=5"`,
    `ON=true; A=-D${NAME} JVMFLAGS="$A=$ON"`,
    `JVMFLAGS="\${JVMFLAGS:-${SASL}}"`,
    `: "\${JVMFLAGS:=${SASL}}"`,
    `ON=1\nJVMFLAGS="\${ON:+${SASL}}\${OFF:+-Dzookeeper.skipACL=yes}"`,
    `JVMFLAGS="-D${NAME}=\\"true\\""`,
    `export JAVA_TOOL_OPTIONS=${SASL}`,
    `export JDK_JAVA_OPTIONS=${SASL}`,
    `export _JAVA_OPTIONS=${SASL} JVMFLAGS=-D${NAME}=false`,
    `JVMFLAGS=${SASL}\nSERVER_JVMFLAGS=-D${NAME}=false`,
    '. "$ZOOCFGDIR/more"',
    'source /conf/more > /dev/null 2>&1',
    `[ -f /conf/missing ] && . /conf/missing\nJVMFLAGS=${SASL}`,
  ])('is followed in %j', (script) => {
    const { properties, warnings } = read(script);
    expect([properties.get(NAME), warnings]).toEqual(['true', []]);
  });

  it.each([
    // Only a shell could work these out.
    'JVMFLAGS="$(cat /conf/flags)"',
    'JVMFLAGS="-Xmx1g `cat /conf/flags`"',
    'JVMFLAGS="-Xmx$(cat /conf/flags)"',
    'JVMFLAGS="-Dzookeeper.$(hostname)=true"',
    'JVMFLAGS="-Dzookeeper.ssl.keyStore.password=$(cat /hush)"',
    'JVMFLAGS="-Djava.security.auth.login.config=$ZOOBINDIR/../conf/jaas.conf"',
    'JVMFLAGS="${OTHER//a/b}"',
    `A=(${SASL}); JVMFLAGS="\${A[*]}"`,
    `JVMFLAGS=$'${SASL}'`,
    `if [ -f /a ]; then JVMFLAGS=${SASL}; fi`,
    `[ -f /a ] &&\n JVMFLAGS=${SASL}`,
    `case $A in a|b) JVMFLAGS=${SASL};; esac`,
    `ON=false; test -f /a && ON=true; JVMFLAGS=-D${NAME}=$ON`,
    `JVMFLAGS=${SASL}; if true; then unset JVMFLAGS; fi`,
    `[ -f /a ] || return; JVMFLAGS=${SASL}`,
    `for flag in ${SASL}; do JVMFLAGS="$JVMFLAGS $flag"; done`,
    'add() { JVMFLAGS="$JVMFLAGS $1"; }',
    `(JVMFLAGS=${SASL})`,
    'eval "$(vault env)"',
    'export $(cat /conf/.env)',
    'read JVMFLAGS < /conf/flags',
    '. "$(dirname "$0")/more"',
    '. /conf/missing',
    '. /conf/loop',
    'cat > /conf/a <<EOF\nEOF',
    'envsubst < /conf/template > /conf/jaas.conf',
    'JVMFLAGS=@/conf/flags',
    'JVMFLAGS=-XX:VMOptionsFile=/conf/flags',
    'JVMFLAGS="${FLAGS:?}"',
    // Only Java could follow these.
    'JVMFLAGS=-Djava.security.properties=/conf/java.security',
    'JVMFLAGS=-Djdk.tls.server.protocols=TLSv1.3',
    // Mistakes.
    `JVMFLAGS="${SASL}`,
    `JVMFLAGS = "${SASL}"`,
    `JVMFLAGS=-Xmx1g ${SASL}`,
    `export JVMFLAGS=-Xmx1g ${SASL}`,
    `set JVMFLAGS=${SASL}`,
    `JVM_FLAGS=${SASL}`,
    `JVMFLAGS=${SASL}\nJVMFLAGS=-Xmx1g`,
    `JVMFLAGS=“${SASL}”`,
    `JVMFLAGS="–D${NAME}=true"`,
    `JVMFLAGS="-Xmx1g${SASL}"`,
    `JVMFLAGS=-Dzookeeper.ssl.keyStore.password=hush\nJVMFLAGS+=${SASL}`,
    `${NAME}=true`,
    'sessionRequireClientSASLAuth=true',
    'enforce.auth.enabled = true',
    'export ZKCONSOLE_ENABLED=false',
    `return\nJVMFLAGS=${SASL}`,
    'if true; then',
  ])('stops the start, with the file and without a value, in %j', (script) => {
    expect(() => read(script)).toThrow(/^\/conf\/(java\.env|loop)\b/);
    expect(() => read(script)).not.toThrow('hush');
  });

  it('of the environment stays if a script replaces the variable', () => {
    expect(read('JVMFLAGS=-Xmx1g', { JVMFLAGS: SASL }).properties.get(NAME)).toBe('true');
    expect(read('[ -f /a ] && JVMFLAGS="$JVMFLAGS -Xmx1g"', { JVMFLAGS: SASL }).properties.get(NAME)).toBe('true');
  });

  it.each([
    { 'zookeeper-env.sh': `SERVER_JVMFLAGS=${SASL}` },
    { 'zookeeper-env.sh': 'ON=true', 'java.env': `JVMFLAGS=-D${NAME}=$ON` },
    { 'zookeeper-env.sh': 'ZOOCFGDIR=/other', '/other/java.env': `JVMFLAGS=${SASL}` },
    { environment: `ZOOCFG=/conf/zoo.cfg\nJAVA_OPTS="${SASL}"` },
  ])('is followed in the files %j', (files) => expect(readAll(files).properties.get(NAME)).toBe('true'));

  it('has the line that added it', () => {
    const { places } = read(`\nJVMFLAGS="${SASL}\n"\nJVMFLAGS="$JVMFLAGS -Djute.maxbuffer=9"`);
    expect([...places.values()]).toEqual(['/conf/java.env:2', '/conf/java.env:4']);
  });
});

it.each([
  ['JVMFLAGS=-Dcom.sun.management.jmxremote.ssl=false', 'jmxremote.ssl has no effect'],
  ['JVMFLAGS=-Xloggc:/var/log/zookeeper.gc-$(date +%F)', 'only a shell'],
  ['JVMFLAGS="-Xmx$((2 * 512))m"', 'only a shell'],
  ['JVMFLAGS=-Djava.rmi.server.hostname=`hostname -f`', 'only a shell'],
  ['if [ "x$JVMFLAGS" = "x" ]; then JVMFLAGS=-Xmx1g; fi', '-Xmx1g has no effect'],
  ['[ -f /a ] && JVMFLAGS=-Dzookeeper.snapCount=5', 'snapCount has no effect'],
  ['JVMFLAGS="$EXTRA"', '$EXTRA is not set'],
  ['export JAVA_HOME=$(dirname $(readlink -f /usr/bin/java))', 'JAVA_HOME has no effect'],
  ['ZOO_LOG_DIR=/var/log/zookeeper', 'set it in the environment'],
  ['CLIENT_JVMFLAGS=-Dzookeeper.ssl.keyStore.password=hush', 'set it in the environment'],
  ['JVMFLAGS=-DsessionRequireClientSASLAuth=true', 'protects nothing'],
  ['ulimit -n 65536', 'is not run'],
])('%j causes a warning', (script, warning) => {
  const { warnings } = read(script);
  expect(warnings).toEqual([expect.stringContaining(warning)]);
  expect(warnings[0]).toMatch(/^\/conf\/java\.env:1: (?!.*hush)/);
});

it('a file named environment counts only if it is about ZooKeeper', () => {
  expect(readAll({ environment: 'PATH=/bin' }).warnings).toEqual([]);
});

it('a restriction of Java in the environment causes a warning', () => {
  expect(read('', { JVMFLAGS: '-Xmx1g -Djava.security.manager' }).warnings).toEqual([
    'JVMFLAGS: -Djava.security.manager: has no effect: only Java can enforce it',
  ]);
});
