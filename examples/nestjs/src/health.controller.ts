import { Controller, Get } from '@nestjs/common';
import { HealthCheck, HealthCheckService } from '@nestjs/terminus';
import { CuratorHealthIndicator } from 'curator-ts/nestjs';

@Controller()
export class HealthController {
  constructor(
    private readonly health: HealthCheckService,
    private readonly zookeeper: CuratorHealthIndicator,
  ) {}

  @Get('ready')
  @HealthCheck()
  ready() {
    return this.health.check([() => this.zookeeper.isHealthy()]);
  }
}
