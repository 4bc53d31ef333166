/** A reader's application around the module for Nest that earlier manuals had for copying. */
export const NEST_APP = `
import { Controller, Get, Module, Param, Post, ServiceUnavailableException } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { AcquireTimeoutError, CuratorFramework, lockManager } from 'curator-ts';
import { checkOut } from './shop.js';
import { ZooKeeperModule } from './zookeeper-module.mjs';

@Controller()
class ShopController {
  constructor(private readonly client: CuratorFramework) {}

  @Get('live')
  live() {}

  @Get('ready')
  ready() {
    if (!this.client.connected) throw new ServiceUnavailableException();
  }

  @Post('carts/:id/checkout')
  async checkout(@Param('id') id: string) {
    const locks = lockManager(this.client, '/locks');
    try {
      return await locks.request(\`cart-\${id}\`, { timeoutMs: 2_000 }, (lock) => checkOut(id, lock));
    } catch (error) {
      throw error instanceof AcquireTimeoutError ? new ServiceUnavailableException() : error;
    }
  }
}

@Module({ imports: [ZooKeeperModule], controllers: [ShopController] })
class ShopModule {}

const app = await NestFactory.create(ShopModule);
app.enableShutdownHooks();
const server = await app.listen(Number(process.env.PORT ?? 3000), process.env.HOST ?? '0.0.0.0');
console.log('listening on', JSON.stringify(server.address()));`;
