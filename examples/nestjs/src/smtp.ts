import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, Logger } from '@nestjs/common';

export interface Mail {
  readonly subject: string;
}

/** Stands for your mail server. The tests replace it. */
@Injectable()
export class Smtp {
  private readonly logger = new Logger(Smtp.name);

  async send({ subject }: Mail): Promise<void> {
    this.logger.log(`sending: ${subject}`);
    await sleep(1_000);
    this.logger.log(`sent: ${subject}`);
  }
}
