import { join } from 'node:path';
import ts from 'typescript';
import { describe, expect, inject, it } from 'vitest';
import { PROGRAMS } from './programs.ts';
import { options } from './published-types.ts';

const [commit, project] = [inject('commit'), inject('project')];
const programs = Object.entries(PROGRAMS[commit] ?? {});

// The first release had only the separate packages.
const packageOf = (part: string) => (commit === '0102efa' ? `zookeeper-${part}-ts` : 'curator-ts');
const PRELUDE = `
import * as zk from '${packageOf('client')}';
import * as recipes from '${packageOf('recipes')}';
declare const client: zk.CuratorFramework;
type Job = { id: number };`;

/** The folder of a file decides which packages it imports. */
const filesOf = (title: string) => [join(project, 'released', `${title}.mts`), join(project, `${title}.mts`)];
const texts = new Map(programs.flatMap(([title, text]) => filesOf(title).map((file) => [file, PRELUDE + text])));
const host = ts.createCompilerHost(options);
host.readFile = (file) => texts.get(file) ?? ts.sys.readFile(file);
const compiled = ts.createProgram([...texts.keys()], { ...options, declaration: true }, host);

const errorsOf = (file: string): string =>
  ts.formatDiagnostics(ts.getPreEmitDiagnostics(compiled, compiled.getSourceFile(file)), host);

describe.runIf(programs.length > 0)('a program compiles with its release and with the packages of today', () => {
  it.each(programs)('if it %s', (title) => {
    expect(filesOf(title).map(errorsOf).join('')).toBe('');
  });
});
