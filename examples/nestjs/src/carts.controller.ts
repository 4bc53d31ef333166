import { setTimeout as sleep } from 'node:timers/promises';
import { ConflictException, Controller, ForbiddenException, Param, Post } from '@nestjs/common';
import { JobQueue, type Live, type LockManager } from 'curator-ts';
import { InjectLocks, InjectModel, InjectQueue } from 'curator-ts/nestjs';
import { Settings, type ShopSettings } from './settings';
import type { Mail } from './smtp';

@Controller('carts')
export class CartsController {
  constructor(
    @InjectLocks() private readonly locks: LockManager,
    @InjectQueue('mail') private readonly mails: JobQueue<Mail>,
    @InjectModel(Settings) private readonly settings: Live<ShopSettings>,
  ) {}

  /** One checkout per cart at a time, across all instances. */
  @Post(':id/checkout')
  checkOut(@Param('id') id: string) {
    if (!this.settings.value.isOpen) throw new ForbiddenException('the shop is closed');
    return this.locks.request(`cart-${id}`, { ifAvailable: true }, async (lock) => {
      if (lock === null) throw new ConflictException('this cart is being checked out');
      await sleep(500, undefined, { signal: lock.signal }); // the payment; it stops if the lock is lost
      await this.mails.add({ subject: `receipt for cart ${id}` });
      return { id, paid: true };
    });
  }
}
