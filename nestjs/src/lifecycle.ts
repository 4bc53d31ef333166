/**
 * The two providers that follow the application's life.
 *
 * What must always hold, whatever the order of the imports:
 * - Work begins after the hooks of all other modules have started them, and has ended before a hook closes one.
 * - The client outlasts the HTTP server, and the hooks of all other modules.
 *
 * Nest calls the hooks of modules in the order of their distance from the root: the farthest starts first, and stops last.
 * So each of the two has a module of its own, and moves it to one end.
 */

import type { InjectionToken } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { type CuratorFramework, hasCode, IllegalStateError } from 'zookeeper-client-ts';
import { announceKill, internalsOf, SHUTDOWN_MS, workloadOf } from 'zookeeper-client-ts/internal';
import type { LeaderHandle } from 'zookeeper-recipes-ts';
import { findDecorated } from './discovery.ts';
import type { CuratorModuleOptions } from './options.ts';
import { startWork } from './start-work.ts';

const modulesWith = (container: ModulesContainer, token: InjectionToken) =>
  [...container.values()].filter(({ providers }) => providers.has(token));

/** A second root would start all work again. */
export function checkOneRoot(container: ModulesContainer): void {
  if (modulesWith(container, WorkHooks).length > 1)
    throw new IllegalStateError('CuratorModule.forRoot is imported twice: import it once, in the root module');
}

/** Starts last, and stops first. */
export class WorkHooks {
  readonly #client: CuratorFramework;
  readonly #options: CuratorModuleOptions;
  readonly #container: ModulesContainer;
  #leaders: readonly LeaderHandle[] = [];

  constructor(client: CuratorFramework, options: CuratorModuleOptions, container: ModulesContainer) {
    this.#client = client;
    this.#options = options;
    this.#container = container;
    for (const module of modulesWith(container, WorkHooks)) module.distance = Number.NEGATIVE_INFINITY;
  }

  async onApplicationBootstrap(): Promise<void> {
    if (!(this.#options.workers ?? true)) return;
    try {
      this.#leaders = startWork(this.#client, await findDecorated(this.#container));
    } catch (error) {
      // Nest calls no further hook, and the connection would keep the process alive.
      await this.#client.close();
      throw error;
    }
  }

  /** It does not wait for locks. The HTTP server still takes requests, so there may never be a moment without one. */
  async onModuleDestroy(): Promise<void> {
    const { shutdownTimeoutMs: timeoutMs = SHUTDOWN_MS } = this.#options;
    const workload = workloadOf(this.#client);
    workload.stopTaking(timeoutMs);
    const resigned = this.#leaders.map((leader) =>
      leader.close({ timeoutMs }).catch((error: unknown) => {
        // The drain gives that leader up, and logs it.
        if (!hasCode(error, 'OPERATION_TIMEOUT')) throw error;
      }),
    );
    await Promise.all([workload.whenJobsEnded(), ...resigned]);
  }
}

/** Stops last. */
export class ClientHooks {
  readonly #client: CuratorFramework;

  constructor(client: CuratorFramework, options: CuratorModuleOptions, container: ModulesContainer) {
    this.#client = client;
    for (const module of modulesWith(container, ClientHooks)) module.distance = Number.POSITIVE_INFINITY;
    if (options.closeAtExit === false) internalsOf(client).outlastProcess();
  }

  /** @param signal if there is one, Nest ends the process with it after this hook */
  async onApplicationShutdown(signal?: string): Promise<void> {
    await this.#client.close();
    if (signal !== undefined) announceKill();
  }
}
