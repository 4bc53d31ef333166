import { Injectable, Logger } from '@nestjs/common';
import { JobQueue, type Live, type Ownership } from 'curator-ts';
import { Cron, InjectModel, InjectQueue } from 'curator-ts/nestjs';
import { Settings, type ShopSettings } from './settings';
import type { Mail } from './smtp';

@Injectable()
export class Billing {
  constructor(
    @InjectQueue('mail') private readonly mails: JobQueue<Mail>,
    @InjectModel(Settings) private readonly settings: Live<ShopSettings>,
  ) {}

  @Cron(process.env.INVOICES_CRON ?? '0 3 * * *', { name: 'invoices' })
  async sendInvoices(_leadership: Ownership, tick: Date) {
    const time = tick.toISOString();
    Logger.log(`billing ${time}`, Billing.name);
    // After a crash the tick runs again, and the ids keep it from adding its mails twice.
    await this.mails.add({ subject: `invoice of ${time}` }, { id: `invoice-${time}` });
    const { reminderDelayMs: delayMs } = this.settings.value;
    await this.mails.add({ subject: `reminder of ${time}` }, { id: `reminder-${time}`, delayMs });
  }
}
