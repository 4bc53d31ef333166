import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, Logger } from '@nestjs/common';
import type { Ownership } from 'curator-ts';
import { Leader } from 'curator-ts/nestjs';

@Injectable()
export class Prices {
  private readonly logger = new Logger(Prices.name);

  /** The supplier allows one reader. */
  @Leader('prices')
  async follow({ signal, token }: Ownership) {
    while (!signal.aborted) {
      this.logger.log(`reading the prices, with token ${token}`);
      await sleep(10_000, undefined, { signal });
    }
  }
}
