/**
 * A shop as a Nest service. Start it several times, and stop an instance: each invoice run and each mail happens once.
 *
 *     npm install path/to/curator-ts-*.tgz
 *     PORT=3000 npm start
 *     curl -X POST localhost:3000/carts/17/checkout
 *
 * `npm test` needs no server.
 */
import { Logger } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { AppModule } from './app.module';

async function bootstrap() {
  const app = await NestFactory.create(AppModule);
  app.enableShutdownHooks();
  const server = await app.listen(process.env.PORT ?? 3000, process.env.HOST ?? '0.0.0.0');
  Logger.log(`listening on ${JSON.stringify(server.address())}`, 'Shop');
}
void bootstrap();
