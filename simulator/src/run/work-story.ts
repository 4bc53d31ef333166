/** Tells of jobs, messages, ticks and the keys of shards. No process knows of a takeover; only the whole story shows one. */
import type { WorkMessage } from 'zookeeper-client-ts/internal';
import type { Guest } from '../guest/guest.ts';
import { describeThrown } from './failure.ts';
import type { Scene } from './scene.ts';
import type { Line } from './story.ts';

export class WorkStory {
  readonly #scene: Scene;
  /** The latest beginning of all work that has not ended in good order. */
  readonly #open = new Map<string, { readonly guest: Guest; readonly line: Line }>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  tell(guest: Guest, { what, event, attempt = 1, error }: WorkMessage): void {
    const earlier = this.#open.get(what);
    if (event !== 'begins') {
      if (event !== 'loses' && earlier?.guest === guest) this.#open.delete(what);
      const text = event === 'fails' ? `fails at ${what} with ${describeThrown(error)}` : `${event} ${what}`;
      this.#scene.tell(guest.name, 'work', text);
      return;
    }
    let text = `begins ${what}`;
    if (earlier !== undefined) {
      text = earlier.guest.name === guest.name ? `${text} again` : `takes over ${what} from ${earlier.guest.name}`;
    }
    const line = this.#scene.tell(guest.name, 'work', attempt === 1 ? text : `${text}, attempt ${attempt}`);
    line.repeats = earlier?.line;
    this.#open.set(what, { guest, line });
  }
}
