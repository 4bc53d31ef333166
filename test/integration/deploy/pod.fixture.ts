/** Does with a StatefulSet's pod template what a kubelet would do. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Container, type ContainerSpec } from './container.fixture.ts';
import type { Site } from './deployment.fixture.ts';
import type { Endpoint, Host } from './network.fixture.ts';
import { exactly, only, type Rendered } from './rendering.fixture.ts';

/** They choose a node or fetch the image, and change nothing inside the pod. */
const PLACEMENT = 'affinity nodeSelector tolerations priorityClassName imagePullSecrets';
const POD_FIELDS = `${PLACEMENT} initContainers containers volumes securityContext terminationGracePeriodSeconds
  automountServiceAccountToken enableServiceLinks hostname`;
const CONTAINER_FIELDS = `name image imagePullPolicy command args env ports resources securityContext volumeMounts
  startupProbe livenessProbe readinessProbe`;

/** What a pod takes from other objects. */
export interface Surroundings {
  folderOf(volume: string): string;
  secretValue(name: string, key: string): string;
}

export class Pod {
  /** As the kubelet last reported it to the services. */
  isReady = false;
  readonly template: Rendered;
  readonly host: Host;
  readonly #name: string;
  readonly #site: Site;
  readonly #surroundings: Surroundings;
  readonly #deleted = new AbortController();
  #container: Container | undefined;

  constructor(name: string, template: Rendered, host: Host, site: Site, surroundings: Surroundings) {
    const spec = only('a pod', template.spec, POD_FIELDS);
    exactly('tokens and links', [spec.automountServiceAccountToken, spec.enableServiceLinks], [false, false]);
    exactly('the number of containers', spec.containers.length, 1);
    this.template = template;
    this.host = host;
    this.#name = name;
    this.#site = site;
    this.#surroundings = surroundings;
  }

  get container(): Container {
    if (this.#container === undefined) throw new Error(`${this.#name} has no container yet`);
    return this.#container;
  }

  /** Resolves when the init containers have completed, and the container runs and has passed its startup probe. */
  async start(): Promise<void> {
    const { initContainers = [], containers } = this.template.spec;
    for (const each of initContainers) await (await this.#run(each)).completed();
    const container = await this.#run(containers[0]);
    if (containers[0].startupProbe === undefined)
      return container.until('started', async () => (await container.exec(['true'])).isOk);
    await container.until('started', () => this.passes('startupProbe'));
    void this.#followReadiness();
  }

  async passes(kind: 'startupProbe' | 'livenessProbe' | 'readinessProbe'): Promise<boolean> {
    const { httpGet, timeoutSeconds } = this.#probe(kind);
    const { path, port } = only('httpGet', httpGet, 'path port');
    const options = { path, signal: AbortSignal.timeout(timeoutSeconds * 1000) };
    const answer = await this.#site.network.gateway.http(this.endpoint(port), options).catch(() => undefined);
    return answer !== undefined && answer.status < 400;
  }

  endpoint(portName: string): Endpoint {
    const port = this.template.spec.containers[0].ports.find(({ name }: Rendered) => name === portName);
    if (port === undefined) throw new Error(`${this.#name} has no port ${portName}`);
    return { host: this.host.address, port: only('a port', port, 'name containerPort').containerPort };
  }

  async delete(): Promise<void> {
    this.#deleted.abort();
    await this.#container?.kill();
    await this.host.remove();
  }

  async #run(container: Rendered): Promise<Container> {
    this.#deleted.signal.throwIfAborted();
    this.#container = await Container.start(this.#site.image, this.host, this.#specOf(container));
    if (this.#deleted.signal.aborted) await this.#container.kill();
    return this.#container;
  }

  async #followReadiness(): Promise<void> {
    const { periodSeconds, failureThreshold } = this.#probe('readinessProbe');
    for (let failures = 0; !this.#deleted.signal.aborted;) {
      failures = (await this.passes('readinessProbe')) ? 0 : failures + 1;
      this.isReady = failures === 0 || (this.isReady && failures < failureThreshold);
      // A pod that isn't ready is asked more often, which only saves the test's time.
      await sleep(this.isReady ? periodSeconds * 1000 : 200, undefined, { ref: false });
    }
  }

  #probe(kind: string): Rendered {
    return only(kind, this.template.spec.containers[0][kind], 'httpGet periodSeconds timeoutSeconds failureThreshold');
  }

  #specOf(rendered: Rendered): ContainerSpec {
    const { image } = this.#site;
    const { spec } = this.template;
    const container = only('a container', rendered, CONTAINER_FIELDS);
    exactly('the confinement', container.securityContext, {
      readOnlyRootFilesystem: true,
      allowPrivilegeEscalation: false,
      capabilities: { drop: ['ALL'] },
    });
    const known = 'runAsNonRoot runAsUser fsGroup seccompProfile';
    const { runAsUser = image.user.uid, fsGroup } = only('securityContext', spec.securityContext, known);
    const env: Record<string, string> = {};
    const expand = (text: string) =>
      text.replace(/\$\$|\$\((\w+)\)/g, (match, name) => (name === undefined ? '$' : (env[name] ?? match)));
    for (const variable of container.env ?? []) {
      const { name, value, valueFrom } = only('a variable', variable, 'name value valueFrom');
      const secret = only('valueFrom', valueFrom, 'secretKeyRef').secretKeyRef;
      env[name] = secret ? this.#surroundings.secretValue(secret.name, secret.key) : expand(value);
    }
    const args = container.args ?? (container.command ? [] : image.cmd);
    return {
      hostname: spec.hostname ?? this.#name,
      command: [...(container.command ?? image.entrypoint), ...args].map(expand),
      env,
      user: { uid: runAsUser, gid: image.user.gid, groups: [fsGroup] },
      mounts: container.volumeMounts.map((mount: Rendered) => {
        const { name, mountPath, readOnly = false } = only('a mount', mount, 'name mountPath readOnly');
        return { source: this.#surroundings.folderOf(name), target: mountPath, isReadOnly: readOnly };
      }),
      memoryLimit: only('limits', container.resources.limits, 'memory').memory,
      graceMs: spec.terminationGracePeriodSeconds * 1000,
    };
  }
}
