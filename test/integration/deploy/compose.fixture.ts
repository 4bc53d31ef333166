/** Does with the output of `docker-compose config` what Compose and Docker would do. */
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { IssuedCertificate } from 'zookeeper-protocol-ts/tls';
import { adoptVolume, Container, type ContainerSpec, type Mount } from './container.fixture.ts';
import { type Deployment, filesOf, JSON_POST, reconfigure, type Site, SUPER_DIGEST } from './deployment.fixture.ts';
import type { Endpoint } from './network.fixture.ts';
import { exactly, only, REPOSITORY, type Rendered, renderCompose } from './rendering.fixture.ts';

const SERVICE_FIELDS = `build command entrypoint environment hostname volumes ports networks network_mode depends_on healthcheck
  read_only cap_drop security_opt mem_limit stop_grace_period restart profiles`;

const nameOf = (index: number): string => `zk${index + 1}`;

export class ComposeDeployment implements Deployment {
  readonly certificateHosts = ['localhost', 'zk1', 'zk2', 'zk3', 'zk4', 'zk5'];
  readonly #site: Site;
  readonly #files = ['compose.yaml'];
  readonly #variables: Record<string, string> = {};
  readonly #containers = new Map<string, Container>();
  #services: Record<string, Rendered> = {};

  constructor(site: Site) {
    this.#site = site;
  }

  setCertificate(certificate: IssuedCertificate): void {
    const folder = join(this.#site.folder, 'tls');
    if (mkdirSync(folder, { recursive: true }) !== undefined) this.#files.push('compose.tls.yaml');
    this.#variables.TLS_FOLDER = folder;
    for (const [name, text] of filesOf(certificate)) {
      writeFileSync(join(folder, 'new'), text, { mode: 0o640 });
      renameSync(join(folder, 'new'), join(folder, name));
    }
  }

  async install(): Promise<string> {
    await this.#render();
    await this.#up(Object.keys(this.#services).filter((name) => this.#services[name].restart !== undefined));
    const ports = [2181, 2182, 2183].map((port) => this.#site.network.gateway.forward(() => this.#published(port)));
    return (await Promise.all(ports)).join(',');
  }

  async rollOutSuperUser(): Promise<void> {
    this.#variables.SUPER_DIGEST = SUPER_DIGEST;
    await this.#render();
    for (const index of [0, 1, 2]) {
      await this.member(index).stop();
      await this.remove(index);
      await this.#up([nameOf(index)]);
    }
  }

  async growToFive(): Promise<void> {
    const before = this.#services;
    this.#variables.COMPOSE_PROFILES = 'five';
    await this.#render();
    // Compose would recreate all changed services at once.
    for (const name of Object.keys(before)) exactly(`a change of ${name}`, this.#services[name], before[name]);
    await this.#up(Object.keys(this.#services).filter((name) => !(name in before)));
    await reconfigure(this.member(0), 'zk1:2181', this.#services.zk5.environment.ZOO_SERVERS);
  }

  async recover(index: number, command: readonly string[], input?: Uint8Array): Promise<string> {
    const names = [...this.#containers.keys()];
    await this.uninstall();
    for (const name of names) await this.#remove(name);

    // `docker compose run --no-deps`. Here only a second process can have an input.
    const host = await this.#site.network.addHost(undefined);
    const spec = { ...this.#specOf(nameOf(index)), command: ['sleep', 'infinity'] };
    const container = await Container.start(this.#site.image, host, spec);
    await container.until('started', async () => (await container.exec(['true'])).isOk);
    const { isOk, output } = await container.exec(command, input);
    await container.kill();
    await host.remove();
    if (!isOk) throw new Error(output);

    for (const each of [0, 1, 2, 3, 4]) if (each !== index) this.deleteVolume(each);
    await this.#start(names);
    return output;
  }

  member(index: number): Container {
    return this.#container(nameOf(index));
  }

  create(index: number): Promise<void> {
    return this.#start([nameOf(index)]);
  }

  remove(index: number): Promise<void> {
    return this.#remove(nameOf(index));
  }

  deleteVolume(index: number): void {
    rmSync(this.#volumeFolder(nameOf(index)), { recursive: true });
  }

  /** Docker restarts no container for its health. */
  async probe(index: number): Promise<{ isAlive: boolean; isReady: boolean }> {
    return { isReady: await this.#isHealthy(nameOf(index)), isAlive: this.member(index).isRunning };
  }

  untilReady(index: number): Promise<void> {
    return this.#untilHealthy(nameOf(index));
  }

  consoleLog(): string {
    return this.#container('console').log;
  }

  callConsole(path: string, body: object): Promise<{ status: number; body: string }> {
    const endpoint = this.#published(2180);
    if (endpoint === undefined) throw new Error('port 2180 is not published');
    const headers = { ...JSON_POST.headers, host: '127.0.0.1:2180' };
    return this.#site.network.gateway.http(endpoint, { ...JSON_POST, headers, path: `/${path}` }, JSON.stringify(body));
  }

  async uninstall(): Promise<void> {
    await Promise.all([...this.#containers.values()].map((container) => container.stop()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#containers.values()].map((container) => container.kill()));
  }

  async #render(): Promise<void> {
    const project = await renderCompose(this.#files, this.#variables);
    const fields = Object.entries(project).filter(([key]) => !key.startsWith('x-'));
    only('the project', Object.fromEntries(fields), 'name services networks volumes');
    exactly('networks', project.networks, { default: { name: 'zookeeper_default', ipam: {} } });
    for (const volume of Object.values(project.volumes)) only('a volume', volume, 'name');
    this.#services = project.services;
  }

  /** `docker compose up -d --wait NAMES` */
  async #up(names: readonly string[]): Promise<void> {
    await this.#start(names);
    for (const name of names) await this.#untilHealthy(name);
  }

  async #start(names: readonly string[]): Promise<void> {
    const needed = new Map<string, unknown>(
      names.flatMap((name) => Object.entries(this.#services[name].depends_on ?? {})),
    );
    // Compose creates all containers before it starts any.
    const specs = new Map([...needed.keys(), ...names].map((name) => [name, this.#specOf(name)]));
    for (const [name, spec] of specs) {
      const isConnected = this.#services[name].network_mode === undefined;
      const host = await this.#site.network.addHost(isConnected ? name : undefined);
      const container = await Container.start(this.#site.image, host, spec);
      if (needed.has(name)) {
        exactly('depends_on', needed.get(name), { condition: 'service_completed_successfully', required: true });
        await container.completed().finally(() => container.kill());
        await host.remove();
      } else this.#containers.set(name, container);
    }
  }

  async #remove(name: string): Promise<void> {
    const { host } = this.#container(name);
    this.#containers.delete(name);
    await host.remove();
  }

  #specOf(name: string): ContainerSpec {
    const { image } = this.#site;
    const service = only(name, this.#services[name], SERVICE_FIELDS);
    exactly('build', service.build, { context: resolve(REPOSITORY), dockerfile: 'deploy/Dockerfile' });
    const confinement = [service.read_only, service.cap_drop, service.security_opt];
    exactly(`the confinement of ${name}`, confinement, [true, ['ALL'], ['no-new-privileges:true']]);
    exactly(
      `the network of ${name}`,
      service.network_mode ?? service.networks,
      service.networks ? { default: null } : 'none',
    );
    exactly('entrypoint', service.entrypoint, null);
    return {
      hostname: service.hostname ?? 'c0ffee000000',
      command: [...image.entrypoint, ...(service.command ?? image.cmd)],
      env: service.environment ?? {},
      user: image.user,
      mounts: (service.volumes ?? []).map((volume: Rendered) => this.#mountOf(volume)),
      memoryLimit: service.mem_limit,
      graceMs: 1000 * Number((service.stop_grace_period ?? '10s').replace(/s$/, '')),
    };
  }

  #mountOf(volume: Rendered): Mount {
    const {
      type,
      source,
      target,
      read_only = false,
    } = only('a mount', volume, 'type source target read_only volume bind');
    only('a bind mount', volume.bind, 'create_host_path');
    only('a volume mount', volume.volume, '');
    if (type === 'bind') return { source, target, isReadOnly: read_only };
    exactly('the type of a mount', type, 'volume');
    const mount = { source: this.#volumeFolder(source), target, isReadOnly: read_only };
    mkdirSync(mount.source, { recursive: true });
    adoptVolume(this.#site.image, mount);
    return mount;
  }

  async #isHealthy(name: string): Promise<boolean> {
    const { test } = only('healthcheck', this.#services[name].healthcheck, 'test interval timeout start_period');
    exactly('healthcheck.test', test[0], 'CMD');
    return (await this.#container(name).exec(test.slice(1))).isOk;
  }

  #untilHealthy(name: string): Promise<void> {
    const container = this.#container(name);
    return container.until('was healthy', () => this.#site.network.knows(container.host) && this.#isHealthy(name));
  }

  /** Where a port of the user's machine leads now. */
  #published(port: number): Endpoint | undefined {
    for (const [name, { host }] of this.#containers) {
      const mapping = this.#services[name].ports?.find((each: Rendered) => each.published === String(port));
      if (mapping === undefined) continue;
      only('a port', mapping, 'mode host_ip target published protocol');
      return { host: host.address, port: mapping.target };
    }
    return undefined;
  }

  #container(name: string): Container {
    const container = this.#containers.get(name);
    if (container === undefined) throw new Error(`${name} has no container`);
    return container;
  }

  #volumeFolder(name: string): string {
    return join(this.#site.folder, 'volumes', name);
  }
}
