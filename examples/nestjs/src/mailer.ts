import { Logger } from '@nestjs/common';
import type { Job, JobInfo } from 'curator-ts';
import { OnWorkerEvent, Processor } from 'curator-ts/nestjs';
import { type Mail, Smtp } from './smtp';

@Processor('mail', { concurrency: 8 })
export class Mailer {
  constructor(private readonly smtp: Smtp) {}

  async process(job: Job<Mail>) {
    await this.smtp.send(job.data);
  }

  @OnWorkerEvent('failed')
  alert(job: JobInfo<Mail>, error: Error) {
    Logger.error(`mail ${job.id} is given up: ${error.message}`, Mailer.name);
  }
}
