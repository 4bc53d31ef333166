import { describe, expect, it } from 'vitest';
import { bufferSizesFor } from '../buffer-sizes.ts';
import { completeConfig } from '../config.ts';
import { planMemory } from './memory-limit.ts';

const MIB = 2 ** 20;
const plan = (sources, ...flags) =>
  planMemory({ machineBytes: 4096 * MIB, heapFlags: flags.map((flag) => ({ flag, place: 'JVMFLAGS' })), ...sources });

describe('the memory limit', () => {
  it.each(['201326592', '192Mi', '192m', '192M', '192 MiB', '192mb', ' 196608k\n', '0.1875Gi'])(
    'may be written %j',
    (variable) => {
      expect(plan({ variable }).limit).toEqual({ bytes: 192 * MIB, source: 'ZOO_MEMORY_LIMIT' });
    },
  );

  it.each(['much', '192', '-1g', '0', '1e9', '192x'])('is refused as %j', (variable) => {
    expect(() => plan({ variable })).toThrow(`ZOO_MEMORY_LIMIT: "${variable}" is no size for a server: write it like`);
  });

  it('is missing without a source', () => {
    expect(plan({ variable: ' ' })).toEqual({ limit: undefined, heapBytes: undefined, warnings: [] });
  });

  it.each([
    [{ setting: 100 * MIB, variable: '200m', containerBytes: 300 * MIB }, 'memoryBytesMax'],
    [{ variable: '400m', containerBytes: 300 * MIB }, "the container's limit"],
    [{ containerBytes: 900 * MIB }, '-Xmx500m of JVMFLAGS'],
  ])('is the smallest of all: %o', (sources, source) => {
    expect(plan(sources, '-Xmx500m').limit?.source).toBe(source);
  });
});

describe("Java's flags", () => {
  it.each([
    [['-Xmx1g', '-Xmx8G'], 8192],
    [['-XX:MaxHeapSize=536870912'], 512],
    [['-XX:MaxRAMPercentage=75.0'], 3072],
    [['-Xmx1g', '-XX:MaxRAMPercentage=75'], 1024],
  ])('%j ask for a heap of %i MiB', (flags, mebibytes) => {
    expect(plan({}, ...flags)).toMatchObject({ heapBytes: mebibytes * MIB, warnings: [] });
  });

  it('get no more heap than the container has', () => {
    expect(plan({ containerBytes: 512 * MIB }, '-Xmx8g').heapBytes).toBe(512 * MIB);
  });

  it.each(['-Xms1g', '-Xmx', '-Xmxlots', '-XX:MaxRAMPercentage=0', '-XX:MaxRAM=1g', '-XX:MaxDirectMemorySize=1g'])(
    'cause a warning if they have no effect: %s',
    (flag) => {
      const warnings = [expect.stringContaining(`JVMFLAGS: ${flag} has no effect: `)];
      expect(plan({}, flag)).toEqual({ limit: undefined, heapBytes: undefined, warnings });
    },
  );
});

describe('buffers', () => {
  const sizesFor = (memoryBytesMax) => Object.values(bufferSizesFor({ memoryBytesMax, frameBytesMax: MIB }));

  it('shrink with the limit, but hold three of the largest requests', () => {
    for (const [i, bytes] of sizesFor(192 * MIB).entries()) expect(bytes).toBeLessThan(sizesFor(undefined)[i]);
    expect(new Set(sizesFor(MIB))).toEqual(new Set([3 * MIB]));
    expect(sizesFor(4096 * MIB)).toEqual(sizesFor(undefined));
  });

  it('for another server hold four windows of writes, up to their largest size', () => {
    const sizeWith = (logQueuedBytesMax) =>
      bufferSizesFor({ memoryBytesMax: 192 * MIB, frameBytesMax: MIB, logQueuedBytesMax }).peerQueuedBytesMax / MIB;
    expect([3 * MIB, 32 * MIB, 1024 * MIB].map(sizeWith)).toEqual([16, 128, 256]);
  });

  it('keep the size that a setting gives them', () => {
    const config = completeConfig({ dataDir: 'd', clientPort: 0, memoryBytesMax: 192 * MIB, inboundBytesMax: 99 });
    expect(config).toMatchObject({ inboundBytesMax: 99, outboundBytesMax: 24 * MIB });
  });
});
