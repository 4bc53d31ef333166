import { Module } from '@nestjs/common';
import { TerminusModule } from '@nestjs/terminus';
import { CuratorModule } from 'curator-ts/nestjs';
import { Billing } from './billing';
import { CartsController } from './carts.controller';
import { HealthController } from './health.controller';
import { Mailer } from './mailer';
import { Prices } from './prices';
import { DEFAULT_SETTINGS, Settings } from './settings';
import { Smtp } from './smtp';

@Module({
  imports: [
    CuratorModule.forRootAsync({
      useFactory: () => ({ connectString: process.env.CONNECT ?? 'localhost:2181', namespace: 'shop' }),
    }),
    CuratorModule.registerQueue({ name: 'mail' }),
    CuratorModule.registerModel(Settings, { default: DEFAULT_SETTINGS }),
    TerminusModule,
  ],
  controllers: [CartsController, HealthController],
  providers: [Billing, Mailer, Prices, Smtp],
})
export class AppModule {}
