/**
 * Refuses real input and output, before anything leaves the process. Synchronous reads of files stay allowed, and so
 * does all that a module loader needs.
 */
import { createHook, type HookCallbacks } from 'node:async_hooks';
import childProcess from 'node:child_process';
import dgram from 'node:dgram';
import dns from 'node:dns';
import fs from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import https from 'node:https';
import net from 'node:net';
import tls from 'node:tls';
import workerThreads from 'node:worker_threads';
import zlib from 'node:zlib';
import { framesAbove, isByLoader } from '../guest/call-stack.ts';
import { currentGuest, type Guest } from '../guest/guest.ts';
import { realProcess } from '../machine/real-process.ts';
import { isOwnLookUp, lookUpLoopback, seemToListen } from './listening.ts';
import { isPrinting, printToDescriptor } from './output.ts';
import { type Call, functionsOf, wrap } from './wrap.ts';

const USE_A_SERVICE = 'A simulation has no real I/O: put this behind world.service(name, { … }), and pass that in.';
const LOOKS_UP = /^(lookup|resolve|reverse)/;
const READS = /^(access|exists|[lf]?stat(fs)?|read(v|dir|link|File)?|realpath|opendir|glob|close)Sync$/;
const PRINTS = /^(writev?|writeFile|appendFile|fsync)(Sync)?$/;

/** The name that users know, the object, and its functions. The prototypes also catch copies of the others. */
const NETWORK_AND_PROCESSES: readonly [string, object, readonly string[]][] = [
  ['', globalThis, ['fetch', 'WebSocket', 'EventSource']],
  ['http.', http, ['request', 'get']],
  ['https.', https, ['request', 'get']],
  ['http.Agent.', http.Agent.prototype, ['addRequest']],
  ['http2.', http2, ['connect']],
  ['net.', net, ['connect', 'createConnection']],
  ['tls.', tls, ['connect']],
  ['net.Socket.', net.Socket.prototype, ['connect', 'write', 'end']],
  ['dgram.Socket.', dgram.Socket.prototype, ['bind', 'connect', 'send']],
  ['dns.', dns, functionsOf(dns, LOOKS_UP)],
  ['dns.promises.', dns.promises, functionsOf(dns.promises, LOOKS_UP)],
  ['dns.Resolver.', dns.Resolver.prototype, functionsOf(dns.Resolver.prototype, LOOKS_UP)],
  ['dns.promises.Resolver.', dns.promises.Resolver.prototype, functionsOf(dns.promises.Resolver.prototype, LOOKS_UP)],
  ['child_process.', childProcess, functionsOf(childProcess)],
  ['child_process.', childProcess.ChildProcess.prototype, ['spawn']],
  ['worker_threads.', workerThreads, ['Worker']],
];

export function wrapRealIo(): void {
  for (const [prefix, holder, names] of NETWORK_AND_PROCESSES) {
    for (const name of names) {
      wrap(holder, name, (guest, call) =>
        name === 'lookup' && isOwnLookUp(guest, call)
          ? lookUpLoopback(guest, call)
          : refuse(guest, prefix + name, call),
      );
    }
  }
  wrap(net.Server.prototype, 'listen', (guest, call) => {
    if (guest.parent?.mayListen) return seemToListen(guest, call);
    const remedy = 'Give world.process the option { mayListen: true }, or put the server behind world.service.';
    throw guest.refuse('calls net.Server.listen', remedy, call.frames());
  });
  for (const name of functionsOf(zlib, /^create/)) {
    wrap(zlib, name, (guest, { frames }) => {
      const remedy = 'Use the functions that take a whole buffer, or put the stream behind world.service.';
      throw guest.refuse(`calls zlib.${name}`, remedy, frames());
    });
  }
  wrapFiles();
  // A test runner's loader asks its main process for modules.
  wrap(realProcess, '_send', (guest, call) => onlyForLoaders(guest, 'process.send', call));
  wrap(workerThreads.MessagePort.prototype, 'postMessage', (guest, call) => onlyForLoaders(guest, 'postMessage', call));
}

function wrapFiles(): void {
  for (const name of functionsOf(fs).filter((each) => !READS.test(each))) {
    wrap(fs, name, (guest, call) => {
      if (PRINTS.test(name) && isPrinting(call)) return printToDescriptor(guest, call);
      if (name === 'openSync' && isReadOnly(call.args[1])) return call.real();
      if (name.endsWith('Sync')) return isByLoader(call.frames()) ? call.real() : refuse(guest, `fs.${name}`, call);
      return onlyForLoaders(guest, `fs.${name}`, call);
    });
  }
  for (const name of functionsOf(fs.promises)) {
    wrap(fs.promises, name, (guest, call) => onlyForLoaders(guest, `fs.promises.${name}`, call));
  }
}

const isReadOnly = (flags: unknown): boolean => ['r', 'rs', fs.constants.O_RDONLY].includes((flags ?? 'r') as string);

function onlyForLoaders(guest: Guest, what: string, call: Call): unknown {
  if (!isByLoader(call.frames())) refuse(guest, what, call);
  guest.realWork.onLoaderOperation();
  return call.real();
}

function refuse(guest: Guest, what: string, { frames }: Call): never {
  throw guest.refuse(`calls ${what}`, USE_A_SERVICE, frames());
}

/** Kinds of Node's async resources, and their names for users. */
const REAL_RESOURCES: Readonly<Record<string, string>> = {
  Timeout: 'timer',
  Immediate: 'timer',
  FSREQCALLBACK: 'file operation',
  FSREQPROMISE: 'file operation',
  FSEVENTWRAP: 'file watcher',
  STATWATCHER: 'file watcher',
  GETADDRINFOREQWRAP: 'name look-up',
  WORKER: 'thread',
};

function init(_id: number, type: string): void {
  if (type === 'PROMISE' || !Object.hasOwn(REAL_RESOURCES, type)) return;
  const guest = currentGuest();
  if (guest === undefined) return;
  const frames = framesAbove(init);
  if (!isByLoader(frames)) {
    const remedy = `Node's function was copied too early: import curator-ts/testing/simulate first, or list it in the runner's setupFiles.`;
    guest.refuse(`starts a real ${REAL_RESOURCES[type]}`, remedy, frames);
  } else if (type === 'FSREQPROMISE') guest.realWork.onLoaderOperation();
}

/** Notices what bypasses the wrappers, such as a copy of `setTimeout` from before them. It can't prevent the call. */
export const bypassHook = createHook({ init, trackPromises: false } as HookCallbacks);
